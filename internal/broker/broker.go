package broker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/sampler"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/liveness"
	"github.com/gregor-kafka/gregor/internal/loglevel"
	"github.com/gregor-kafka/gregor/internal/objectstore"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/share"
	"github.com/gregor-kafka/gregor/internal/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/wire"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure a broker.
type Options struct {
	Config *config.Broker
	Logger *slog.Logger
	Env    Env

	AddSCRAM []string // SCRAM users for a cluster that has none, in the syntax of kafka-storage format --add-scram

	ClusterID ClusterID
	Process   Process
}

// A Broker is one running node: a broker, a controller, or both. Start sets its fields as the components start.
type Broker struct {
	// mode is the configured part of this node in the quorum. It is set before any component starts, and member is
	// nil exactly if it is Standalone. Quorum.Mode also tells whether a controller is the only voter.
	mode mode.Mode

	presetID   ClusterID
	process    Process
	authorizer *acl.Authorizer // nil if none is configured
	logger     *slog.Logger
	env        Env // with all defaults filled in
	fs         vfs.FS
	space      *diskspace.Ledger
	caches     segment.Caches // shared by all logs
	pools      memoryPools
	settings   *settings

	channels                 channels
	toBrokers, toControllers dialer

	descriptors  descriptorShares
	state        atomic.Int32 // a web.State
	listeners    []listener
	http         net.Listener // nil if gregor.http.listener is not set
	web          *web.Server
	cleaner      *cleaner.Manager
	logs         *logdir.Manager
	quorum       *quorum.Quorum
	member       *member            // nil on a standalone node
	lifecycle    *lifecycle.Manager // nil on a standalone node or a dedicated controller
	timings      lifecycle.Timings
	isolation    lifecycle.IsolationWatcher
	contacts     liveness.Contacts
	failovers    *controller.FailoverTimes
	held         map[uuid.UUID]bool // see ownership.Inputs.Held; nil once the node has caught up
	ownership    ownership.Result
	recovery     recovery
	firstUsers   firstUsers
	frozen       atomic.Pointer[error] // why metadata changes can no longer be applied
	controller   metadataController
	repairer     *controller.Repairer // nil unless the node is a controller of a multi-node cluster
	quotas       *quota.Manager
	directories  *directoryReports
	disks        *diskWatch
	applier      applier
	applied      appliedFiles
	history      sampler.Sampler
	replicas     *replica.Manager
	groups       *group.Coordinator
	transactions *txn.Coordinator
	peers        *rpc.Peers
	markers      *marker.Writer
	producerIDs  *rpc.ProducerIDAllocator
	api          *api.Server // nil until clients are served
	server       atomic.Pointer[wire.Server]
	gate         clientGate
	limiter      atomic.Pointer[connectionLimiter]

	shareCoordinator *sharestate.Coordinator
	shareStates      *rpc.ShareStates
	shares           *share.Manager
	deadLetters      *deadletter.Writer
	topicCreator     *rpc.TopicCreator
	coordinators     map[string]shardLeader // by the name of their topic

	tier         *tiering          // nil without tiered storage
	objects      objectstore.Store // the store of tier, which connectTier opens
	tierURL      string
	remoteReader atomic.Pointer[reader.Reader] // nil without tiered storage, and until the replicas exist

	controllerSeen atomic.Pointer[time.Time] // see watchQuorum

	admitting atomic.Pointer[quorum.Quorum] // quorum, for goroutines that run during startup; see admit

	started []component // the started components, in startup order

	done          chan struct{}      // closed when the broker has failed or was closed
	cancelStartup context.CancelFunc // cancels a startup that is still in progress
	failOnce      sync.Once
	failure       error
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
	b := &Broker{logger: loglevel.Wrap(o.Logger), env: o.Env.complete(), presetID: o.ClusterID, process: o.Process, done: make(chan struct{})}
	if err := b.parseFirstUsers(o.AddSCRAM); err != nil {
		return nil, err
	}
	b.setState(web.Starting)
	o.Config = withNodeID(o.Config, b.env)
	var err error
	if o.Config, err = b.connectTier(ctx, o.Config); err != nil {
		return nil, err
	}
	b.mode, b.timings = o.Config.Mode(), lifecycle.TimingsOf(o.Config)
	ctx, b.cancelStartup = context.WithCancel(ctx)
	defer b.cancelStartup()
	steps := []func(context.Context, *config.Broker) error{
		b.makeAuthorizer, b.setUpSecurity, b.divideDescriptors, b.observeDisks, b.countDiskSpace, b.rejectNestedDirs, b.checkRestoredDirs, b.bind, b.serveWeb,
		b.prepareRecovery, b.makeClientGate, b.becomeMember,
		b.openLogDirs, b.serveSocket, b.completeRecovery, b.watchDisks, b.admit, b.startQuorum,
	}
	if o.Config.IsBroker() {
		steps = append(steps, b.makeTier, b.makeReplicas, b.register, b.endEarlyAccess, b.loadLogs, b.checkApplied, b.watchSetAside, b.followMetadata, b.runCatalog, b.awaitUnfenced, b.runTierGate, b.startTierManager, b.serve, b.startBackup)
	} else {
		steps = append(steps, b.watchSetAside, b.runAsController)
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
	b.checkUsers(ctx)
	return b, nil
}

// Close stops all components in reverse startup order.
func (b *Broker) Close(ctx context.Context) error {
	began, running := time.Now(), len(b.started) > 0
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
		if why := b.recovery.restart.Load(); why != nil { // other failures result from it
			b.failure = *why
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
func (b *Broker) Addr() string { return b.listeners[0].socket.Addr().String() }

// AdvertisedAddr returns the advertised host:port of the first listener.
func (b *Broker) AdvertisedAddr() string { return b.listeners[0].advertised() }

// SecurityProtocol returns the security protocol of the first listener.
func (b *Broker) SecurityProtocol() string {
	return security.Protocol(b.listeners[0].endpoint.SecurityProtocol).String()
}

// ControllerAddr returns the host:port at which other nodes reach this controller, or "" if the node has no controller
// listener.
func (b *Broker) ControllerAddr() string {
	if b.member == nil || len(b.member.sockets) == 0 {
		return ""
	}
	own := b.member.endpoints()[0]
	return net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port)))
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

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
