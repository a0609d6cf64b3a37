package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/inspect"
	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/telemetry"
)

// Deps are the components that the handlers call. All fields are set before New and never change afterwards.
type Deps struct {
	NodeID    int32
	ClusterID string
	Config    func() *config.Broker  // the current static and dynamic configuration
	Metadata  func() *metadata.Image // this node's current metadata

	// NodePassword returns the password with which this node logs in to other nodes as a SCRAM user. It may be nil.
	NodePassword func(user string, m scram.Mechanism) (_ security.Secret, found bool)

	ReadOnly bool // records and administrative changes are rejected

	Authorizer   *acl.Authorizer // nil allows everything
	Controller   Controller
	Mode         mode.Mode        // the part that the configuration gives this node in the quorum
	Active       ActiveController // unused in mode Standalone, whose controller is always active
	Rules        controller.Rules // with Active: validates this broker's configs before forwarding
	Brokers      BrokerController // this and Partitions are for controller listeners only
	Partitions   PartitionController
	Explainer    Explainer            // nil on a controller listener
	Repair       *controller.Repairer // nil unless the node is a controller of a multi-node cluster
	Quorum       *quorum.Quorum
	Logs         *logdir.Manager
	Replicas     *replica.Manager
	Sessions     *replica.Sessions   // fetch sessions
	Contacts     *liveness.Contacts  // records the followers that fetch; may be nil
	SilentNodes  *silentnode.Watch   // prompts clients to leave a silent broker; may be nil
	Telemetry    *telemetry.Receiver // keeps the metrics that clients push; nil means a new one
	Groups       *group.Coordinator
	Transactions *txn.Coordinator
	Markers      *marker.Writer
	ProducerIDs  *rpc.ProducerIDAllocator
	EndOffsets   *rpc.EndOffsets  // reads high watermarks from other brokers, for the lag of share groups; may be nil
	Peers        *rpc.Peers       // reaches transaction coordinators on other brokers
	Now          func() time.Time // defaults to time.Now
	Random       io.Reader        // for client instance IDs; must not fail; defaults to the host's
	Logger       *slog.Logger     // nil discards the log

	RecordChanges audit.Recorder // nil only logs them

	ShareCoordinator *sharestate.Coordinator
	Shares           *share.Manager // share sessions and share partitions

	Registry host.Registry // nil if the program does not include one

	Inspector *inspect.Inspector // describes partitions for the console and gregor explain; may be nil

	// EraseKey is cleaner.Manager.EraseKey. It may be nil.
	EraseKey func(ctx context.Context, p topic.Partition, key []byte, until int64) error

	// FollowMemory calls set with gregor.request.max.memory.bytes and the memory for conversions, now and whenever they
	// change. If it is nil, the defaults apply.
	FollowMemory func(set func(oneRequest, conversion int64))

	// TelemetryMemory limits the series that clients push; 0 means no limit.
	TelemetryMemory int64

	// ClientsMemory limits the list of clients; 0 means usage.DefaultMemory.
	ClientsMemory int64

	Quotas      *quota.Manager                                                        // nil disables quotas
	LookupNetIP func(ctx context.Context, network, host string) ([]netip.Addr, error) // if nil, no host name resolves

	// CatchUp waits until this broker has applied the changes that the active controller has committed. It is nil on a
	// standalone node and on a controller listener.
	CatchUp func(context.Context) error

	NodeProblems func() []extension.NodeProblem // what nodes have reported to this controller; may be nil

	Problems func() []problem.Problem // returns this node's problems; may be nil
	Service  func() Service           // says how this broker serves its partitions now; may be nil
	Stalled  func() bool              // reports whether a disk of this node has stalled; may be nil
	Isolated func() bool              // reports whether this broker hears from neither the controller nor its followers; may be nil

	TimeSeries func() timeseries.Report // returns the recent past of this broker; may be nil

	SyncTimes func() map[uuid.UUID]time.Duration // returns those of the log directories; may be nil

	// Health returns this node's state and the reasons why it is not ready; it may be nil. With inSync, a replica that is
	// not in its ISR is such a reason.
	Health func(inSync bool) (state string, reasons []string)

	// Diagnose returns an item of `gregor support-bundle` in gzip format. It may be nil.
	Diagnose func(context.Context, extension.DiagnosticsQuery) ([]byte, error)

	// Holds lists and accepts the holds of this broker. It may be nil.
	Holds func(context.Context, security.Caller, hold.Request) hold.Response

	// Mirrors serves the commands of gregor mirror. It may be nil.
	Mirrors func(context.Context, mirroring.Request) mirroring.Response

	// DeletedTopics lists, undeletes and purges deleted topics. It may be nil.
	DeletedTopics func(context.Context, security.Caller, undeletion.Request) undeletion.Response

	// RebuildTier starts or polls a step of gregor tier rebuild. It may be nil.
	RebuildTier func(context.Context, extension.RebuildOrder) extension.RebuildReport
}

// A Controller applies the metadata changes that clients request. Its methods return controller.NotController if they
// cannot reach the active controller, and controller.OutcomeUnknown if a change is interrupted.
type Controller interface {
	CreateTopics(ctx context.Context, topics []controller.NewTopic, validateOnly bool) ([]controller.CreatedTopic, error)
	DeleteTopics(ctx context.Context, topics []controller.TopicRef) ([]controller.DeletedTopic, error)
	CreatePartitions(ctx context.Context, topics []controller.PartitionsIncrease, validateOnly bool) ([]error, error)
	ElectLeaders(ctx context.Context, kind controller.ElectionType, partitions []topic.Partition) ([]controller.ElectedLeader, error)
	ReportLogs(ctx context.Context, broker int32, brokerEpoch int64, reports []bestlog.Report) error
	StoreRegistryProgress(context.Context, extension.RegistryProgress) (extension.RegistryProgress, error)
	ChangeMirror(context.Context, mirrorstate.Change) (mirrorstate.Result, error)
	ChangeDeleted(context.Context, undeletestate.Change) (undeletestate.Result, error)
	EndThrottles(context.Context, extension.EndThrottles) (int, error)
	RecordBackup(context.Context, extension.BackupReport) (extension.LastBackup, error)
	RecordChanges(context.Context, []audit.Entry) (int, error)
	ChangeDrains(context.Context, extension.DrainChange) error
	PendingElections(ctx context.Context, partitions []topic.Partition, withReplicas bool) ([]bestlog.Status, error)
	AlterReassignments(ctx context.Context, list []controller.Reassignment, mayResize bool) ([]error, error)
	AlterClientQuotas(ctx context.Context, list []controller.QuotaChange, validateOnly bool) ([]error, error)
	AlterConfigs(ctx context.Context, resources []controller.AlterConfig, validateOnly bool) ([]error, error)
	CreateACLs(ctx context.Context, list []acl.Binding) ([]error, error)
	DeleteACLs(ctx context.Context, filters []acl.Filter) ([][]acl.Binding, error)
	UnregisterBroker(ctx context.Context, broker int32) error
	StoreApplied(ctx context.Context, req extension.AppliedRequest) ([]string, error)
	AlterUsers(ctx context.Context, changes []controller.UserChange) ([]controller.ChangedUser, error)
	CreateToken(ctx context.Context, t controller.Token, lifetimeMs int64) (*controller.Token, error)
	ChangeToken(ctx context.Context, change controller.TokenChange) (*controller.Token, error)
	UnregisterController(ctx context.Context, id int32) error
	UpdateFeatures(ctx context.Context, updates []controller.FeatureUpdate, voters controller.Voters, validateOnly bool) error
	AllocateProducerIDs(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error)
}

// A BrokerController handles the requests that nodes send about themselves. Controller listeners serve them.
type BrokerController interface {
	RegisterBroker(ctx context.Context, r controller.Registration) (epoch int64, err error)
	RegisterController(ctx context.Context, r *metadata.RegisterControllerRecord) error
	Heartbeat(ctx context.Context, h controller.Heartbeat) (controller.HeartbeatResponse, error)
	AssignDirectories(ctx context.Context, broker int32, brokerEpoch int64, list []controller.DirectoryAssignment) ([]error, error)
}

// A PartitionController handles the ISR changes that partition leaders request. Controller listeners serve them.
type PartitionController interface {
	AlterPartition(ctx context.Context, broker int32, brokerEpoch int64, changes []controller.ISRChange) ([]controller.ISRState, error)
}

// A Server serves Kafka requests. It implements wire.Handler.
type Server struct {
	Deps
	apis [kmsg.MaxKey + 1]*api

	forControllers   bool
	fetchMaxBytes    int  // fetch.max.bytes
	consumerProtocol bool // group.coordinator.rebalance.protocols includes "consumer"
	streamsProtocol  bool // it includes "streams"

	verificationSetting atomic.Pointer[verificationSetting] // see verificationEnabled

	requestMemoryMax atomic.Int64 // see setMemory

	lastPolled atomic.Pointer[polledCommand]

	firstBatches dueFirstBatches
	oldClients   oldClients
	clients      *usage.Registry
	conversions  *conversions
	listings     *listingCache  // allocated separately, so that its timer does not keep a stopped broker in memory
	pool         *parallel.Pool // runs the items of one request concurrently
	widePool     *parallel.Pool // the same for the transactions that another broker verifies
	unserved     unserved
	disabled     unserved // see logDisabled
	refused      unserved // see logRefusedCreation

	groupListers, transactionListers *memlimit.Budget
	largeMembers                     largeMembers
}

// An api is a row of the table together with the state that one Server keeps for it.
type api struct {
	spec
	stats   *requestStats
	schemas []atomic.Pointer[wire.Schema] // by version; each is derived on first use
}

// A Request is a request as package wire has read it: API key, version, caller and body.
type Request = wire.Request

// New returns the Server for the listeners that clients and other brokers connect to.
func New(d Deps) *Server { return newServer(d, false) }

// NewForControllers returns the Server for the controller listeners. Brokers, other controllers and tools reach this node's
// controller through it, whether or not that controller is the active one.
func NewForControllers(d Deps) *Server { return newServer(d, true) }

func newServer(d Deps, forControllers bool) *Server {
	if d.Now == nil {
		d.Now = time.Now
	}
	if d.Random == nil {
		d.Random = random.Host("client instances")
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	if d.RecordChanges == nil {
		d.RecordChanges = rpc.NewChangeRecorder(d.Now, d.Logger, false).Record
	}
	if d.Telemetry == nil {
		d.Telemetry = telemetry.NewReceiver(telemetry.LimitsOf(d.Config(), d.TelemetryMemory), d.Metadata, d.Now, d.Logger)
	}
	s := &Server{Deps: d, forControllers: forControllers, fetchMaxBytes: d.Config().Int("fetch.max.bytes"), conversions: newConversions()}
	s.listings = &listingCache{}
	s.clients = usage.NewRegistry(cmp.Or(d.ClientsMemory, usage.DefaultMemory))
	s.pool, s.widePool = parallel.NewPool(), parallel.NewWidePool()
	s.setMemory(0, 0)
	if d.FollowMemory != nil {
		d.FollowMemory(s.setMemory)
	}
	s.largeMembers.turn = memlimit.NewBudget(1)
	s.groupListers, s.transactionListers = memlimit.NewBudget(listersMax), memlimit.NewBudget(listersMax)
	s.consumerProtocol = slices.Contains(d.Config().List("group.coordinator.rebalance.protocols"), "consumer")
	s.streamsProtocol = slices.Contains(d.Config().List("group.coordinator.rebalance.protocols"), "streams")
	for _, row := range specs() {
		if !row.servedOn(forControllers) {
			continue
		}
		if s.apis[row.key] != nil {
			panic(fmt.Sprintf("BUG: two rows for %s on one listener", row.key.Name()))
		}
		s.apis[row.key] = &api{
			spec: row, stats: new(requestStats), schemas: make([]atomic.Pointer[wire.Schema], row.max+1),
		}
	}
	return s
}

// Errors for which the connection is closed.
var (
	errUnknownKey         = errors.New("unknown API key")
	errUnsupportedVersion = errors.New("unsupported version")
	errMalformed          = errors.New("malformed request")
)

// Handle serves r and appends the response to w. It returns an error, which closes the connection, if no response is
// possible: for example if the API key or version is unsupported, or the body is malformed.
func (s *Server) Handle(ctx context.Context, r *Request, w *wire.Response) error {
	a := s.find(r.Key)
	switch {
	case a == nil:
		s.logUnserved(r)
		return fmt.Errorf("%w %d", errUnknownKey, r.Key)
	case r.Key == apiVersionsKey && r.Version > a.max:
		s.apiVersionsTooNew(a, w)
		return nil
	case r.Version < a.min || r.Version > a.max:
		s.logUnserved(r)
		return fmt.Errorf("%w %d of %s", errUnsupportedVersion, r.Version, kmsg.NameForKey(r.Key))
	}
	a.stats.versions.Local()[r.Version].Add(1)
	if isFromApplication(kmsg.Key(r.Key)) {
		if err := r.MarkApplication(); err != nil {
			return err
		}
	}
	s.noteClient(r)
	r.Worked, r.Cost = 0, 0
	if !s.forControllers { // controller listeners apply quotas only to requests in envelopes
		r.Account = s.Quotas.Begin(r.Account, r.Caller.Principal, r.ClientID, r.Received)
	}
	if err := s.dispatch(ctx, a, r, w); err != nil {
		return fmt.Errorf("%s version %d: %w", kmsg.NameForKey(r.Key), r.Version, err)
	}
	if !w.IsDeferred() {
		a.stats.times.observe(r.Received.Elapsed(), r.Worked)
	}
	return nil
}

// isFromApplication reports whether only producers and consumers send an API to a leader or a coordinator. Brokers send Fetch
// too, so its handler decides.
func isFromApplication(key kmsg.Key) bool {
	switch key {
	case kmsg.Produce, kmsg.InitProducerID, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
		kmsg.JoinGroup, kmsg.Heartbeat, kmsg.OffsetCommit, kmsg.ConsumerGroupHeartbeat,
		kmsg.ShareGroupHeartbeat, kmsg.ShareFetch, kmsg.StreamsGroupHeartbeat:
		return true
	}
	return false
}

func (s *Server) find(key int16) *api {
	if key < 0 || int(key) >= len(s.apis) {
		return nil
	}
	return s.apis[key]
}

// decode parses body into req. It parses a copy, because kmsg's byte slices point into their input and the handler may
// retain req. reserveBody has reserved the memory for the copy.
func (s *Server) decode(req kmsg.Request, body []byte) error {
	if err := req.ReadFrom(bytes.Clone(body)); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return nil
}

// dispatch serves a request whose key and version are supported. It appends the body of the response to w.Buf.
func (s *Server) dispatch(ctx context.Context, a *api, r *Request, w *wire.Response) error {
	if a.handler.stream != nil {
		return a.handler.stream(s, ctx, r, w)
	}
	if err := s.reserveBody(a, r); err != nil {
		return a.rejectTooLarge(r, w, err)
	}
	switch {
	case a.groupMember:
		return s.serveGroupMember(ctx, a, r, w)
	case a.route == forwarded && !s.forControllers:
		return s.serveOnController(ctx, a, r, w)
	}
	return s.serveDecoded(ctx, a, r, w)
}

// rejectTooLarge responds to a request for which reserveBody has failed, if its API has a response for that. Otherwise it
// returns err.
func (a *api) rejectTooLarge(r *Request, w *wire.Response, err error) error {
	limit, ok := errors.AsType[*wire.LimitError](err)
	if !ok || limit.Limit != wire.LimitRequestMemory || a.tooLarge == nil {
		return err
	}
	resp := a.tooLarge(r, limit)
	a.codes.count(structOf(resp), a.stats)
	resp.SetVersion(r.Version)
	w.Buf, err = wire.AppendMessage(w.Buf, resp)
	return err
}

// serveDecoded serves a request on this node with a handler that works on kmsg's structs. It decodes the request, reserves
// memory, authorizes, calls the handler, counts errors, throttles and encodes the response.
func (s *Server) serveDecoded(ctx context.Context, a *api, r *Request, w *wire.Response) error {
	return s.serveWith(ctx, a, r, w, (*Server).callPermitted)
}

// A responder returns the response to a decoded request.
type responder func(*Server, context.Context, *api, *Request, kmsg.Request) (kmsg.Response, error)

// serveWith is serveDecoded with respond in place of the authorization and the handler.
func (s *Server) serveWith(ctx context.Context, a *api, r *Request, w *wire.Response, respond responder) error {
	req := a.key.Request()
	req.SetVersion(r.Version)
	if err := s.decode(req, r.Body); err != nil {
		return err
	}
	dropRepeats(req)
	if a.groupMember {
		r.Release() // it counts against largeMembers instead while it waits for the other members
	}
	if err := s.reserveDecoded(r, req); err != nil {
		return err
	}
	if err := w.Flush(); err != nil { // send earlier responses, because the handler may block
		return err
	}
	if r.Account != nil && a.waits {
		r.Account.Waiting(true)
	}
	resp, err := respond(s, ctx, a, r, req)
	if err != nil {
		return err
	}
	if err := s.checkSendable(ctx, resp, a.codes); err != nil {
		return err
	}
	a.codes.count(structOf(resp), a.stats)
	if a.emptyMessages {
		a.codes.setEmptyMessages(structOf(resp))
	}
	resp.SetVersion(r.Version)
	s.throttle(r, resp)
	if err := s.reserveEncoded(r, w, a.size.of(structOf(resp))); err != nil {
		return err
	}
	w.Buf, err = wire.AppendMessage(w.Buf, resp)
	return err
}

// callPermitted calls the handler with the part of a request that this broker's mode, the protection of internal topics and
// the ACLs permit.
func (s *Server) callPermitted(ctx context.Context, a *api, r *Request, req kmsg.Request) (kmsg.Response, error) {
	if s.ReadOnly && a.isChange(req) {
		s.logDisabled(r, errReadOnly)
		return a.failChange(req, errReadOnly), nil
	}
	if a.trace == byController {
		ctx = s.onBehalfOf(ctx, r)
	}
	complete := s.protectInternalTopics(r, req)
	resp, err := s.callAuthorized(ctx, a, r, req)
	if err == nil && complete != nil {
		complete(resp)
	}
	return resp, err
}
