package broker

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/coordinators"
	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/registrynode"
	"github.com/gregor-kafka/gregor/internal/broker/reports"
	"github.com/gregor-kafka/gregor/internal/broker/rolelog"
	"github.com/gregor-kafka/gregor/internal/broker/rollback"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) setUpSecurity(ctx context.Context, c *config.Broker) error {
	if err := b.channels.MakeAuthorizer(c, b.hasACLs); err != nil {
		return err
	}
	return b.channels.SetUp(ctx, c)
}

// divideResources divides the memory and the file descriptors, and opens the file system within those limits.
func (b *Broker) divideResources(_ context.Context, c *config.Broker) (err error) {
	if b.pools, err = budget.New(c, b.env, b.logger); err != nil {
		return err
	}
	b.fs = b.env.FileSystem(b.pools.Caches.Files.CloseUnused)
	if b.process.SkipSyncs {
		b.fs = hostenv.WithoutSyncs(b.fs)
	}
	return nil
}

// checkDirs runs the checks that must precede the creation of any log directory.
func (b *Broker) checkDirs(_ context.Context, c *config.Broker) (err error) {
	b.dirs = &dircheck.Checker{FS: b.fs, Logger: b.logger}
	if file := b.process.ClusterFile; file != nil {
		if b.dirs.Former, err = file.Check(allDirs(c)...); err != nil {
			return err
		}
	}
	if err := b.dirs.RejectNested(c); err != nil {
		return err
	}
	return b.dirs.AdoptRestored(c)
}

func (b *Broker) bind(ctx context.Context, c *config.Broker) error {
	var err error
	if b.listeners, err = hostenv.Listen(ctx, b.names, c, false); err != nil {
		return err
	}
	for _, l := range b.listeners {
		hostenv.WarnOfSharedPort(b.logger, l.Socket)
	}
	b.started.OnStop("listeners", func(context.Context) error {
		hostenv.CloseAll(b.listeners) // already closed if the server was started
		return nil
	})
	if b.registry, err = registrynode.Bind(ctx, c, b.process.Registry, b.names, b.logger, &b.started); err != nil {
		return err
	}
	return b.bindWeb(ctx, c)
}

func (b *Broker) openLogDirs(ctx context.Context, c *config.Broker) error {
	lc := logdir.BrokerConfig(c)
	lc.FS, lc.Caches, lc.Random, lc.Logger = b.fs, b.pools.Caches, b.env.Random("log directories"), b.logger
	lc.Space, lc.OnSpace = b.space, b.sampler.ObserveSpace
	lc.Now, lc.OnDirFailure = b.env.Now, b.dirFailed
	lc.State = b.pools.State
	lc.JournalMemory = b.pools.Journals()
	lc.Producers = producer.NewPool(b.pools.State.Account(statebudget.Producers), b.logger)
	lc.ReplaceLog = func(p topic.Partition, open func() (*commitlog.Log, error)) error {
		return b.replicas.ReplaceLog(p, open)
	}
	lc.OnMoved = func(p topic.Partition, topicID, dirID uuid.UUID) { b.directories.Assigned(p, topicID, dirID) }
	b.makeCleaner(c)
	lc.Cleaner, lc.Holds = b.cleaner, b.isHeld
	if b.isReadOnly() {
		lc.RetentionInterval, lc.ScrubInterval = 0, 0
	}
	if b.isReadOnly() || b.process.SkipSyncs { // nothing that it writes is kept
		lc.FlushInterval = 0
		lc.JournalMemory = 0
		lc.NoMargins = true
	}
	if order := b.recovery.Order(); order != nil {
		lc.ClusterID = order.ClusterID
	}
	lc.NewClusterID = func() (string, error) {
		noNewCluster := b.dirs.Former.NoData(c.MetadataLogDir())
		if !b.mode.Clustered() {
			return b.newClusterID(), noNewCluster
		}
		return b.member.FindClusterID(ctx, c, noNewCluster)
	}
	lc.Check = func(found logdir.Inspection) error {
		if err := b.presetID.check(&found); err != nil {
			return err
		}
		if err := b.checkOwnership(c, found); err != nil || !b.mode.Clustered() {
			return err
		}
		return b.member.AwaitKafkaStopped(ctx, b.quorum)
	}
	lc.Registered = b.registeredDirs
	var err error
	if b.logs, err = logdir.Open(lc); err != nil {
		if b.quorum != nil {
			err = errors.Join(err, b.quorum.Close())
		}
		return err
	}
	b.settings = settings.New(c, b.logs, b.channels, b.logger)
	b.started.OnStopLogs("log directories", b.logs.Close)
	b.started.OnStop("metadata changes", b.applier.Wait)
	b.started.OnStop("metadata log", func(ctx context.Context) error { return b.quorum.Shutdown(ctx) }) // a takeover replaces b.quorum
	return nil
}

// storeCluster updates the cluster file of a service. A node whose file cannot be written still starts, because its
// log directories have passed their checks.
func (b *Broker) storeCluster(_ context.Context, c *config.Broker) error {
	if b.process.ClusterFile == nil {
		return nil
	}
	if err := b.process.ClusterFile.Store(b.logs.ClusterID(), allDirs(c)...); err != nil {
		b.logger.Error("cannot write the cluster file, so a later startup may not notice a disk that is not mounted; "+
			"let this user write to the file's directory, and restart the node", "err", err)
	}
	return nil
}

func (b *Broker) keepLastKnown(context.Context, *config.Broker) error {
	b.known.Keep(b.fs, b.logger, &b.started)
	return nil
}

func allDirs(c *config.Broker) []string { return append([]string{c.MetadataLogDir()}, c.LogDirs()...) }

// makeTier creates the components of tiered storage, if it is configured.
func (b *Broker) makeTier(_ context.Context, c *config.Broker) error {
	if b.tier == nil {
		b.web.HandleTier(nil)
		return nil
	}
	return b.tier.Make(c, tiering.Options{
		Env: b.env, FS: b.fs, Settings: b.settings, Logs: b.logs, Quorum: b.quorum, Image: b.image, Standing: b.standing, Holds: b.isHeld,
		Peers: b.links.NewPeers("remote-log-metadata", "connections for remote log metadata"), TopicCreator: b.topicCreator, CatchUp: b.confirmMetadata,
		Pools: b.pools, Web: b.web, SeriesLimits: b.seriesLimits, MetadataCurrent: b.metadataCurrent, Logger: b.logger, Started: &b.started,
	})
}

func (b *Broker) makeReplicas(_ context.Context, c *config.Broker) error {
	b.replicas = replica.NewManager(replica.Options{
		NodeID: b.logs.NodeID(), Logs: b.logs, Logger: b.logger, OnChange: b.partitionChanged, KeepDeleted: b.deleted.KeepDeleted,
		LogConfig:    func(name string) commitlog.Config { return b.settings.LogConfig(b.replicas.Image(), name) },
		LagTimeMaxMs: c.Long("replica.lag.time.max.ms"),
		Follow:       b.followOptions(c),
		RackAware:    rackAware(c),
		RemoteReader: b.tier.MakeReader(c),
		FastFailover: b.timings.Fast,
		Holds:        b.isHeld,
		UncleanElections: func(name string) bool {
			return b.settings.Now().Topic(b.replicas.Image().TopicConfigs(name)).Bool("unclean.leader.election.enable")
		},
		RemovedTopics: b.quorum.RemovedTopics,
		OnUsedDisk: func(p topic.Partition) bool {
			dir, _ := b.logs.DirectoryID(p)
			return b.dirs.WasUsed(dir) && !b.isReadOnly() // a read-only broker assigns no offsets
		},
		OnLateLog: func(p *replica.Partition) {
			b.directories.CompareReplica(p.ID(), p.TopicID(), b.replicas.Image().Partition(p.ID()), b.logs)
		},

		LeadersAwaitTier:    b.tier != nil && !b.isReadOnly(),
		ConfirmTransactions: !b.isReadOnly(),
		AlterPartition:      b.alterPartition(),
	})
	b.peers = b.links.NewPeers("transactions", "connections to coordinators")
	b.coordinators = coordinators.New(c, coordinators.Options{
		NodeID: b.logs.NodeID(), Mode: b.mode, Env: b.env, Settings: b.settings, Quorum: b.quorum, Image: b.image,
		Replicas: b.replicas, Deleted: b.deleted, Peers: b.peers, TopicCreator: b.topicCreator, Pools: b.pools, Logger: b.logger, Started: &b.started,
		ProducerIDs: rollback.UnusedProducerIDs{Tracker: &b.rollback, Controller: b.controller, Replicas: b.replicas, Now: b.env.Now},
		ReadOnly:    b.isReadOnly(), Holds: b.isHeld, AppendValidated: b.registry.AppendValidated,
		Leaders: b.links.NewEndOffsets("group"),
	})
	b.tier.Attach(b.replicas, b.coordinators)
	return nil
}

// makeRegistry creates the schema registry, if the program includes one. It starts when the cluster needs it.
func (b *Broker) makeRegistry(_ context.Context, c *config.Broker) error {
	b.registry.Make(c, registrynode.Options{
		NodeID: b.logs.NodeID(), ClusterID: b.logs.ClusterID(), Quorum: b.quorum, Settings: b.settings, Replicas: b.replicas, Peers: b.peers,
		Groups: b.coordinators.Groups, TopicCreator: b.topicCreator, Controller: b.controller, Channels: b.channels, Web: b.web,
		Current: b.metadataCurrent, Connections: b.pools.Descriptors.Registry, Now: b.env.Now, ReadOnly: b.isReadOnly(),
		TierMayHaveRival: func() bool { return b.tier.MayHaveRival() },
		Holds:            b.isHeld,
		RecordChanges:    b.changes.Record,
		Memory:           b.pools.Registry(c),
	})
	b.tier.BackUpSchemas(b.registry.Snapshot)
	return nil
}

func (b *Broker) loadLogs(ctx context.Context, _ *config.Broker) error {
	b.setState(web.Recovery)
	img := b.quorum.Image()
	b.reconfigureLogs()                                                             // dynamic configs survive a restart
	defer func() { b.dirs.Result = ownership.Result{Image: b.dirs.Result.Image} }() // frees its per-partition results
	if b.tier != nil {
		b.settings.FindRemoteRecords(b.fs, img)
		b.settings.KeepTiered(rollback.Find(b.rollbackOptions(), img))
	}
	return b.logs.Load(ctx, b.withDeleted(img, logdir.LoadOptions{
		LogConfig: func(name string) commitlog.Config { return b.settings.LogConfig(img, name) },
		Decide:    b.dirs.Decide,
		Belongs:   func(p topic.Partition) bool { return dircheck.Belongs(img, b.logs.NodeID(), p) },
		InSyncElsewhere: func(p topic.Partition) bool {
			mp := img.Partition(p)
			return mp != nil && slices.ContainsFunc(slices.Concat(mp.ISR, mp.ELR), func(id int32) bool { return id != b.logs.NodeID() })
		},
		Replicated: func(p topic.Partition) bool {
			mp := img.Partition(p)
			return mp != nil && len(mp.Replicas) > 1
		},
		LeaderEpoch: func(p topic.Partition) int32 {
			if mp := img.Partition(p); mp != nil {
				return mp.LeaderEpoch
			}
			return -1
		},
		TopicID: func(name string) uuid.UUID {
			if t := img.Topic(name); t != nil {
				return t.ID
			}
			return uuid.Zero
		},
	}))
}

func (b *Broker) rollbackOptions() rollback.Options {
	return rollback.Options{
		Former: b.deleted.Former,
		FS:     b.fs, Logs: b.logs, Replicas: b.replicas, Quorum: b.quorum, Settings: b.settings, Controller: b.controller,
		Logger: b.logger, Started: &b.started,
	}
}

func (b *Broker) checkRollback(ctx context.Context, c *config.Broker) error {
	b.loadFormer(c, b.rollback.Start(b.rollbackOptions()))
	// A recovery ends the hold on remote segments and deleted topics, which the lost metadata may have needed.
	needsOperator := c.Tier() != nil || b.deleted.KeepsAnything(b.quorum.Image())
	if !needsOperator && !b.isReadOnly() {
		if err := b.recovery.RecoverSingleNode(ctx); err != nil {
			return err
		}
	}
	b.rollback.LogProblems()
	return nil
}

func (b *Broker) serve(_ context.Context, c *config.Broker) error {
	b.api = b.newAPI()
	server := b.gate.Server
	b.started.OnStop("connections", server.Shutdown)
	b.server.Store(server)
	b.startLimiter(server)
	b.collect()
	b.startSampler()
	rolelog.Start(b.quorum, b.NodeID(), b.logger, &b.started)
	b.startReports()
	b.setState(web.Running) // before the first client can be served
	b.gate.Open(b.api)
	b.reportServing(c)
	b.watchIsolation(server)
	b.enableControlledShutdown(c, server)
	return nil
}

func (b *Broker) serveRegistry(_ context.Context, c *config.Broker) error {
	b.registry.Serve(b.entrance(c), func(h http.Handler) http.Handler {
		if b.process.GuardRegistry == nil {
			return h
		}
		return b.process.GuardRegistry(b.consoleNode(c), h)
	})
	return nil
}

// runAsController is the last startup step of a dedicated controller, which has no partitions and no clients.
func (b *Broker) runAsController(_ context.Context, c *config.Broker) error {
	b.listeners = b.member.Sockets
	b.startLimiter(b.member.Server)
	caughtUp := false
	b.quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if b.settings.ChangedBy(d) {
			b.settings.Load(img)
			b.limiter.Load().Set(b.limitsConfig())
		}
		if !caughtUp && img.Feature(metadata.MetadataVersion) > 0 && b.member.IsRegistered(img) {
			caughtUp = true
			if err := b.channels.Settle(); err != nil {
				b.fail(err)
			}
		}
	})
	b.watchProtection(c, b.member.IsRegistered)
	b.watchQuorum()
	b.web.Collect(web.Requests(b.member.API()))
	b.web.Collect(web.Memory(b.pools.Heap, b.pools.State, func() []web.MemoryPool { return nil }, b.unpooledMemory))
	b.collectQuorum()
	b.setState(web.Running)
	b.announce(b.settings.Now(), b.controllerProblems)
	return nil
}

func (b *Broker) startReports() {
	o := reports.Options{
		Logs: b.logs, Replicas: b.replicas, Disks: b.disks, Settings: b.settings, Quorum: b.quorum, Image: b.image,
		Lifecycle: b.lifecycle, Controller: b.controller, Repairer: b.repairer, Logger: b.logger,
	}
	if b.mode.Clustered() {
		o.Active = b.member.Active
		reports.Start(o, &b.started)
	}
	if !b.isReadOnly() {
		reports.StartOffsets(o, &b.started)
	}
}
