package broker

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum/recoverer"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func (b *Broker) newHistoryID() string { return uuid.From(b.env.Random("history id")).String() }

// admit shows this node's history to other nodes and to health checks, and waits until the node may join the quorum.
func (b *Broker) admit(ctx context.Context, c *config.Broker) error {
	b.admitting.Store(b.quorum)
	if b.mode.Clustered() && !b.mode.Controller() {
		b.announce(c, b.foreignVolumeProblems)
	}
	return b.quorum.Admit(ctx, b.interBrokerAddr(c))
}

// interBrokerAddr returns the advertised host:port of the inter-broker listener, or "" if the node has none.
func (b *Broker) interBrokerAddr(c *config.Broker) string {
	for _, l := range b.listeners {
		if l.Name == c.InterBrokerListener() {
			return l.Advertised()
		}
	}
	return ""
}

// verifyPeer implements peer.Options.Verify for all connections to other nodes. The only connections before admit are
// those of a new node that requests the cluster ID.
func (b *Broker) verifyPeer(address string, summary []byte) error {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.VerifyPeer(address, summary)
}

// foreignVolumeProblems returns what a broker without a vote announces while it finds only controllers of another history.
// Controllers that have all lost their disks form an empty cluster, which would otherwise be reported as healthy.
func (b *Broker) foreignVolumeProblems() []problem.Problem {
	list := b.historyProblems()
	if len(list) == 0 || b.quorum.Leader().ID >= 0 { // only a quorum that has started meets other nodes
		return nil
	}
	return list
}

func (b *Broker) historyProblems() []problem.Problem {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.HistoryProblems()
}

// announce reports this node's problems to the controllers until shutdown. It is for stopped nodes, dedicated
// controllers and brokers of another history, which gregor cluster health cannot query.
func (b *Broker) announce(c *config.Broker, problems func() []problem.Problem) {
	self := recoverer.Peer{ID: b.logs.NodeID(), Address: b.ControllerAddr(), Controller: b.mode.Controller()}
	if !self.Controller {
		self.Address = b.interBrokerAddr(c)
	}
	controllers := b.quorum.Addresses()
	b.started.Background("problem reports", func(ctx context.Context) { b.recovery.Agent.Announce(ctx, self, controllers, problems) })
}

// controllerProblems returns what a dedicated controller announces. The active controller knows better than this one whether
// it is part of the quorum.
func (b *Broker) controllerProblems() []problem.Problem {
	return slices.DeleteFunc(b.health().Problems, func(p problem.Problem) bool {
		return p.Kind == problem.Membership || p.Kind == problem.Startup || p.Severity == problem.Notice
	})
}
