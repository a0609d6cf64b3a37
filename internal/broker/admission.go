package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuilder"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) newHistoryID() string { return uuid.From(b.env.Random("history id")).String() }

// admit shows this node's history to other nodes and to health checks, and waits until the node may join the quorum.
func (b *Broker) admit(ctx context.Context, c *config.Broker) error {
	b.admitting.Store(b.quorum)
	if b.mode.Clustered() && !b.mode.Controller() {
		b.announce(c, b.foreignVolumeProblems)
	}
	return b.quorum.Admit(ctx)
}

// verifyPeer implements peer.Options.Verify for all connections to other nodes. The only connections before admit are
// those of a new node that requests the cluster ID.
func (b *Broker) verifyPeer(address string, claim []byte) error {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.VerifyPeer(address, claim)
}

// foreignVolumeProblems returns what a broker without a vote announces while it finds only controllers of another history.
// Controllers that have all lost their disks form an empty cluster, which would otherwise be reported as healthy.
func (b *Broker) foreignVolumeProblems() []string {
	list := b.historyProblems()
	if len(list) == 0 || b.quorum.Leader().ID >= 0 { // only a quorum that has started meets other nodes
		return nil
	}
	return list
}

func (b *Broker) historyProblems() []string {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.HistoryProblems()
}

// addHistoryProblems explains why a running node is not ready. A node that is ready only gets a warning, because another
// node's volume must not take it out of service.
func (b *Broker) addHistoryProblems(h *web.Health) {
	if h.Ready() {
		h.Warnings = append(h.Warnings, b.historyProblems()...)
	} else {
		h.Reasons = append(h.Reasons, b.historyProblems()...)
	}
}

// announce reports this node's problems to the controllers until shutdown. It is for stopped nodes, dedicated
// controllers and brokers of another history, which gregor cluster health cannot query.
func (b *Broker) announce(c *config.Broker, problems func() []string) {
	self := rebuilder.Peer{ID: b.logs.NodeID(), Address: b.ControllerAddr(), Controller: b.mode.Controller()}
	for _, l := range b.listeners {
		if !self.Controller && l.Name == c.InterBrokerListener() {
			self.Address = l.Advertised()
		}
	}
	controllers := b.quorum.Addresses()
	b.started.Background("problem reports", func(ctx context.Context) { b.recovery.Agent.Announce(ctx, self, controllers, problems) })
}

// controllerProblems returns what a dedicated controller announces.
func (b *Broker) controllerProblems() []string {
	list := problems.SetAside(b.logs)
	for i := range list {
		list[i] += "; for this dedicated controller, run the commands on its machine with --data"
	}
	return append(list, b.quorum.SplitProblems()...)
}
