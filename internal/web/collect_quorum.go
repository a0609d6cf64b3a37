package web

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var quorumAvailable = gauge("gregor_quorum_available",
	"0 while this node is joining its cluster or has had no active controller for broker.session.timeout.ms, otherwise 1.")

var voterReachable = gauge("gregor_quorum_voter_reachable",
	"1 if another voter has responded to the active controller within controller.quorum.fetch.timeout.ms, otherwise 0. Reported by the active controller.", "voter")

// QuorumAvailable collects whether the node is in contact with an active controller.
func QuorumAvailable(available func() bool) Collector {
	return func(w *metrics.Writer) { w.Single(quorumAvailable, number(available())) }
}

// These families have the names that Strimzi's JMX exporter rules give to Kafka's raft-metrics and raft-channel-metrics.
const (
	raftMetrics    = "kafka_server_raftmetrics_"
	channelMetrics = "kafka_server_raftchannelmetrics_"
	lastMinute     = " Covers the last 30 to 60 seconds."
)

var (
	raftState = gauge(raftMetrics+"current_state",
		"Always 1. The label is this node's state in the metadata quorum: leader, follower, candidate, unattached or observer.", "current_state")
	raftLeader        = gauge(raftMetrics+"current_leader", quorumLeader.Help)
	raftEpoch         = gauge(raftMetrics+"current_epoch", quorumEpoch.Help)
	raftLogEnd        = gauge(raftMetrics+"log_end_offset", quorumLogEnd.Help)
	raftVote          = gauge(raftMetrics+"current_vote", "ID of the node that this node has voted for in the current epoch; -1 if it has not voted.")
	raftHighWatermark = gauge(raftMetrics+"high_watermark", "High watermark of the metadata log, as far as this node knows it.")
	raftAppendRate    = gauge(raftMetrics+"append_records_rate", "Metadata records per second that this node has appended as the leader."+lastMinute)
	raftFetchRate     = gauge(raftMetrics+"fetch_records_rate", "Metadata records per second that this node has received from the leader."+lastMinute)
	raftCommitAverage = gauge(raftMetrics+"commit_latency_avg",
		"Average milliseconds that this node took as the leader to commit metadata records; NaN if it has committed none."+lastMinute)
	raftCommitMax = gauge(raftMetrics+"commit_latency_max",
		"Most milliseconds that this node took as the leader to commit metadata records; NaN if it has committed none."+lastMinute)

	channelRequests  = counter(channelMetrics+"request_total", "Requests that this node has sent to the voters of the metadata quorum.")
	channelResponses = counter(channelMetrics+"response_total", "Responses that this node has received from the voters of the metadata quorum.")
	channelBytesOut  = counter(channelMetrics+"outgoing_byte_total", "Bytes of the requests that this node has sent to the voters of the metadata quorum.")
	channelBytesIn   = counter(channelMetrics+"incoming_byte_total", "Bytes of the responses that this node has received from the voters of the metadata quorum.")
)

// Raft collects this node's state in the metadata quorum. fetches counts the Kafka requests that it sends to the voters.
func Raft(q *quorum.Quorum, fetches *metrics.Traffic) Collector {
	return func(w *metrics.Writer) {
		s := q.Stats()
		w.Begin(raftState)
		w.Int(1, s.State)
		w.Single(raftLeader, int64(s.Leader.ID))
		w.Single(raftEpoch, int64(s.Leader.Epoch))
		w.Single(raftLogEnd, s.LogEnd)
		w.Single(raftVote, int64(s.Vote))
		w.Single(raftHighWatermark, s.HighWatermark)
		w.Begin(voterReachable)
		for _, id := range slices.Sorted(maps.Keys(s.Reachable)) {
			w.Bool(s.Reachable[id], strconv.Itoa(int(id)))
		}
		float := func(f *metrics.Family, value float64) {
			w.Begin(f)
			w.Float(value)
		}
		float(raftAppendRate, s.Appended.Rate)
		float(raftFetchRate, s.Received.Rate)
		float(raftCommitAverage, s.CommitLatency.Average)
		float(raftCommitMax, s.CommitLatency.Max)
		w.Single(channelRequests, s.Traffic.Requests.Load()+fetches.Requests.Load())
		w.Single(channelResponses, s.Traffic.Responses.Load()+fetches.Responses.Load())
		w.Single(channelBytesOut, s.Traffic.BytesOut.Load()+fetches.BytesOut.Load())
		w.Single(channelBytesIn, s.Traffic.BytesIn.Load()+fetches.BytesIn.Load())
	}
}
