package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Cancellation lists running reassignments. When one is cancelled, its partition keeps the replicas Move.From.
type Cancellation struct {
	Moves []Move `json:"moves"`
}

// PlanCancellation returns the running reassignments of the selected partitions, or of all if there is no selection.
func (c *Client) PlanCancellation(ctx context.Context, selected ...Selection) (*Cancellation, error) {
	running, err := reassignmentsFrom(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if len(selected) == 0 { // also those of topics that the user may not describe
		return &Cancellation{Moves: append([]Move{}, running.sorted()...)}, nil
	}
	s, err := c.selectPartitions(ctx, selected)
	if err != nil {
		return nil, err
	}
	plan := &Cancellation{Moves: []Move{}}
	for _, p := range s.partitionIDs() {
		if _, moving := running[p]; moving {
			plan.Moves = append(plan.Moves, running.move(p))
		}
	}
	return plan, nil
}

// CancelReassignments applies a plan. Afterwards the plan lists only the reassignments that were cancelled: not those that had
// completed meanwhile, and not those that the controller has kept because their partition depends on a new replica.
func (c *Client) CancelReassignments(ctx context.Context, plan *Cancellation) (failures error) {
	cancelled := map[topic.Partition]bool{}
	for chunk := range slices.Chunk(plan.Moves, resourcesPerRequest) {
		var req kadm.AlterPartitionAssignmentsReq
		for _, m := range chunk {
			req.CancelAssign(m.Partition.Topic, m.Partition.Partition)
		}
		responses, err := c.adm().AlterPartitionAssignments(ctx, req)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("cancel the reassignments: %w", err))
			break
		}
		for _, r := range responses.Sorted() {
			cancelled[topic.Partition{Topic: r.Topic, Partition: r.Partition}] = r.Err == nil
			if r.Err != nil && !errors.Is(r.Err, kerr.NoReassignmentInProgress) {
				failures = errors.Join(failures, topicError(r.Topic, r.Err, r.ErrMessage))
			}
		}
	}
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m Move) bool { return !cancelled[m.Partition] })
	var reverted []Move
	for _, m := range plan.Moves {
		reverted = append(reverted, Move{Partition: m.Partition, From: m.From, To: m.From})
	}
	if reverted != nil {
		c.awaitMoves(ctx, reverted)
	}
	return failures
}
