package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Quorum is the state of the metadata log, as the active controller sees it.
type Quorum struct {
	Leader        int32          `json:"leader"`
	Epoch         int32          `json:"epoch"`
	HighWatermark int64          `json:"highWatermark"`
	Members       []QuorumMember `json:"members"` // the voters and then the observers, each sorted by ID
}

// A QuorumMember is a node that replicates the metadata log. Its figures are Unknown until it has fetched from the leader.
type QuorumMember struct {
	ID      int32 `json:"id"`
	Voter   bool  `json:"voter"`
	LogEnd  int64 `json:"logEnd"`
	Lag     int64 `json:"lag"`   // in offsets, behind the leader's log end
	LagMs   int64 `json:"lagMs"` // since it was last caught up
	Lagging bool  `json:"lagging"`
}

type (
	quorumPartition = kmsg.DescribeQuorumResponseTopicPartition
	memberState     = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
)

// quorumFrom sends DescribeQuorum to a given broker.
func quorumFrom(ctx context.Context, from kmsg.Requestor) (p quorumPartition, _ error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic.ClusterMetadata, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return p, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return p, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the DescribeQuorum response does not describe the metadata log"))
	}
	p = resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

func quorumOf(p quorumPartition) *Quorum {
	q := &Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark}
	var end, now int64 // of the leader, by its clock
	for _, v := range p.CurrentVoters {
		end, now = max(end, v.LogEndOffset), max(now, v.LastCaughtUpTimestamp)
	}
	for i, list := range [][]memberState{p.CurrentVoters, p.Observers} {
		first := len(q.Members)
		for _, r := range list {
			m := QuorumMember{ID: r.ReplicaID, Voter: i == 0, LogEnd: Unknown, Lag: Unknown, LagMs: Unknown}
			m.Lagging = now-r.LastCaughtUpTimestamp > voterLagMax.Milliseconds()
			if r.LogEndOffset >= 0 {
				m.LogEnd, m.Lag = r.LogEndOffset, max(end-r.LogEndOffset, 0)
			}
			if r.LastCaughtUpTimestamp > 0 {
				m.LagMs = max(now-r.LastCaughtUpTimestamp, 0)
			}
			q.Members = append(q.Members, m)
		}
		slices.SortFunc(q.Members[first:], func(a, b QuorumMember) int { return cmp.Compare(a.ID, b.ID) })
	}
	return q
}
