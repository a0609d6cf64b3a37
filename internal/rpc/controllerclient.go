package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// An ActiveController sends requests to the active controller. Its methods may be called concurrently.
type ActiveController interface {
	// Leads reports whether this node is the active controller.
	Leads() bool
	// Request sends an idempotent request to the active controller once, in the highest version up to max that both nodes
	// support. The error is ErrNoController if the active controller is unknown or is this node. After any other error,
	// the request may have been processed.
	Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error)
	// Change is Request for a request that must not be executed twice. Every error matches either ErrNoController or
	// ErrOutcomeUnknown.
	Change(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error)
	// Served returns the API versions of the controller that was reached last, or nil if none has been reached yet. The
	// caller must not modify the list.
	Served() []kmsg.ApiVersionsResponseApiKey
}

var (
	// ErrNoController means that no active controller has processed a request, so that it may be sent again.
	ErrNoController = errors.New("no active controller is reachable on another node")
	// ErrOutcomeUnknown means that a request was sent, but got no response. Only an idempotent one may be sent again.
	ErrOutcomeUnknown = errors.New("the active controller has not responded, and may have made the change")
)

// deposedWait is how long a change that was sent waits for its response after another node has been elected. A controller
// that has handed over its role responds in that time, and one that is cut off never does.
const deposedWait = time.Second

// ControllerWait returns how long a client's request may wait for the controller if it can be answered without it, such as
// a Metadata request that auto-creates a topic. After that time the client gets a retriable error. A standalone node waits
// longer, because only its own disk can delay its controller.
func ControllerWait(clustered bool) time.Duration {
	if clustered {
		return 2 * time.Second
	}
	return 10 * time.Second
}

// A LeaderTracker knows the leader of the metadata quorum. quorum.Quorum implements it.
type LeaderTracker interface {
	Leads() bool
	Leader() quorum.LeaderAndEpoch
	LeaderChanged() <-chan struct{}
}

// A ControllerClient is the ActiveController that follows the leader of the metadata quorum.
type ControllerClient struct {
	ClusterID string
	NodeID    int32
	Quorum    LeaderTracker
	Channel   *ControllerChannel
}

// Leads implements ActiveController.
func (c *ControllerClient) Leads() bool { return c.Quorum.Leads() }

// Request implements ActiveController. It cancels the request when a new leader has been elected, because a
// controller that is cut off from the network never responds.
func (c *ControllerClient) Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	leader, pool, err := c.connections(req.Key())
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.untilElected(ctx, leader.succeededBy, 0)
	defer cancel()
	return pool.Request(ctx, req, max)
}

// Change implements ActiveController. It sends req only to a node that has just responded, which costs a round trip. From
// then on it gives up only if the connection fails or times out, or if another node leads. A new epoch of the same node
// is no reason, because this node may learn of that epoch only after the request has arrived in it.
func (c *ControllerClient) Change(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	leader, pool, err := c.connections(req.Key())
	if err != nil {
		return nil, err
	}
	unsent, cancel := c.untilElected(ctx, leader.succeededBy, 0)
	conn, err := pool.Borrow(unsent)
	cancel()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoController, err)
	}
	defer pool.Return(conn)
	sent, cancel := c.untilElected(ctx, leader.replacedBy, deposedWait)
	defer cancel()
	resp, err := conn.Request(sent, req, max)
	switch {
	case errors.Is(err, peer.ErrVersion):
		return nil, fmt.Errorf("%w: %w", ErrNoController, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return resp, nil
}

// connections returns the active controller, and the connections to it for an API.
func (c *ControllerClient) connections(key int16) (leadership, *peer.Pool, error) {
	leader := leadership(c.Quorum.Leader())
	if leader.Address == "" || leader.ID == c.NodeID {
		return leader, nil, ErrNoController
	}
	target := controllerTarget{leader.Address, peer.Identity{ClusterID: c.ClusterID, NodeID: leader.ID}, leader.Epoch}
	return leader, c.Channel.client(target, key), nil
}

// Source returns a quorum.Source that sends each request to the active controller, whatever address it is given.
func (c *ControllerClient) Source() quorum.Source {
	request := func(ctx context.Context, _ string, req kmsg.Request, max int16) (kmsg.Response, error) {
		return c.Request(ctx, req, max)
	}
	return &MetadataSource{ClusterID: c.ClusterID, Request: request}
}

// A leadership is one epoch of one leader of the quorum.
type leadership quorum.LeaderAndEpoch

func (l leadership) replacedBy(next leadership) bool { return next.ID != l.ID }
func (l leadership) succeededBy(next leadership) bool {
	return l.replacedBy(next) || next.Epoch != l.Epoch
}

// untilElected returns a context that ends with ctx, or a delay after the quorum is known to have a leader that matches.
func (c *ControllerClient) untilElected(ctx context.Context, matches func(leadership) bool, delay time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for ctx.Err() == nil {
			changed := c.Quorum.LeaderChanged()
			if leader := leadership(c.Quorum.Leader()); leader.ID >= 0 && matches(leader) {
				_ = backoff.Sleep(ctx, delay) // the context ends either way
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}

// Served implements ActiveController. Broker heartbeats keep the list up to date.
func (c *ControllerClient) Served() []kmsg.ApiVersionsResponseApiKey {
	if list := c.Channel.served.Load(); list != nil {
		return *list
	}
	return nil
}
