package replicas

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A reassignment is in progress. Its Replicas include those that are being added and removed.
type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

func (s session) reassignments(ctx context.Context) (map[tool.Partition]reassignment, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = s.client.TimeoutMillis()
	resp, err := tool.ToController(ctx, s.client.Call("listPartitionReassignments"), req,
		func(r *kmsg.ListPartitionReassignmentsResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	if err != nil {
		return nil, tool.Execution(err)
	}
	active := map[tool.Partition]reassignment{}
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			active[tool.Partition{Topic: t.Topic, Number: r.Partition}] = r
		}
	}
	return active, nil
}

// assignment returns the current replicas of all partitions of the topics, and the topics that do not exist.
func (s session) assignment(ctx context.Context, names []string) (_ assignment, unknown []string, _ error) {
	topics, err := s.client.TopicMetadata(ctx, names)
	if err != nil {
		return nil, nil, tool.Execution(err)
	}
	for _, name := range tool.HashOrder(names, tool.StringHash) {
		if code := topics[name].ErrorCode; code == kerr.UnknownTopicOrPartition.Code {
			unknown = append(unknown, name)
		} else if code != 0 {
			return nil, nil, tool.Execution(tool.ErrorForCode(code, nil))
		}
	}
	a := assignment{}
	for p, metadata := range tool.ByPartition(topics) {
		a[p] = metadata.Replicas
	}
	return a, unknown, nil
}

// existing is assignment for topics that must exist.
func (s session) existing(ctx context.Context, names []string) (assignment, error) {
	a, unknown, err := s.assignment(ctx, names)
	if len(unknown) > 0 {
		return nil, notFound("Topic " + unknown[0] + " not found.")
	}
	return a, err
}

func notFound(message string) error {
	return tool.Execution(tool.ErrorForCode(kerr.UnknownTopicOrPartition.Code, &message))
}

// A location names the log directory of a replica, and the one that it is moving to. Each is "" if there is none.
type location struct{ current, future string }

func (s session) locate(ctx context.Context, replicas []replica) (map[replica]location, error) {
	wanted := map[int32][]tool.Partition{}
	for _, r := range replicas {
		wanted[r.broker] = append(wanted[r.broker], r.Partition)
	}
	byBroker, err := s.logDirs(ctx, "describeReplicaLogDirs", wanted)
	found := map[replica]location{}
	for broker, dirs := range byBroker {
		for _, dir := range dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					r := replica{tool.Partition{Topic: t.Topic, Number: p.Partition}, broker}
					if p.IsFuture {
						found[r] = location{found[r].current, dir.Dir}
					} else {
						found[r] = location{dir.Dir, found[r].future}
					}
				}
			}
		}
	}
	return found, err
}

// rollback returns the plan that restores an assignment. It names log directories only for the live brokers.
func (s session) rollback(ctx context.Context, a assignment, live []int32) (string, error) {
	var replicas []replica
	for p, brokers := range a {
		for _, broker := range brokers {
			if slices.Contains(live, broker) {
				replicas = append(replicas, replica{p, broker})
			}
		}
	}
	dirs, err := s.locate(ctx, replicas)
	return planJSON(a, dirs), err
}
