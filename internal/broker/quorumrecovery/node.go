package quorumrecovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/broker/rollback"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoverer"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrRestart matches the error of a node that has shut down in order to be started again.
var ErrRestart = errors.New("the node must restart")

// divergedFile in metadata.log.dir passes the reason for a stop to the next startup, which waits for a recovery. That
// startup removes the file, so that the one after it compares the logs again.
const divergedFile = checkpoint.Diverged

// Options are the parts of a node that a recovery uses.
type Options struct {
	FS       vfs.FS
	Mode     mode.Mode
	Now      func() time.Time
	Channels *channels.Set
	Rollback *rollback.Tracker
	Logger   *slog.Logger
	Fail     func(error) // ends the node

	Running  func() bool             // reports whether the startup has ended and the shutdown has not begun
	Replicas func() *replica.Manager // called only while Running; returns nil on a dedicated controller
	HasACLs  func() bool             // reports whether the authorizer of Channels has the cluster's current ACLs
}

// A Startup is the state of a node whose log directories are open, and whose quorum has not started.
type Startup struct {
	Logs   *logdir.Manager
	Dirs   *dircheck.Checker
	Quorum func() *quorum.Quorum
	// Reread reads the metadata log again and repeats the check of Dirs. Quorum then returns a new value.
	Reread func(logdir.Inspection) error
	// Announce reports problems to the controllers until shutdown.
	Announce func(problems func() []problem.Problem)
}

// A Node is this node's part in the recovery of a quorum. It implements recoverer.Host. Before Prepare, only Notices, Stopped,
// Restarting and Member may be called.
type Node struct {
	opts   Options
	config *config.Broker
	Agent  *recoverer.Agent

	// The startup owns these fields.
	order    *recoverer.Order  // the one that it applies, or nil
	takeOver bool              // --take-over-as-only-voter is in effect
	diverged string            // why the previous run stopped, or ""
	found    logdir.Inspection // for a second ownership check

	log        atomic.Pointer[metalog.Options]
	member     atomic.Pointer[member.Member]   // set once its listeners are open
	quorum     atomic.Pointer[quorum.Quorum]   // set once it has started
	stopped    atomic.Pointer[problem.Problem] // the reason, while the node waits because it has metadata that the quorum has lost
	restart    atomic.Pointer[error]           // why the node is restarting
	unattended atomic.Bool                     // this startup has applied a recovery that needed no operator
	acls       atomic.Pointer[localACLs]
}

// Prepare reads what earlier runs have left for this startup. It writes nothing.
func (r *Node) Prepare(c *config.Broker, opts Options) (err error) {
	r.opts, r.config = opts, c
	r.Agent = recoverer.NewAgent(r, recoverer.Listeners{Broker: c.InterBrokerListener(), Controller: c.ControllerListener()}, 5*r.fetchTimeout())
	meta, _ := checkpoint.ReadMetaProperties(r.opts.FS, r.path(checkpoint.MetaPropertyFile)) // package logdir reports errors
	o := metalog.Options{
		FS: r.opts.FS, Dir: c.MetadataLogDir(), NodeID: int32(c.Int("node.id")), ClusterID: meta.ClusterID, DirectoryID: meta.DirectoryID,
		Logger: r.opts.Logger, Now: opts.Now, Mode: r.opts.Mode,
	}
	voters, _ := c.QuorumVoters() // member.New reports errors
	for _, v := range voters {
		o.Voters = append(o.Voters, v.ID)
	}
	if r.order, err = recoverer.ReadOrder(o); err != nil {
		return err
	}
	r.unattended.Store(r.order != nil && (r.order.Unattended || !o.Mode.Clustered()))
	r.takeOver = r.takesOver(o)
	o.TakeOver = r.takeOver
	r.log.Store(&o)
	if r.exists(divergedFile) {
		why, _ := vfs.ReadFile(r.opts.FS, r.path(divergedFile), 64<<10) // without it, the logs are compared again
		r.diverged = string(why)
	}
	return nil
}

// Order returns the order that this startup applies, or nil.
func (r *Node) Order() *recoverer.Order { return r.order }

// TakeOver reports whether --take-over-as-only-voter is in effect.
func (r *Node) TakeOver() bool { return r.takeOver }

// SetMember must be called once a controller's listeners are bound, before they accept connections.
func (r *Node) SetMember(m *member.Member) { r.member.Store(m) }

// Member returns the argument of SetMember, or nil.
func (r *Node) Member() *member.Member { return r.member.Load() }

// SetQuorum must be called once the quorum has started.
func (r *Node) SetQuorum(q *quorum.Quorum) { r.quorum.Store(q) }

// Stopped returns the reason while the node waits because it has metadata that the quorum has lost, and otherwise nil.
func (r *Node) Stopped() *problem.Problem { return r.stopped.Load() }

// Restarting returns why the node is restarting, or nil.
func (r *Node) Restarting() error {
	if why := r.restart.Load(); why != nil {
		return *why
	}
	return nil
}

func (r *Node) path(name string) string { return filepath.Join(r.config.MetadataLogDir(), name) }

func (r *Node) exists(name string) bool {
	_, err := r.opts.FS.Stat(r.path(name))
	return err == nil
}

// forget durably removes a file of metadata.log.dir that holds no data, if it exists.
func (r *Node) forget(name string) error {
	if !r.exists(name) {
		return nil
	}
	return errors.Join(r.opts.FS.Remove(r.path(name)), r.opts.FS.SyncDir(r.config.MetadataLogDir()))
}

func (r *Node) fetchTimeout() time.Duration {
	return r.config.Milliseconds("controller.quorum.fetch.timeout.ms")
}

// ApplyOrder replaces the metadata log if an operator has ordered that. The log directories must be locked.
func (r *Node) ApplyOrder(found logdir.Inspection) error {
	o := r.Log()
	o.NodeID, o.ClusterID, r.found = found.NodeID, found.ClusterID, found
	r.log.Store(&o)
	if r.order == nil {
		return nil
	}
	return r.order.Apply(o)
}

// Complete is the last step before the quorum starts. If the quorum has lost metadata that this node has, it waits until the
// startup is canceled, which an Order does.
func (r *Node) Complete(ctx context.Context, s Startup) error {
	o := r.Log()
	o.DirectoryID = s.Logs.MetadataDirectoryID()
	r.log.Store(&o)
	if err := errors.Join(r.forget(divergedFile), r.applyOverrides(ctx, s)); err != nil {
		return err
	}
	r.found = logdir.Inspection{}
	if r.order != nil {
		r.order.Snapshot = nil // frees it
		return recoverer.RemoveOrder(o)
	}
	if r.diverged == "" || !r.opts.Mode.Clustered() {
		return nil
	}
	why := problem.VotersLostMetadata.New(r.diverged, recoverer.StoppedRemedy)
	r.opts.Logger.Warn("this node has stopped to keep its metadata, and waits for a recovery", "err", r.diverged)
	r.UseLocalUsers()
	r.stopped.Store(&why)
	announced := []problem.Problem{problem.VotersLostMetadata.New("stopped until a recovery: "+r.diverged, recoverer.StoppedRemedy)}
	s.Announce(func() []problem.Problem { return announced })
	if r.config.Bool("gregor.accept.metadata.loss") && !r.takeOver {
		r.Agent.AcceptLoss(ctx)
	} else {
		r.Agent.RecoverUnattended(ctx)
	}
	<-ctx.Done()
	return fmt.Errorf("%s: %w", why, ctx.Err())
}

// AwaitMetadata keeps a controller with gregor.await.recovery and without metadata from forming a new cluster.
func (r *Node) AwaitMetadata(ctx context.Context) error {
	if !r.config.Bool("gregor.await.recovery") || r.Member().HasMetadata() {
		return nil
	}
	r.opts.Logger.Warn("this controller has no metadata, and waits for gregor cluster recover --execute (gregor.await.recovery)")
	<-ctx.Done()
	return fmt.Errorf("waiting for gregor cluster recover (gregor.await.recovery): %w", ctx.Err())
}

// QuorumFailed handles the end of the metadata log.
func (r *Node) QuorumFailed(err error) {
	switch {
	case errors.Is(err, ErrRestart):
	case errors.Is(err, metalog.ErrDiverged):
		saveErr := vfs.WriteFileAtomic(r.opts.FS, r.path(divergedFile), []byte(err.Error()))
		if saveErr != nil {
			r.opts.Fail(fmt.Errorf("%w; this node cannot wait for gregor cluster recover until its disk is writable: %w", err, saveErr))
			return
		}
		r.requestRestart(fmt.Errorf("%w; %w and wait for a recovery", err, ErrRestart))
	default:
		r.opts.Fail(fmt.Errorf("the metadata log failed: %w", err))
	}
}

// requestRestart ends this run once the node has finished coordinating a recovery.
func (r *Node) requestRestart(why error) {
	if r.restart.CompareAndSwap(nil, &why) {
		r.Agent.WhenIdle(func() { r.opts.Fail(why) })
	}
}

// Restart implements recoverer.Host.
func (r *Node) Restart() {
	why := fmt.Errorf("%w to complete a recovery", ErrRestart)
	r.requestRestart(why)
	if q := r.quorum.Load(); q != nil {
		q.Halt(why)
	}
}

// PauseWrites implements recoverer.Host.
func (r *Node) PauseWrites(ctx context.Context, d time.Duration) error {
	q := r.quorum.Load()
	if q == nil {
		return nil
	}
	return q.PauseWrites(ctx, d)
}

// Log implements recoverer.Host.
func (r *Node) Log() metalog.Options { return *r.log.Load() }

// Controllers implements recoverer.Host.
func (r *Node) Controllers() []string {
	q := r.quorum.Load()
	if q == nil {
		return nil
	}
	return q.Addresses()
}

// Dial implements recoverer.Host.
func (r *Node) Dial(ctx context.Context, p recoverer.Peer) (net.Conn, error) {
	if p.Controller {
		return r.opts.Channels.ToControllers.Dial(ctx, p.Address, p.Address)
	}
	return r.opts.Channels.ToBrokers.Dial(ctx, p.Address, p.Address)
}

// Describe implements recoverer.Host.
func (r *Node) Describe(report *recoverer.Report) {
	report.Broker, report.Controller, report.State = r.config.IsBroker(), r.opts.Mode != mode.Observer, recoveryplan.Starting
	switch {
	case r.stopped.Load() != nil:
		report.State = recoveryplan.Stopped
	case r.opts.Running():
		report.State = recoveryplan.Running
		if replicas := r.opts.Replicas(); replicas != nil {
			report.StoppedReplicas, report.UsedEpoch = replicas.StoppedByRollback()
		}
	}
	report.History = lineage.History{ID: report.History}.OfCopy(r.config.String("gregor.copy.name")).ID
	lost := r.opts.Rollback.Current()
	report.SawNewerMetadata, report.ShortenedTopics = lost.NeedsRecovery(), len(lost.Shortened)
	report.UsedEpoch, report.NextProducerID = max(report.UsedEpoch, lost.RecoveryEpoch-1), max(report.NextProducerID, lost.NextProducerID)
	if q := r.quorum.Load(); q != nil && time.Since(q.LeaderHeard()) < r.fetchTimeout()+time.Second {
		report.Leader = q.Leader().ID
	}
	if m := r.member.Load(); m != nil {
		report.Self.Endpoints = m.Endpoints()
	}
	for _, address := range r.config.List("controller.quorum.bootstrap.servers") {
		report.Peers = append(report.Peers, recoverer.Peer{ID: metalog.NoNode, Address: address, Controller: true})
	}
	voters, _ := r.config.QuorumVoters() // validated at startup
	for _, v := range voters {
		report.Peers = append(report.Peers, recoverer.Peer{ID: v.ID, Address: v.Addr(), Controller: true})
	}
}

// Permissions returns the ownership checks that the operator has overridden, in the configuration or by a recovery.
func (r *Node) Permissions() ownership.Permissions {
	may := dircheck.Permissions(r.config)
	may.TakeOver, may.AcceptLoss = r.takeOver, may.AcceptLoss || r.order != nil
	return may
}
