package broker

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// watchBrokers starts the failure detection of this node's controller. It returns nil without fast failover.
func (b *Broker) watchBrokers(c *config.Broker) *liveness.Monitor {
	if !b.mode.Clustered() || !b.mode.Controller() {
		return nil
	}
	b.started.Background("reachability watch", b.quorum.WatchReachability)
	if !b.timings.Fast {
		return nil
	}
	m := liveness.New(liveness.Options{
		NodeID: b.logs.NodeID(), Quorum: b.quorum, Listener: c.InterBrokerListener(), Silence: b.timings.DetectsSilence, FalseAlarm: b.env.FalseAlarm,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return b.env.Network.Dial(ctx, "tcp", address)
		},
	})
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if len(d.Brokers) > 0 {
			m.BrokersChanged()
		}
	})
	b.started.Background("failure detector", m.Run)
	return m
}

// ping sends a request to another broker's inter-broker listener on a new connection, and waits for the response.
func (b *Broker) ping(ctx context.Context, c *config.Broker, id int32) error {
	address, err := addressOf(b.quorum.Image(), id, c.InterBrokerListener())
	if err != nil {
		return err
	}
	client := peer.New(peer.Options{
		Dial:     func(ctx context.Context) (net.Conn, error) { return b.channels.ToBrokers.Dial(ctx, address, address) },
		ClientID: "gregor-liveness", Timeout: liveness.SilenceLimit,
	})
	defer client.Close()
	_, err = client.Request(ctx, kmsg.NewPtrApiVersionsRequest(), 0)
	return err
}

// A monitoredLeader records each response of a partition leader as a contact with its broker, and tells the replica manager
// when a response is overdue.
type monitoredLeader struct {
	replica.Leader
	b       *Broker
	id      int32
	overdue *time.Timer
}

// monitorLeader wraps leader in a monitoredLeader. Contacts are also recorded without fast failover, because they tell
// the controller that a broker without heartbeats is running.
func (b *Broker) monitorLeader(id int32, leader replica.Leader) replica.Leader {
	overdue := time.AfterFunc(time.Hour, func() {
		if b.timings.DetectsSilence {
			b.replicas.Suspect(id)
		}
	})
	overdue.Stop()
	return monitoredLeader{leader, b, id, overdue}
}

// Fetch implements replica.Leader.
func (l monitoredLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	l.overdue.Reset(q.MaxWait + l.b.timings.FetchOverdue)
	resp, err := l.Leader.Fetch(ctx, q)
	late := !l.overdue.Stop()
	if err != nil {
		if ctx.Err() == nil {
			l.b.contacts.Lose(l.id)
		}
		return nil, err
	}
	l.b.contacts.Heard(l.id)
	if late {
		l.b.replicas.Reached(l.id)
	}
	return resp, nil
}

// startRepairer starts self-repair on a controller of a multi-node cluster.
func (b *Broker) startRepairer(c *config.Broker, own *controller.Controller) {
	if !b.mode.Clustered() && c.Bool(selfrepair.EnableKey) {
		b.logger.Warn("config has no effect", "key", selfrepair.EnableKey, "reason", settings.RepairNeedsCluster)
	}
	if b.mode.Controller() {
		b.repairer = controller.NewRepairer(own, b.settings.RepairSettings)
		settings.OnClusterConfigs(b.quorum, b.repairer.Wake)
		b.started.Background("self-repair", b.repairer.Run)
	}
}
