package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An Unregistration is the removal of a node's registration from the cluster's metadata.
type Unregistration struct {
	Node       int32 `json:"node"`
	Controller bool  `json:"controller"` // the registration is that of a controller, not of a broker
	Online     bool  `json:"online"`
	Replicas   int   `json:"replicas"` // that remain assigned to the broker
}

// PlanUnregisterBroker checks that a broker can be unregistered. Unless force is set, it must be offline and have no replicas.
func (c *Client) PlanUnregisterBroker(ctx context.Context, id int32, force bool) (*Unregistration, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil {
		err = responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	var registered []int32
	for _, b := range resp.Brokers {
		registered = append(registered, b.NodeID)
	}
	// Versions before 2 omit fenced brokers. A broker that lacks the client's listener is omitted too, hence force.
	slices.Sort(registered)
	if resp.Version >= 2 && !slices.Contains(registered, id) && !force {
		return nil, fmt.Errorf("broker %d is not registered: want one of %v", id, registered)
	}
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, err
	}
	s.dropProbeTopics(ctx, c.kafka)
	plan := &Unregistration{Node: id}
	if node := s.nodes()[id]; node != nil {
		plan.Online, plan.Replicas = node.Address != "", node.Replicas
	}
	switch {
	case force:
	case plan.Replicas > 0:
		return nil, fmt.Errorf("broker %d still has %s: move them with `gregor cluster drain %[1]d --execute`, or add --force", id, human.Count(plan.Replicas, "replica"))
	case s.hidden.Unknown():
		return nil, fmt.Errorf("%w; or add --force", errHiddenReplicas)
	case plan.Online:
		return nil, brokerOnlineError(id)
	}
	return plan, nil
}

// A brokerOnlineError rejects the unregistration of the broker with that ID.
type brokerOnlineError int32

func (id brokerOnlineError) Error() string {
	return fmt.Sprintf("broker %d is online: stop it and add --wait to wait until it is fenced, or add --force", int32(id))
}

// fencedCheckInterval is how often AwaitUnregisterBroker checks the broker.
const fencedCheckInterval = 500 * time.Millisecond

// AwaitUnregisterBroker is like PlanUnregisterBroker without force, but waits while the broker is online. A broker that
// has stopped without a controlled shutdown counts as online until its session expires.
func (c *Client) AwaitUnregisterBroker(ctx context.Context, id int32) (plan *Unregistration, err error) {
	interrupted := backoff.Retry(ctx, backoff.Fixed(fencedCheckInterval), func() bool {
		plan, err = c.PlanUnregisterBroker(ctx, id, false)
		return !errors.Is(err, brokerOnlineError(id))
	})
	if interrupted != nil {
		return nil, fmt.Errorf("broker %d is still online: %w", id, interrupted)
	}
	return plan, err
}

// PlanUnregisterController checks that a controller can be unregistered. Unless force is set, it must not be a voter.
func (c *Client) PlanUnregisterController(ctx context.Context, id int32, force bool) (*Unregistration, error) {
	q, err := c.describeQuorum(ctx)
	if err != nil {
		return nil, err
	}
	if _, isVoter := directoryOf(q.CurrentVoters, id); isVoter && !force {
		return nil, fmt.Errorf("node %d is a voter: run `gregor cluster remove-voter %[1]d` first, or add --force", id)
	}
	return &Unregistration{Node: id, Controller: true}, nil
}

// Unregister removes a registration. A registered node that is down keeps the cluster from upgrading features that it lacks.
func (c *Client) Unregister(ctx context.Context, plan *Unregistration) error {
	if plan.Controller {
		resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: plan.Node}).RequestWith(ctx, c.kafka)
		if err != nil {
			return err
		}
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: plan.Node}).RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	return responseError(resp.ErrorCode, resp.ErrorMessage)
}
