package controllers

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// strimziMetrics are the kafka_ metrics in Strimzi's Kafka, KRaft and Kafka Exporter dashboards and in its alert rules.
// A busy cluster has a positive sample of those with a +.
const strimziMetrics = `
	+kafka_broker_info
	+kafka_cluster_partition_atminisr
	+kafka_cluster_partition_replicascount
	kafka_cluster_partition_underminisr
	+kafka_consumergroup_current_offset
	+kafka_consumergroup_lag
	kafka_controller_controllerstats_uncleanleaderelections_total
	+kafka_controller_kafkacontroller_activecontrollercount
	kafka_controller_kafkacontroller_offlinepartitionscount
	+kafka_log_log_size
	kafka_log_logmanager_offlinelogdirectorycount
	+kafka_server_brokertopicmetrics_bytesin_total
	+kafka_server_brokertopicmetrics_bytesout_total
	kafka_server_brokertopicmetrics_failedfetchrequests_total
	kafka_server_brokertopicmetrics_failedproducerequests_total
	+kafka_server_brokertopicmetrics_messagesin_total
	+kafka_server_brokertopicmetrics_totalfetchrequests_total
	+kafka_server_brokertopicmetrics_totalproducerequests_total
	+kafka_server_raftchannelmetrics_incoming_byte_total
	+kafka_server_raftchannelmetrics_outgoing_byte_total
	+kafka_server_raftchannelmetrics_request_total
	+kafka_server_raftchannelmetrics_response_total
	+kafka_server_raftmetrics_append_records_rate
	kafka_server_raftmetrics_commit_latency_avg
	+kafka_server_raftmetrics_current_epoch
	+kafka_server_raftmetrics_current_leader
	+kafka_server_raftmetrics_current_state
	+kafka_server_raftmetrics_current_vote
	+kafka_server_raftmetrics_fetch_records_rate
	+kafka_server_raftmetrics_high_watermark
	+kafka_server_raftmetrics_log_end_offset
	+kafka_server_replicamanager_leadercount
	+kafka_server_replicamanager_partitioncount
	kafka_server_replicamanager_underminisrpartitioncount
	kafka_server_replicamanager_underreplicatedpartitions
	+kafka_server_socket_server_metrics_connection_count
	+kafka_topic_partition_current_offset
	+kafka_topic_partition_in_sync_replica
	+kafka_topic_partition_leader_is_preferred
	kafka_topic_partition_oldest_offset
	+kafka_topic_partition_replicas
	kafka_topic_partition_under_replicated_partition
	+kafka_topic_partitions`

// strimziProcessMetrics are the ones that come from Linux's /proc.
const strimziProcessMetrics = `
	kafka_network_socketserver_networkprocessoravgidle_percent
	kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent
	kafka_server_kafkaserver_linux_disk_read_bytes
	kafka_server_kafkaserver_linux_disk_write_bytes`

func TestStrimziMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		c.Commit(c.FillOnePerNode(), "g", 1, 2, 3)
		c.Batches(1, topic.Partition{Topic: "t"})
		positive := map[string]bool{}
		for _, node := range c.IDs() {
			for series, value := range c.Series([]int{node}, "kafka_") {
				name, _, _ := strings.Cut(series, "{")
				positive[name] = positive[name] || value > 0
			}
		}
		names := strimziMetrics
		if _, err := os.ReadFile("/proc/self/io"); err == nil {
			names += strimziProcessMetrics
		}
		for name := range strings.FieldsSeq(names) {
			name, wantPositive := strings.CutPrefix(name, "+")
			if got, present := positive[name]; !present || wantPositive && !got {
				t.Errorf("%s: present %v, positive %v", name, present, got)
			}
		}
	})
}

func TestRaftMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const raft, observer = "kafka_server_raftmetrics_", 4
		c := harness.Start(t, 3, harness.WithHTTP)
		c.AddBroker()
		leader := int(c.ActiveController(1))
		follower, third := leader%3+1, (leader+1)%3+1
		time.Sleep(2 * time.Minute)
		c.Want("append rate when idle", c.Metric(leader, raft+"append_records_rate"), 0)
		c.Want("commit latency when idle", c.Metric(leader, raft+"commit_latency_avg"), "NaN")

		for _, to := range []int{follower, third} {
			c.Link(leader, to).SetDelay(func() time.Duration { return 20 * time.Millisecond })
		}
		c.CreateTopic("t", 1) // two records
		time.Sleep(time.Second)
		latency := c.Metric(leader, raft+"commit_latency_avg")
		c.Want(fmt.Sprint("commit latency of ", latency, " ms is about the link's"), latency >= 20 && latency <= 100, true)
		c.Want("vote of the leader", c.Metric(leader, raft+"current_vote"), leader)
		c.Want("vote of the observer", c.Metric(observer, raft+"current_vote"), -1)
		for node, state := range map[int]string{leader: "leader", follower: "follower", observer: "observer"} {
			c.WantSeries([]int{node}, raft+"current_state", `{current_state="`+state+`"} 1`)
			c.Want("leader on the "+state, c.Metric(node, raft+"current_leader"), leader)
			c.Want("high watermark on the "+state, c.Metric(node, raft+"high_watermark"), c.Quorum(leader).HighWatermark)
			rate := c.Metric(node, raft+"append_records_rate") + c.Metric(node, raft+"fetch_records_rate")
			c.Want(fmt.Sprint("rate of ", rate, " on the ", state, " is plausible"), rate >= 2.0/60 && rate < 1, true)
		}
		const channel = "kafka_server_raftchannelmetrics_"
		before := c.Metric(observer, channel+"response_total")
		time.Sleep(10 * time.Second)
		c.Want("responses to an idle observer in 10 s", c.Metric(observer, channel+"response_total")-before, 20)

		c.Kill(leader, third)
		time.Sleep(15 * time.Second)
		c.Want("quorum on the last voter", c.Metric(follower, "gregor_quorum_available"), 0)
		c.Want("quorum on the observer", c.Metric(observer, "gregor_quorum_available"), 0)
		c.Want("leader on the last voter", c.Metric(follower, raft+"current_leader"), -1)
		c.Start(leader, third)
		time.Sleep(15 * time.Second)
		c.Want("quorum after the restart", c.Metric(follower, "gregor_quorum_available"), 1)
	})
}
