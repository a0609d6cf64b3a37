package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

// runningMoves has the reassignments that are running. Metadata lists the old and the new replicas of their partitions
// together, so it cannot be judged or planned from without them.
type runningMoves map[topic.Partition]reassignment

func reassignmentsFrom(ctx context.Context, from kmsg.Requestor) (runningMoves, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	running := runningMoves{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			running[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
	return running, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// movesBehindShortISRs returns the running moves if a partition of s has a replica outside its ISR. It returns none if the
// active controller does not list them in time, so that such a partition counts as under-replicated.
func (c *Client) movesBehindShortISRs(ctx context.Context, s *clusterState) runningMoves {
	if !s.hasShortISR() {
		return nil
	}
	spares, release, err := c.controllerSources(s)
	if err != nil {
		return nil
	}
	defer release()
	running, _ := promptly(ctx, func(ctx context.Context) (runningMoves, error) {
		running, _, err := firstSuccess(ctx, func() {}, len(spares), 2*hedgeDelay, func(i int) (runningMoves, error) {
			return reassignmentsFrom(ctx, spares[i])
		})
		return running, err
	})
	return running
}

func (s *clusterState) hasShortISR() bool {
	return slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool { return p.Leader >= 0 && len(p.ISR) < len(p.Replicas) })
}

// underReplicated reports whether a partition has a leader, but fewer in-sync replicas than its replication factor.
func (running runningMoves) underReplicated(p kadm.PartitionDetail) bool {
	return p.Leader >= 0 && topic.UnderReplicated(p.Replicas, running[partitionID(p)].AddingReplicas, p.ISR)
}

// move returns the replicas of a partition before and after its running reassignment.
func (running runningMoves) move(p topic.Partition) Move {
	r := running[p]
	without := func(ids []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(r.Replicas), func(id int32) bool { return slices.Contains(ids, id) })
	}
	return Move{Partition: p, From: without(r.AddingReplicas), To: without(r.RemovingReplicas)}
}

// sorted returns all moves in the order of their partitions.
func (running runningMoves) sorted() (list []Move) {
	for _, p := range slices.SortedFunc(maps.Keys(running), topic.Partition.Compare) {
		list = append(list, running.move(p))
	}
	return list
}

// involve reports whether a broker has a replica of a partition that is being moved.
func (running runningMoves) involve(broker int32) bool {
	for _, r := range running {
		if slices.Contains(r.Replicas, broker) {
			return true
		}
	}
	return false
}

// replacedBy returns the moves that were planned from the targets of the running ones, with the replicas from which they
// really start. The controller lets a new target replace a running one.
func (running runningMoves) replacedBy(planned []Move) []Move {
	moves := slices.Clone(planned)
	for i, m := range moves {
		if _, replaces := running[m.Partition]; replaces {
			moves[i].From = running.move(m.Partition).From
		}
	}
	return moves
}

// beforeMoves returns a copy of s in which the running moves have not begun.
func (s *clusterState) beforeMoves() *clusterState {
	return s.withReplicas(func(m Move) []int32 { return m.From })
}

// afterMoves returns a copy of s in which each partition has the target replicas of its running move.
func (s *clusterState) afterMoves() *clusterState {
	return s.withReplicas(func(m Move) []int32 { return m.To })
}

func (s *clusterState) withReplicas(replicas func(Move) []int32) *clusterState {
	changed := *s
	changed.partitions = slices.Clone(s.partitions)
	for i, p := range s.partitions {
		if _, moving := s.running[partitionID(p)]; moving {
			changed.partitions[i].Replicas = replicas(s.running.move(partitionID(p)))
		}
	}
	return &changed
}
