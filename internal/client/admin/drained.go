package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// drainedBrokers returns the brokers that are marked as drained. Kafka and earlier releases have none.
func drainedBrokers(ctx context.Context, from kmsg.Requestor) (list []extension.DrainedBroker, _ error) {
	text, err := askForDrains(ctx, from)
	if text != nil {
		err = errors.Join(err, json.Unmarshal(text, &list))
	}
	return list, err
}

// remembersMoves reports whether the active controller is known to keep drains and temporary throttles.
func remembersMoves(ctx context.Context, from kmsg.Requestor) bool {
	text, err := askForDrains(ctx, from)
	return err == nil && text != nil
}

// askForDrains returns the value of extension.DrainTag, or nil if the controller does not know it.
func askForDrains(ctx context.Context, from kmsg.Requestor) ([]byte, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // nil would list all
	req.UnknownTags.Set(extension.DrainTag, nil)
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	text, _ := extension.Find(&resp.UnknownTags, extension.DrainTag)
	return text, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// isClosed reports whether a plan must not give a broker new replicas.
func (s *clusterState) isClosed(broker int32) bool {
	return s.cordoned[broker] || s.isDrained(broker)
}

func (s *clusterState) isDrained(broker int32) bool {
	return slices.ContainsFunc(s.drained, func(d extension.DrainedBroker) bool { return d.ID == broker })
}

// refillRestarted lets a rebalance use the drained brokers that are empty and have restarted, because they were drained for
// maintenance and not for their removal. It returns a warning for each drained broker that is online.
func (s *clusterState) refillRestarted() (warnings []string) {
	nodes := s.nodes()
	s.drained = slices.DeleteFunc(slices.Clone(s.drained), func(d extension.DrainedBroker) bool {
		if _, online := s.brokers[d.ID]; !online {
			return false
		}
		if d.Restarted && nodes[d.ID].Replicas == 0 && !s.running.involve(d.ID) {
			warnings = append(warnings, fmt.Sprintf("broker %d gets replicas again, because it has restarted since it was drained", d.ID))
			return true
		}
		warnings = append(warnings, fmt.Sprintf("broker %d gets no replicas, because it is drained; `gregor cluster undrain %[1]d` ends that", d.ID))
		return false
	})
	return warnings
}

// withLastResort calls plan, and repeats it with drained brokers if it fails, as the controller does for a new topic. Those that
// are not empty yet come first, because the broker that was to replace one may have failed. It returns a warning for each drained
// broker that the moves need.
func (s *clusterState) withLastResort(leaving []int32, plan func() ([]Move, error)) (moves []Move, warnings []string, err error) {
	drained := s.drained
	isUnfinished := func(d extension.DrainedBroker) bool { return s.running.involve(d.ID) }
	isAny := func(extension.DrainedBroker) bool { return true }
	moves, err = plan()
	for _, reopens := range []func(extension.DrainedBroker) bool{isUnfinished, isAny} {
		if err == nil {
			break
		}
		s.drained = slices.DeleteFunc(slices.Clone(drained), func(d extension.DrainedBroker) bool { return reopens(d) && !slices.Contains(leaving, d.ID) })
		moves, err = plan()
	}
	for _, d := range drained {
		if slices.ContainsFunc(moves, func(m Move) bool { return slices.Contains(m.Added(), d.ID) }) {
			warnings = append(warnings, fmt.Sprintf("the plan gives up the drain of broker %d, because too few other brokers would remain", d.ID))
		}
	}
	return moves, warnings, err
}

var errNoDrains = errors.New("the cluster does not remember drains, because its active controller runs Apache Kafka or an earlier release")

// MarkDrained keeps new replicas off the brokers that a plan drains. Reassign calls it.
func (c *Client) MarkDrained(ctx context.Context, plan *ReassignmentPlan, o ReassignOptions) error {
	if len(plan.leaving) == 0 {
		return nil
	}
	err := c.changeDrains(ctx, extension.DrainChange{Brokers: plan.leaving, Drained: true})
	if errors.Is(err, errNoDrains) {
		o.notice(fmt.Sprintf("note: %v, so new topics can still get replicas on the drained brokers", err))
		return nil
	}
	return err
}

// PlanUndrain returns the changes of Undrain. It fails if one of the brokers is unknown.
func (c *Client) PlanUndrain(ctx context.Context, brokers ...int32) ([]Change, error) {
	drained, err := drainedBrokers(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	online, err := c.onlineBrokers(ctx)
	changes := []Change{}
	for _, id := range brokers {
		if slices.ContainsFunc(drained, func(d extension.DrainedBroker) bool { return d.ID == id }) {
			changes = append(changes, Change{Resource: fmt.Sprintf("broker:%d", id), Old: new("drained"), New: new("gets new replicas")})
		} else if err == nil {
			err = checkOnline(online, id)
		}
	}
	if err != nil {
		return nil, err
	}
	return changes, nil
}

// Undrain lets drained brokers get new replicas again. It moves none.
func (c *Client) Undrain(ctx context.Context, brokers ...int32) error {
	if _, err := c.PlanUndrain(ctx, brokers...); err != nil {
		return err
	}
	if err := c.changeDrains(ctx, extension.DrainChange{Brokers: brokers}); !errors.Is(err, errNoDrains) {
		return err
	}
	return nil
}

func (c *Client) changeDrains(ctx context.Context, change extension.DrainChange) error {
	body, _ := json.Marshal(change) // cannot fail for this type
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.UnknownTags.Set(extension.DrainTag, body)
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	if _, found := extension.Find(&resp.UnknownTags, extension.DrainTag); !found {
		return errNoDrains
	}
	return nil
}
