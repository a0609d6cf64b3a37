package metadataquorum

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

type replica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// A quorum is a DescribeQuorum response.
type quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	leader replica
	nodes  []kmsg.DescribeQuorumResponseNode
}

func (s session) describe(ctx context.Context) (*quorum, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic.ClusterMetadata, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := tool.ToController(ctx, s.client.Call("describeMetadataQuorum"), req, func(r *kmsg.DescribeQuorumResponse) (int16, *string) {
		switch {
		case r.ErrorCode != 0:
			return r.ErrorCode, r.ErrorMessage
		case len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1:
			return kerr.UnknownServerError.Code, new("The DescribeQuorum response does not have exactly one partition.")
		}
		return r.Topics[0].Partitions[0].ErrorCode, r.Topics[0].Partitions[0].ErrorMessage
	})
	if err != nil {
		return nil, tool.Execution(err)
	}
	q := &quorum{DescribeQuorumResponseTopicPartition: resp.Topics[0].Partitions[0], nodes: resp.Nodes}
	// A leader that has just removed itself from the voters is listed as an observer.
	for _, r := range slices.Concat(q.CurrentVoters, q.Observers) {
		if r.ReplicaID == q.LeaderID {
			q.leader = r
			return q, nil
		}
	}
	return nil, tool.Tersef("The leader, node %d, is not among the replicas of the metadata log. Try again after the election.", q.LeaderID)
}

func (s session) printStatus(ctx context.Context) error {
	cluster, err := s.client.Cluster(ctx, false)
	if err != nil {
		return tool.Execution(err)
	}
	q, err := s.describe(ctx)
	if err != nil {
		return err
	}
	last := q.leader
	if len(q.CurrentVoters) > 0 {
		last = slices.MinFunc(q.CurrentVoters, func(a, b replica) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
	}
	lagMs := q.leader.LastCaughtUpTimestamp - last.LastCaughtUpTimestamp
	if last.ReplicaID != q.LeaderID && min(q.leader.LastCaughtUpTimestamp, last.LastCaughtUpTimestamp) < 0 {
		lagMs = -1
	}
	line := func(name string, value any) { s.env.Printf("%-24s%v\n", name+":", value) }
	line("ClusterId", cluster.ClusterID)
	line("LeaderId", q.LeaderID)
	line("LeaderEpoch", q.LeaderEpoch)
	line("HighWatermark", q.HighWatermark)
	line("MaxFollowerLag", q.leader.LogEndOffset-last.LogEndOffset)
	line("MaxFollowerLagTimeMs", lagMs)
	line("CurrentVoters", q.list(q.CurrentVoters))
	line("CurrentObservers", q.list(q.Observers))
	return nil
}

// list formats replicas with their endpoints as a JSON array.
func (q *quorum) list(replicas []replica) string {
	var items []string
	for _, r := range replicas {
		item := fmt.Sprint(`{"id": `, r.ReplicaID)
		if r.ReplicaDirectoryID != [16]byte{} {
			item += `, "directoryId": "` + tool.UUID(r.ReplicaDirectoryID) + `"`
		}
		var endpoints []string
		for _, n := range q.nodes {
			for _, l := range n.Listeners {
				if n.NodeID == r.ReplicaID {
					endpoints = append(endpoints, endpoint(l.Name, l.Host, l.Port))
				}
			}
		}
		if endpoints != nil {
			item += `, "endpoints": ["` + strings.Join(endpoints, `", "`) + `"]`
		}
		items = append(items, item+"}")
	}
	return tool.List(items)
}

func endpoint(listener, host string, port uint16) string {
	return listener + "://" + net.JoinHostPort(host, fmt.Sprint(port))
}

func (s session) printReplication(ctx context.Context, ages bool) error {
	q, err := s.describe(ctx)
	if err != nil {
		return err
	}
	when := func(ms int64) any {
		if !ages || ms < 0 {
			return ms
		}
		return fmt.Sprint(max(time.Now().UnixMilli()-ms, 0), " ms ago") // the leader's clock may be ahead
	}
	var rows [][]any
	add := func(status string, replicas ...replica) {
		for _, r := range replicas {
			rows = append(rows, []any{r.ReplicaID, tool.UUID(r.ReplicaDirectoryID), r.LogEndOffset, q.leader.LogEndOffset - r.LogEndOffset,
				when(r.LastFetchTimestamp), when(r.LastCaughtUpTimestamp), status})
		}
	}
	add("Leader", q.leader)
	add("Follower", slices.DeleteFunc(q.CurrentVoters, func(r replica) bool { return r.ReplicaID == q.LeaderID })...)
	add("Observer", q.Observers...)
	s.env.PrintTable([]any{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}, rows...)
	return nil
}
