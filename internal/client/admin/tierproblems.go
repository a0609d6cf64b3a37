package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// problemAmong returns how the brokers' problems affect the partition, or "" if they do not. The leader's come first.
func (p *TieredPartition) problemAmong(problems []brokerProblem) string {
	name := topic.Partition{Topic: p.Topic, Partition: p.Partition}.String()
	var certain, possible, elsewhere string
	for _, b := range problems {
		summary, partial := summarizeTierProblem(b.Code)
		named, complete := slices.Contains(b.reported.Partitions, name), len(b.reported.Partitions) > 0 && !b.reported.MorePartitions
		switch leads := b.broker == p.Leader; {
		case leads && b.Code == problem.NodeUnresponsive:
			return "unknown: the leader does not report its problems"
		case summary == "", complete && !named:
		case leads && (named || !partial):
			certain = cmp.Or(certain, summary)
		case leads:
			possible = cmp.Or(possible, summary+" for some partitions of the leader")
		case named || b.Code == problem.TierStoreFailing: // the leader uses the same store, and may not have noticed yet
			elsewhere = cmp.Or(elsewhere, fmt.Sprintf("%s on broker %d", summary, b.broker))
		}
	}
	return cmp.Or(certain, possible, elsewhere)
}

// summarizeTierProblem returns the short form of a broker's problem, or "" if it does not affect the tiering of partitions. partial is
// true if it may affect only some of them.
func summarizeTierProblem(code problem.Code) (summary string, partial bool) {
	ofBroker := map[problem.Code]string{
		problem.TierStoreFailing:      "the object store is failing",
		problem.TierMetadataFailing:   "the leader has a problem with " + topic.RemoteLogMetadata,
		problem.TierFrozen:            "tiered storage is frozen",
		problem.TierGap:               "tiered storage has a gap",
		problem.TierDelaysLeader:      "tiered storage delays a leader",
		problem.TierRequestsStalled:   "tiered storage has stalled requests",
		problem.TierUploadsUnreadable: "tiered storage has unreadable uploads",
		problem.TierBackupFailing:     "tiered storage cannot store the backup of the cluster's state",
	}
	ofPartitions := map[problem.Code]string{
		problem.TierReadsFailing:      "remote reads fail",
		problem.TierObjectsCorrupt:    "remote objects are corrupt or missing",
		problem.TierPartitionsFailing: "tiering fails",
		problem.TierUploadsLagging:    "uploads lag",
	}
	return cmp.Or(ofBroker[code], ofPartitions[code]), ofPartitions[code] != ""
}

// problemsAreHidden reports whether a broker denies this user the request that returns its problems.
func (c *Client) problemsAreHidden(ctx context.Context, broker int32) bool {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no topics; nil would mean all
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(broker)))
	return err == nil && resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code
}
