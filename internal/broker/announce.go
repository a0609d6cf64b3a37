package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuilder"
)

// announce reports this node's problems to the controllers until shutdown. It is for stopped nodes, dedicated
// controllers and brokers of another history, which gregor cluster health cannot query.
func (b *Broker) announce(c *config.Broker, problems func() []string) {
	self := rebuilder.Peer{ID: b.logs.NodeID(), Address: b.ControllerAddr(), Controller: b.mode.Controller()}
	for _, l := range b.listeners {
		if !self.Controller && l.name == c.InterBrokerListener() {
			self.Address = l.advertised()
		}
	}
	controllers := b.quorum.Addresses()
	b.background("problem reports", func(ctx context.Context) { b.recovery.agent.Announce(ctx, self, controllers, problems) })
}

// controllerProblems returns what a dedicated controller announces.
func (b *Broker) controllerProblems() []string {
	list := b.setAsideProblems()
	for i := range list {
		list[i] += "; for this dedicated controller, run the commands on its machine with --data"
	}
	return append(list, b.quorum.SplitProblems()...)
}
