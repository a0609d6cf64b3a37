package broker

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) bind(ctx context.Context, c *config.Broker) error {
	var err error
	if b.listeners, err = listen(ctx, b.env.Network, c, false); err != nil {
		return err
	}
	b.onStop("listeners", func(context.Context) error {
		closeAll(b.listeners) // already closed if the server was started
		return nil
	})
	return b.bindWeb(ctx, c)
}

func (b *Broker) openLogDirs(ctx context.Context, c *config.Broker) error {
	lc := logdir.BrokerConfig(c)
	lc.FS, lc.Caches, lc.Random, lc.Logger = b.fs, b.caches, b.env.Random("log directories"), b.logger
	lc.Space, lc.OnSpace = b.space, b.history.ObserveSpace
	lc.Now, lc.OnDirFailure = b.env.Now, b.dirFailed
	lc.ReplaceLog = func(p topic.Partition, open func() (*commitlog.Log, error)) error {
		return b.replicas.ReplaceLog(p, open)
	}
	lc.OnMoved = func(p topic.Partition, topicID, dirID uuid.UUID) { b.directories.assigned(p, topicID, dirID) }
	b.makeCleaner(c)
	lc.Cleaner, lc.RetentionSuspended = b.cleaner, b.metadataOutdated
	if order := b.recovery.order; order != nil {
		lc.ClusterID = order.ClusterID
	}
	lc.NewClusterID = func() (string, error) { return b.clusterID(ctx, c) }
	lc.Check = func(found logdir.Inspection) error {
		if err := b.presetID.check(&found); err != nil {
			return err
		}
		if err := b.checkOwnership(c, found); err != nil {
			return err
		}
		return b.awaitKafkaStopped(ctx)
	}
	lc.Registered = b.registeredDirs
	var err error
	if b.logs, err = logdir.Open(lc); err != nil {
		if b.quorum != nil {
			err = errors.Join(err, b.quorum.Close())
		}
		return err
	}
	b.settings = newSettings(c.WithNodeID(b.logs.NodeID()), b.logs.NodeID(), &b.channels, b.logger)
	b.settings.ignoresCase = b.logs.IgnoresCase()
	b.started = append(b.started, component{name: "log directories", stop: b.logs.Close, logs: true})
	b.onStop("metadata changes", b.applier.wait)
	b.onStop("metadata log", func(ctx context.Context) error { return b.quorum.Shutdown(ctx) }) // a takeover replaces b.quorum
	return nil
}

// startQuorum starts the quorum that checkOwnership has read, as the only voter, one of several voters or an observer.
// It then starts the controller.
func (b *Broker) startQuorum(_ context.Context, c *config.Broker) error {
	q := b.quorum
	q.IdentifyDirectory(b.logs.MetadataDirectoryID())
	if err := q.Start(); err != nil {
		return err
	}
	b.recovery.quorum.Store(q)
	if q.Mode() != mode.Observer { // an observer can still be rejected, so its files are converted when the logs are loaded
		if err := b.logs.CompleteMeta(); err != nil {
			return err
		}
	}
	b.settings.load(q.Image())
	q.Subscribe(b.settings.warnOfNoEffect)
	b.channels.users.quorum.Store(q)
	b.followACLsAndQuotas(c)
	rules := b.settings.rules()
	rules.HasRoomForPartitions = b.metadataSpace(c).HasRoomForPartitions
	control := controller.New(controller.Options{
		Quorum: q, Now: b.env.Now, Random: b.env.Random("decisions"), Leads: q.Leads, SessionTimeout: b.timings.Session,
		BalanceInterval: balanceInterval(c), UncleanInterval: c.Milliseconds("unclean.leader.election.interval.ms"),
		Rules: rules, Logger: b.logger, Liveness: b.watchBrokers(c), Voters: q,
	})
	b.failovers = control.FailoverTimes()
	b.onStop("controller", func(context.Context) error {
		control.Close()
		return nil
	})
	b.controller = control
	b.startRepairer(c, control)
	if b.mode.Clustered() {
		b.controller = b.joinQuorum(c, control)
	}
	b.offerFirstUsers(control)
	return nil
}

// metadataDir is the log directory that holds __cluster_metadata-0.
func metadataDir(c *config.Broker) string {
	if dir := c.String("metadata.log.dir"); dir != "" {
		return dir
	}
	return c.LogDirs()[0]
}

// balanceInterval returns how often preferred leaders are elected, or 0 if that is disabled.
func balanceInterval(c *config.Broker) time.Duration {
	if !c.Bool("auto.leader.rebalance.enable") {
		return 0
	}
	seconds := min(c.Long("leader.imbalance.check.interval.seconds"), math.MaxInt64/int64(time.Second))
	return time.Duration(seconds) * time.Second
}

func (b *Broker) makeReplicas(_ context.Context, c *config.Broker) error {
	b.replicas = replica.NewManager(replica.Options{
		NodeID: b.logs.NodeID(), Logs: b.logs, Logger: b.logger, OnChange: b.partitionChanged,
		LogConfig:    func(name string) commitlog.Config { return b.settings.logConfig(b.replicas.Image(), name) },
		LagTimeMaxMs: c.Long("replica.lag.time.max.ms"),
		Follow:       b.followOptions(c),
		RackAware:    rackAware(c),
		RemoteReader: b.makeRemoteReader(c),
		FastFailover: b.timings.Fast,

		LeadersAwaitTier: b.tier != nil,
		AlterPartition:   b.alterPartition(),
	})
	b.makePeers(c)
	b.makeShareStates(c)
	b.makeDeadLetters(c)
	b.groups = group.New(b.groupOptions())
	b.onStop("group coordinator", func(context.Context) error {
		b.groups.Close()
		return nil
	})
	b.makeTransactions(c)
	b.makeShares(c)
	b.coordinators = map[string]shardLeader{
		topic.ConsumerOffsets: b.groups, topic.TransactionState: b.transactions, topic.ShareGroupState: b.shareCoordinator,
	}
	return nil
}

func (b *Broker) loadLogs(ctx context.Context, _ *config.Broker) error {
	b.setState(web.Recovery)
	img := b.quorum.Image()
	b.reconfigureLogs()                                                         // dynamic configs survive a restart
	defer func() { b.ownership = ownership.Result{Image: b.ownership.Image} }() // frees its per-partition results
	b.findLostTiering(img)
	return b.logs.Load(ctx, logdir.LoadOptions{
		LogConfig: func(name string) commitlog.Config { return b.settings.logConfig(img, name) },
		Decide:    b.decidePartition,
		Belongs:   func(p topic.Partition) bool { return belongs(img, b.logs.NodeID(), p) },
		InSyncElsewhere: func(p topic.Partition) bool {
			mp := img.Partition(p)
			return mp != nil && slices.ContainsFunc(slices.Concat(mp.ISR, mp.ELR), func(id int32) bool { return id != b.logs.NodeID() })
		},
		TopicID: func(name string) uuid.UUID {
			if t := img.Topic(name); t != nil {
				return t.ID
			}
			return uuid.Zero
		},
	})
}

func (b *Broker) serve(_ context.Context, c *config.Broker) error {
	b.api = b.newAPI()
	server := b.gate.server
	b.onStop("connections", server.Shutdown)
	b.server.Store(server)
	b.startLimiter(server)
	b.collect()
	b.startHistory()
	b.startRoleLog()
	b.startDiskReports()
	b.startLogReports()
	b.setState(web.Running) // before the first client can be served
	b.gate.open(b.api)
	b.watchIsolation(server)
	b.enableControlledShutdown(c)
	return nil
}

// socketBuffer returns the configured size of a socket buffer, or 0 if the key is not set. Kafka's default of 100 KiB
// is not used, because it would disable the kernel's automatic sizing, which performs better.
func socketBuffer(c *config.Broker, key string) int {
	if !c.IsSet(key) {
		return 0
	}
	return max(c.Int(key), 0)
}

func (b *Broker) newAPI() *api.Server {
	d := api.Deps{
		NodeID: b.logs.NodeID(), ClusterID: b.logs.ClusterID(), Now: b.env.Now, Authorizer: b.authorizer,
		Config: b.settings.now, Metadata: b.image, Random: b.env.Random("client instances"), Logger: b.logger,
		Controller: b.controller, Quorum: b.quorum, Logs: b.logs, Replicas: b.replicas, Groups: b.groups, Transactions: b.transactions,
		Peers: b.peers, Markers: b.markers, ProducerIDs: b.producerIDs, Repair: b.repairer, Contacts: &b.contacts,
		ShareCoordinator: b.shareCoordinator, Shares: b.shares, Inspector: b.newInspector(), Explainer: b.newExplainer(), RebuildTier: b.rebuildTier,
		Quotas: b.quotas, LookupNetIP: b.env.Network.LookupNetIP, RequestMemoryMax: b.memory().oneRequest,
		EndOffsets:   b.newEndOffsets(b.settings.now(), "share"),
		NodeProblems: b.recovery.agent.NodeProblems,
		StorageProblems: func() []string {
			return slices.Concat(b.storageProblems(), b.replicaProblems(), b.slowDiskProblems(), b.rewindProblems(), b.tierProblems(), b.setAsideProblems(), b.unrepairedProblems(), b.quorum.SplitProblems())
		},
		ConversionMemory: conversionShare.of(b.env.Memory()),

		Health:   b.describeHealth,
		History:  b.history.Report,
		Isolated: b.isolation.Isolated,
		Stalled:  func() bool { return b.disks.current.Load().stalled },
		Sessions: replica.NewSessions(replica.SessionOptions{
			Slots: b.settings.now().Int("max.incremental.fetch.session.cache.slots"), Random: b.env.Random("fetch sessions"),
			BytesMax: b.memory().sessions,
		}),
	}
	if b.mode.Clustered() {
		d.Mode, d.Active, d.Rules = b.mode, rpc.Forwarder{ActiveController: b.member.active}, b.settings.rules()
	}
	return api.New(d)
}

// runAsController is the last startup step of a dedicated controller, which has no partitions and no clients.
func (b *Broker) runAsController(context.Context, *config.Broker) error {
	b.announce(b.settings.now(), b.controllerProblems)
	b.listeners = b.member.sockets
	b.startLimiter(b.member.server)
	caughtUp := false
	b.quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if slices.ContainsFunc(d.Configs, b.settings.concerns) {
			b.settings.load(img)
			b.limiter.Load().set(b.limitsConfig())
		}
		if !caughtUp && img.Feature(metadata.MetadataVersion) > 0 && b.member.registrar.isRegistered(img, b.member.node) {
			caughtUp = true
			if err := b.channels.settle(); err != nil {
				b.fail(err)
			}
		}
	})
	b.watchQuorum()
	b.web.Collect(web.Requests(b.member.serving.Load()))
	b.collectQuorum()
	b.setState(web.Running)
	return nil
}
