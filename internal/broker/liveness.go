package broker

import (
	"context"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// detectsSilence reports whether silent brokers are fenced before their sessions expire. The broker and the active
// controller must both want that.
func (b *Broker) detectsSilence(c *config.Broker) bool {
	return b.mode.Clustered() && c.Bool("gregor.fast.failover.enable") && !c.IsSet("broker.session.timeout.ms")
}

// heartbeatInterval returns the time between this broker's heartbeats.
func (b *Broker) heartbeatInterval(c *config.Broker) time.Duration {
	if b.detectsSilence(c) && !c.IsSet("broker.heartbeat.interval.ms") {
		return liveness.HeartbeatInterval
	}
	return c.Milliseconds("broker.heartbeat.interval.ms")
}

// silenceLimit returns how long this broker can be silent without being fenced.
func (b *Broker) silenceLimit(c *config.Broker) time.Duration {
	if b.detectsSilence(c) {
		return min(liveness.LimitFor(b.heartbeatInterval(c)), b.member.session)
	}
	return b.member.session
}

// mayBeFenced reports whether this broker may have been replaced without knowing it. The responses to its heartbeats are
// not enough to tell, because a controller on this node responds until it notices that it has lost the quorum.
func (b *Broker) mayBeFenced() bool {
	return b.lifecycle != nil && (b.lifecycle.leaseEnded() || !b.quorum.InContact(b.lifecycle.lease))
}

// watchBrokers starts the failure detector of this node's controller. It returns nil if the node has none.
func (b *Broker) watchBrokers(c *config.Broker) *liveness.Monitor {
	if !b.mode.Clustered() || !b.mode.Controller() || !c.Bool("gregor.fast.failover.enable") {
		return nil
	}
	m := liveness.New(liveness.Options{
		NodeID: b.logs.NodeID(), Quorum: b.quorum, Listener: c.InterBrokerListener(), Silence: b.detectsSilence(c), FalseAlarm: b.env.FalseAlarm,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return b.env.Network.Dial(ctx, "tcp", address)
		},
	})
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if len(d.Brokers) > 0 {
			m.BrokersChanged()
		}
	})
	b.background("failure detector", m.Run)
	return m
}

// overdueAfter is how late the response to a replica fetch must be before clients' requests wait for the fencing of its
// leader. That wait then includes the end of liveness.SilenceLimit.
const overdueAfter = liveness.SilenceLimit / 2

// A monitoredLeader records each response of a partition leader as a contact with its broker, and tells the replica manager
// when a response is overdue.
type monitoredLeader struct {
	replica.Leader
	b       *Broker
	id      int32
	overdue *time.Timer
}

// monitorLeader wraps leader in a monitoredLeader if silent brokers are fenced early, and otherwise returns it unchanged.
func (b *Broker) monitorLeader(c *config.Broker, id int32, leader replica.Leader) replica.Leader {
	if !b.detectsSilence(c) {
		return leader
	}
	overdue := time.AfterFunc(time.Hour, func() { b.replicas.Suspect(id) })
	overdue.Stop()
	return monitoredLeader{leader, b, id, overdue}
}

// Fetch implements replica.Leader.
func (l monitoredLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	l.overdue.Reset(q.MaxWait + overdueAfter)
	resp, err := l.Leader.Fetch(ctx, q)
	late := !l.overdue.Stop()
	if err != nil {
		return nil, err
	}
	if l.b.contacts.Heard(l.id); late {
		l.b.replicas.Reached(l.id)
	}
	return resp, nil
}
