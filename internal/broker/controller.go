package broker

import (
	"context"
	"math"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/firstusers"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// startQuorum starts the quorum that checkOwnership has read, as the only voter, one of several voters or an observer.
// It then starts the controller.
func (b *Broker) startQuorum(_ context.Context, c *config.Broker) error {
	q := b.quorum
	q.IdentifyDirectory(b.logs.MetadataDirectoryID())
	if err := q.Start(); err != nil {
		return err
	}
	b.recovery.SetQuorum(q)
	if q.Mode() != mode.Observer { // an observer can still be rejected, so its files are converted when the logs are loaded
		if err := b.logs.CompleteMeta(); err != nil {
			return err
		}
	}
	b.settings.Load(q.Image())
	q.Subscribe(b.settings.WarnOfNoEffect)
	q.Subscribe(b.countMetadata())
	b.channels.FollowUsers(q)
	b.followACLsAndQuotas(c)
	rules := b.settings.Rules()
	rules.HasRoomForPartitions = b.metadataSpace(c).HasRoomForPartitions
	rules.OwnHeap = func() (int32, int64) { return b.NodeID(), b.pools.State.Heap() }
	if b.mode.Clustered() {
		b.clocks = clocks.NewWatch(b.NodeID(), b.env.Now, q.Image)
	}
	control := controller.New(controller.Options{
		Quorum: q, Now: b.env.Now, Random: b.env.Random("decisions"), Leads: q.Leads, SessionTimeout: b.timings.Session,
		BalanceInterval: balanceInterval(c), UncleanInterval: c.Milliseconds("unclean.leader.election.interval.ms"),
		Rules: rules, Logger: b.logger, Liveness: b.watchBrokers(c), Voters: q, DeletesTopics: c.Bool("delete.topic.enable"),
		ConfirmLeadership: q.ConfirmLeadership, Clocks: b.clocks, Holds: b.isHeld, Memory: b.pools.State.Account(statebudget.Metadata),
	})
	b.failovers = control.FailoverTimes()
	b.started.OnStop("controller", func(context.Context) error {
		control.Close()
		return nil
	})
	b.controller = control
	b.startRepairer(c, control)
	if b.mode.Clustered() {
		b.controller = b.joinQuorum(c, control)
	}
	b.started.Background("history of changes", func(ctx context.Context) { b.changes.Run(ctx, b.controller.RecordChanges) })
	b.topicCreator = rpc.NewTopicCreator(b.controller, rpc.ControllerWait(b.mode.Clustered()), b.logger)
	b.firstUsers.Offer(firstusers.Options{
		Mode: b.mode, Quorum: q, Controller: control, Member: b.member, Logger: b.logger,
		SuperUsers: c.SuperUsers(), OnlyLogins: b.channels.OnlySCRAM(c),
	}, &b.started)
	return nil
}

// balanceInterval returns how often preferred leaders are elected, or 0 if that is disabled.
func balanceInterval(c *config.Broker) time.Duration {
	if !c.Bool("auto.leader.rebalance.enable") {
		return 0
	}
	seconds := min(c.Long("leader.imbalance.check.interval.seconds"), math.MaxInt64/int64(time.Second))
	return time.Duration(seconds) * time.Second
}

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
