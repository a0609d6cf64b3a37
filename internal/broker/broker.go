package broker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/broker/applier"
	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/clientgate"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/connlimit"
	"github.com/gregor-kafka/gregor/internal/broker/coordinators"
	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/broker/firstusers"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/lastknown"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/links"
	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/broker/quorumrecovery"
	"github.com/gregor-kafka/gregor/internal/broker/registrynode"
	"github.com/gregor-kafka/gregor/internal/broker/rollback"
	"github.com/gregor-kafka/gregor/internal/broker/sampler"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/loglevel"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/undelete"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrRestart matches the error of a node that has shut down in order to be started again.
var ErrRestart = quorumrecovery.ErrRestart

// Options configure a broker.
type Options struct {
	Config *config.Broker
	Logger *slog.Logger
	Env    Env

	AddSCRAM []string // SCRAM users for a cluster that has none, in the syntax of kafka-storage format --add-scram

	ClusterID ClusterID
	Process   Process
}

// An Env is what a broker uses of the machine that it runs on.
type Env = hostenv.Env

// A Broker is one running node: a broker, a controller, or both. It starts its components, connects them and stops them.
//
// The startup sets each field that is not atomic in one of its steps. Other goroutines may read a field only if they
// were started after that step, or if state shows that the step is complete.
type Broker struct {
	// mode is the configured part of this node in the quorum. Quorum.Mode also tells whether a controller is the only voter.
	// Invariant: from becomeMember on, member is nil exactly if mode is Standalone.
	mode     mode.Mode
	presetID ClusterID
	process  Process
	timings  lifecycle.Timings
	logger   *slog.Logger
	env      Env // with all defaults filled in
	known    *lastknown.File
	names    *hostenv.Names // the network for this node's listeners and for other nodes
	settings *settings.Settings
	pools    *budget.Pools

	// The life of the node.
	// Invariant: state only advances, in the order Starting, Recovery, Running, ShuttingDown. It may skip states.
	began         time.Time
	state         atomic.Int32 // a web.State
	started       component.Stack
	cancelStartup context.CancelFunc // cancels a startup that is still in progress
	done          chan struct{}      // closed when the broker has failed or was closed
	failOnce      sync.Once
	failure       error // Invariant: set at most once, before done is closed

	// Storage.
	fs      vfs.FS
	space   *diskspace.Ledger
	disks   *disks.Watch
	dirs    *dircheck.Checker
	logs    *logdir.Manager
	cleaner *cleaner.Manager
	tier    *tiering.Tier // nil without tiered storage

	// The metadata and the controller.
	quorum       *quorum.Quorum                // a takeover replaces it before admit
	admitting    atomic.Pointer[quorum.Quorum] // Invariant: nil before admit, and equal to quorum afterwards
	frozen       atomic.Pointer[error]         // why metadata changes can no longer be applied; never reset
	applier      applier.Applier
	configuring  sync.Mutex                     // held while the dynamic configs and the heap limit are read and applied to the cleaner and the tier
	skipped      atomic.Pointer[metadata.Image] // the newest image while applyUnlessReplaced skips changes, otherwise nil
	rollback     rollback.Tracker
	stored       problems.StoredState
	recovery     quorumrecovery.Node
	controller   metadataController
	failovers    *controller.FailoverTimes
	repairer     *controller.Repairer // nil unless the node is a controller of a multi-node cluster
	topicCreator *rpc.TopicCreator
	changes      *rpc.ChangeRecorder
	firstUsers   *firstusers.Users

	// The other nodes.
	member          *member.Member
	lifecycle       *lifecycle.Manager        // nil on a standalone node or a dedicated controller
	registeredAlone bool                      // controller.Registration.Standalone
	controllerSeen  atomic.Pointer[time.Time] // see watchQuorum
	isolation       lifecycle.IsolationWatcher
	contacts        liveness.Contacts
	clocks          *clocks.Watch // nil on a standalone node
	directories     *disks.DirectoryReports
	links           *links.Links
	peers           *rpc.Peers
	silentNodes     *silentnode.Watch // nil if clients get no prompts

	// Partitions and clients.
	replicas     *replica.Manager
	mirrors      *mirror.Manager  // nil on a dedicated controller
	deleted      *undelete.Keeper // nil on a dedicated controller
	coordinators *coordinators.Set
	channels     *channels.Set
	listeners    []hostenv.Listener
	gate         clientgate.Gate
	api          *api.Server                 // nil until clients are served
	server       atomic.Pointer[wire.Server] // Invariant: nil until api is set, and then gate.server
	limiter      atomic.Pointer[connlimit.Limiter]
	quotas       *quota.Manager
	registry     *registrynode.Node // nil if the program includes no registry, and on a dedicated controller

	// Monitoring.
	http    net.Listener // nil if gregor.http.listener is not set
	web     *web.Server
	sampler sampler.Sampler

	diagnostics *web.Diagnostics
	probed      atomic.Pointer[member.Member] // member, for the health checks, which begin before it is set
}

// Start starts all components and returns when the node is serving. On error nothing is left running. It starts over
// if a recovery requires that.
func Start(ctx context.Context, o Options) (*Broker, error) {
	for {
		b, err := startOnce(ctx, o)
		if !errors.Is(err, ErrRestart) || ctx.Err() != nil {
			return b, err
		}
	}
}

func startOnce(ctx context.Context, o Options) (*Broker, error) {
	began := time.Now()
	b := &Broker{began: began, logger: loglevel.Wrap(o.Logger), env: o.Env.Complete(), presetID: o.ClusterID, process: o.Process, done: make(chan struct{})}
	var err error
	if b.firstUsers, err = firstusers.Parse(o.AddSCRAM, o.Config); err != nil {
		return nil, err
	}
	b.changes = rpc.NewChangeRecorder(b.env.Now, b.logger, !b.isReadOnly())
	b.known = lastknown.Read(b.env.FileSystem(func() {}), o.Config.MetadataLogDir())
	b.names = hostenv.NewNames(b.env.Network, b.known, b.logger)
	b.started.OnStop("DNS lookups", b.names.Close)
	b.channels = channels.New(b.env, b.logger, &b.started)
	b.channels.RecordChanges = b.changes.Record
	b.channels.NodeNetwork = b.names
	b.channels.LastKnown = b.known
	b.setState(web.Starting)
	o.Config = withNodeID(o.Config, b.env)
	if b.isReadOnly() {
		b.tier, err = tiering.ConnectReadOnly(o.Config, b.env, &b.started)
	} else {
		b.tier, o.Config, err = tiering.Connect(ctx, o.Config, b.env, b.known, b.logger, &b.started)
	}
	if err != nil {
		return nil, err
	}
	b.mode, b.timings = o.Config.Mode(), lifecycle.TimingsOf(o.Config)
	ctx, b.cancelStartup = context.WithCancel(ctx)
	defer b.cancelStartup()
	steps := []func(context.Context, *config.Broker) error{
		b.setUpSecurity, b.divideResources, b.observeDisks, b.countDiskSpace, b.checkDirs, b.bind, b.serveWeb, b.serveSocketEarly,
		b.prepareRecovery, b.makeClientGate, b.becomeMember,
		b.openLogDirs, b.storeCluster, b.keepLastKnown, b.serveSocket, b.completeRecovery, b.watchDisks, b.admit, b.startQuorum,
	}
	if o.Config.IsBroker() {
		steps = append(steps,
			b.makeLinks, b.makeTier, b.makeKeeper, b.makeReplicas, b.makeRegistry, b.makeMirrors, b.register, b.endEarlyAccess, b.loadLogs, b.checkRollback, b.watchHost, b.followMetadata,
			b.tier.RunCatalog, b.awaitUnfenced, b.tier.RunGate, b.tier.StartManager, b.watchThrottles,
			b.checkFirstUsers, b.serve, b.serveRegistry, b.tier.StartBackup,
		)
	} else {
		steps = append(steps, b.watchHost, b.watchThrottles, b.runAsController, b.checkFirstUsers)
	}
	for _, step := range steps {
		if err := step(ctx, o.Config); err != nil {
			b.fail(err)
			if errors.Is(err, context.Canceled) || errors.Is(b.failure, ErrRestart) {
				err = b.failure // report the failure that canceled the startup
			}
			stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
			defer cancel()
			return nil, errors.Join(err, b.stop(stopping))
		}
	}
	b.logStartup(o.Config, time.Since(began))
	b.channels.WatchUsers(b.quorum)
	return b, nil
}

// checkFirstUsers comes before a broker serves its clients, because a client gives up if its user does not exist yet.
func (b *Broker) checkFirstUsers(ctx context.Context, _ *config.Broker) error {
	b.firstUsers.Check(ctx)
	return nil
}

// Close stops all components in reverse startup order.
func (b *Broker) Close(ctx context.Context) error {
	began, running := time.Now(), b.started.Running()
	b.setState(web.ShuttingDown)
	err := b.stop(ctx)
	b.fail(nil)
	if running {
		failure := b.failure
		if errors.Is(failure, ErrRestart) {
			b.logger.Warn("shutting down for a restart", "reason", failure)
			failure = nil
		}
		b.logShutdown(time.Since(began), failure, err)
	}
	return errors.Join(err, b.failure)
}

// fail marks the broker as unable to continue. Only the first reason is kept.
func (b *Broker) fail(reason error) {
	b.failOnce.Do(func() {
		b.failure = reason
		if why := b.recovery.Restarting(); why != nil { // other failures result from it
			b.failure = why
		}
		close(b.done)
		b.cancelStartup()
	})
}

// Done returns a channel that is closed when the broker cannot continue. Close then returns the reason.
func (b *Broker) Done() <-chan struct{} { return b.done }

// API returns the request handler, which can also be called without a connection.
func (b *Broker) API() *api.Server { return b.api }

// Quorum returns the metadata quorum.
func (b *Broker) Quorum() *quorum.Quorum { return b.quorum }

// Web returns the HTTP server.
func (b *Broker) Web() *web.Server { return b.web }

// Addr returns the host:port of the first client listener, or of the first controller listener on a dedicated
// controller.
func (b *Broker) Addr() string { return b.listeners[0].Socket.Addr().String() }

// AdvertisedAddr returns the advertised host:port of the first listener.
func (b *Broker) AdvertisedAddr() string { return b.listeners[0].Advertised() }

// SecurityProtocol returns the security protocol of the first listener.
func (b *Broker) SecurityProtocol() string {
	return security.Protocol(b.listeners[0].Endpoint.SecurityProtocol).String()
}

// ControllerAddr returns the host:port at which other nodes reach this controller, or "" if the node has no controller
// listener.
func (b *Broker) ControllerAddr() string {
	if b.member == nil {
		return ""
	}
	return b.member.Addr()
}

// DataDirs returns the paths of the log directories.
func (b *Broker) DataDirs() []string {
	var paths []string
	for _, d := range b.logs.Dirs() {
		paths = append(paths, d.Path)
	}
	return paths
}

// ClusterID returns the ID of the cluster that the data belongs to.
func (b *Broker) ClusterID() string { return b.logs.ClusterID() }

// NodeID returns the node's ID.
func (b *Broker) NodeID() int32 { return b.logs.NodeID() }

// TierURL returns the store of tiered storage as a URL without secrets, or "" if the node uses none.
func (b *Broker) TierURL() string { return b.tier.URL() }

// RegistryURL returns the address of this node's schema registry, or "" if it has no listener for one.
func (b *Broker) RegistryURL() string { return b.registry.URL() }
