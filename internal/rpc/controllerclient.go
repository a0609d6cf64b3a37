package rpc

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// An ActiveController sends requests to the active controller. Its methods may be called concurrently.
type ActiveController interface {
	// Leads reports whether this node is the active controller.
	Leads() bool
	// Request sends req to the active controller once, in the highest version up to max that both nodes support. The error
	// is ErrNoController if the active controller is unknown or is this node.
	Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error)
	// Served returns the API versions of the controller that was reached last, or nil if none has been reached yet. The
	// caller must not modify the list.
	Served() []kmsg.ApiVersionsResponseApiKey
}

// ErrNoController means that no other node is known to be the active controller.
var ErrNoController = errors.New("no active controller is known on another node")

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
	leader := c.Quorum.Leader()
	if leader.Address == "" || leader.ID == c.NodeID {
		return nil, ErrNoController
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		c.awaitNewLeader(ctx, leader)
		cancel()
	}()
	target := controllerTarget{leader.Address, peer.Identity{ClusterID: c.ClusterID, NodeID: leader.ID}, leader.Epoch}
	return c.Channel.client(target, req.Key()).Request(ctx, req, max)
}

// Source returns a quorum.Source that sends each request to the active controller, whatever address it is given.
func (c *ControllerClient) Source() quorum.Source {
	request := func(ctx context.Context, _ string, req kmsg.Request, max int16) (kmsg.Response, error) {
		return c.Request(ctx, req, max)
	}
	return &MetadataSource{ClusterID: c.ClusterID, Request: request}
}

// awaitNewLeader returns when the quorum is known to have elected a leader after old, or when ctx is done.
func (c *ControllerClient) awaitNewLeader(ctx context.Context, old quorum.LeaderAndEpoch) {
	for {
		changed := c.Quorum.LeaderChanged()
		if leader := c.Quorum.Leader(); leader.ID >= 0 && (leader.ID != old.ID || leader.Epoch != old.Epoch) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// Served implements ActiveController. Broker heartbeats keep the list up to date.
func (c *ControllerClient) Served() []kmsg.ApiVersionsResponseApiKey {
	if list := c.Channel.served.Load(); list != nil {
		return *list
	}
	return nil
}
