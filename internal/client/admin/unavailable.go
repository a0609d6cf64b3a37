package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// leaderCheckTimeout limits each of the two steps of unavailablePartitions.
const leaderCheckTimeout = 2 * time.Second

// unavailablePartitions checks whether the brokers in s.storageProblems serve the partitions that they lead. A broker
// cannot report that itself, because it learns of no election while its metadata log has stalled.
func (c *Client) unavailablePartitions(ctx context.Context, s *clusterState) []Problem {
	var suspects, healthy []int32
	for _, id := range s.brokerIDs() {
		reported := func(p brokerProblem) bool { return p.Kind == StorageFailure && !p.isNotice() && p.broker == id }
		if slices.ContainsFunc(s.storageProblems, reported) {
			suspects = append(suspects, id)
		} else {
			healthy = append(healthy, id)
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	current := c.leadersFrom(ctx, s, healthy)
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	found := make([][]Problem, len(suspects))
	var requests sync.WaitGroup
	for i, id := range suspects {
		requests.Go(func() { found[i] = c.checkLeader(ctx, current, id) })
	}
	requests.Wait()
	return slices.Concat(found...)
}

// leadersFrom returns the partition leaders according to the first of the brokers that responds, because s may come from a
// broker whose metadata has stalled. It returns s if none responds.
func (c *Client) leadersFrom(ctx context.Context, s *clusterState, brokers []int32) *clusterState {
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	for _, id := range brokers {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.kafka.Broker(int(id)))
		if err != nil {
			continue
		}
		current := &clusterState{brokers: s.brokers}
		for _, t := range resp.Topics {
			name := *cmp.Or(t.Topic, new(string))
			for _, p := range t.Partitions {
				current.partitions = append(current.partitions, kadm.PartitionDetail{Topic: name, Partition: p.Partition, Leader: p.Leader})
			}
		}
		slices.SortFunc(current.partitions, func(a, b kadm.PartitionDetail) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		return current
	}
	return s
}

// checkLeader returns a problem that names the partitions that a broker leads but does not serve, or nil.
func (c *Client) checkLeader(ctx context.Context, s *clusterState, broker int32) []Problem {
	const remedy = "fix its storage, or see docs/recovery.md#unavailable-partitions"
	rejected, err := c.rejectedPartitions(ctx, s, broker)
	if Unauthenticated(err) {
		return []Problem{contactProblem(broker, err)}
	}
	if err != nil {
		label := fmt.Sprintf("partitions that may be unavailable (their leader, broker %d, does not return their offsets: %s)", broker, contactFailure(err))
		return s.partitionProblem(problem.PartitionsUnavailable, label, remedy, func(p kadm.PartitionDetail) bool { return p.Leader == broker })
	}
	label := fmt.Sprintf("unavailable partitions (their leader, broker %d, does not serve them; %s)", broker, remedy)
	return s.partitionProblem(problem.PartitionsUnavailable, label, remedy, func(p kadm.PartitionDetail) bool {
		return rejected[topic.Partition{Topic: p.Topic, Partition: p.Partition}]
	})
}

// rejectedPartitions requests the end offsets of the partitions that a broker leads, and returns those that it does not
// serve. It uses a spare connection, because a request that waits for a disk would block later ones.
func (c *Client) rejectedPartitions(ctx context.Context, s *clusterState, broker int32) (map[topic.Partition]bool, error) {
	var led []topic.Partition
	for _, p := range s.partitions {
		if p.Leader == broker {
			led = append(led, partitionID(p))
		}
	}
	if len(led) == 0 {
		return nil, nil
	}
	spare, release, err := c.spareConnection(addressOf(s.brokers[broker]))
	if err != nil {
		return nil, err
	}
	defer release()
	listed, err := ListOffsets(ctx, spare.Request, OffsetQuery{Timestamp: LatestTimestamp}, led...)
	if err != nil {
		return nil, err
	}
	rejected := map[topic.Partition]bool{}
	for p, failure := range listed.Errors {
		rejected[p] = isAny(failure, kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.KafkaStorageError)
	}
	return rejected, nil
}
