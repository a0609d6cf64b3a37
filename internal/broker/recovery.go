package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuilder"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrRestart matches the error of a node that has shut down in order to be started again.
var ErrRestart = errors.New("the node must restart")

// divergedFile in metadata.log.dir passes the reason for a stop to the next startup, which waits for a recovery. That
// startup removes the file, so that the one after it compares the logs again.
const divergedFile = checkpoint.Diverged

const divergedRemedy = "run gregor cluster recover, which shows the node with the newest metadata; if the voters were started on the wrong disks, " +
	"correct that and restart this node; see \"Lost quorum\" in docs/recovery.md"

// A recovery is this node's part in the recovery of a quorum. It implements rebuilder.Host.
type recovery struct {
	b      *Broker
	config *config.Broker
	agent  *rebuilder.Agent

	// The startup owns these fields.
	order    *rebuilder.Order  // the one that it applies, or nil
	takeOver bool              // --take-over-as-only-voter is in effect
	diverged string            // why the previous run stopped, or ""
	found    logdir.Inspection // for a second ownership check

	log     atomic.Pointer[metalog.Options]
	member  atomic.Pointer[member.Member] // set once its listeners are open
	quorum  atomic.Pointer[quorum.Quorum] // set once it has started
	stopped atomic.Pointer[string]        // the reason, while the node waits because it is ahead of the quorum
	restart atomic.Pointer[error]         // why the node is restarting
	acls    atomic.Pointer[localACLs]
}

// prepareRecovery reads what earlier runs have left for this startup. It writes nothing.
func (b *Broker) prepareRecovery(_ context.Context, c *config.Broker) (err error) {
	r := &b.recovery
	r.b, r.config = b, c
	r.agent = rebuilder.NewAgent(r, c.InterBrokerListener(), 5*r.fetchTimeout())
	meta, _ := checkpoint.ReadMetaProperties(b.fs, r.path(checkpoint.MetaPropertyFile)) // package logdir reports errors
	o := metalog.Options{
		FS: b.fs, Dir: c.MetadataLogDir(), NodeID: int32(c.Int("node.id")), ClusterID: meta.ClusterID, DirectoryID: meta.DirectoryID,
		Logger: b.logger, Now: b.env.Now, Mode: b.mode,
	}
	voters, _ := c.QuorumVoters() // member.New reports errors
	for _, v := range voters {
		o.Voters = append(o.Voters, v.ID)
	}
	if r.order, err = rebuilder.ReadOrder(o); err != nil {
		return err
	}
	r.takeOver = r.takesOver(o)
	o.TakeOver = r.takeOver
	r.log.Store(&o)
	if r.exists(divergedFile) {
		why, _ := vfs.ReadFile(b.fs, r.path(divergedFile), 64<<10) // without it, the logs are compared again
		r.diverged = string(why)
	}
	return nil
}

func (r *recovery) path(name string) string { return filepath.Join(r.config.MetadataLogDir(), name) }

func (r *recovery) exists(name string) bool {
	_, err := r.b.fs.Stat(r.path(name))
	return err == nil
}

// forget durably removes a file of metadata.log.dir that holds no data, if it exists.
func (r *recovery) forget(name string) error {
	if !r.exists(name) {
		return nil
	}
	return errors.Join(r.b.fs.Remove(r.path(name)), r.b.fs.SyncDir(r.config.MetadataLogDir()))
}

func (r *recovery) fetchTimeout() time.Duration {
	return r.config.Milliseconds("controller.quorum.fetch.timeout.ms")
}

// applyOrder replaces the metadata log if an operator has ordered that. The log directories must be locked.
func (r *recovery) applyOrder(found logdir.Inspection) error {
	o := r.Log()
	o.NodeID, o.ClusterID, r.found = found.NodeID, found.ClusterID, found
	r.log.Store(&o)
	if r.order == nil {
		return nil
	}
	return r.order.Apply(o)
}

// completeRecovery is the last step before the quorum starts. If this node is ahead of the quorum, it waits until the
// startup is canceled, which an Order does.
func (b *Broker) completeRecovery(ctx context.Context, c *config.Broker) error {
	r := &b.recovery
	o := r.Log()
	o.DirectoryID = b.logs.MetadataDirectoryID()
	r.log.Store(&o)
	if err := errors.Join(r.forget(divergedFile), b.applyOverrides(ctx, c)); err != nil {
		return err
	}
	r.found = logdir.Inspection{}
	if r.order != nil {
		r.order.Snapshot = nil // frees it
		return rebuilder.RemoveOrder(o)
	}
	if r.diverged == "" || !b.mode.Clustered() {
		return nil
	}
	why := r.diverged + "; " + divergedRemedy
	b.logger.Error("this node has stopped to keep its metadata, and waits for a recovery", "err", r.diverged, "remedy", divergedRemedy)
	r.useLocalUsers()
	r.stopped.Store(&why)
	b.announce(c, func() []string { return []string{extension.StoppedProblem + ": " + why} })
	if c.Bool("gregor.accept.metadata.loss") && !r.takeOver {
		r.agent.AcceptLoss(ctx)
	}
	<-ctx.Done()
	return fmt.Errorf("%s: %w", why, ctx.Err())
}

// awaitMetadata keeps a controller with gregor.await.recovery and without metadata from forming a new cluster.
func (r *recovery) awaitMetadata(ctx context.Context) error {
	if !r.config.Bool("gregor.await.recovery") || r.b.member.HasMetadata() {
		return nil
	}
	r.b.logger.Warn("this controller has no metadata, and waits for gregor cluster recover --execute (gregor.await.recovery)")
	<-ctx.Done()
	return fmt.Errorf("waiting for gregor cluster recover (gregor.await.recovery): %w", ctx.Err())
}

// quorumFailed handles the end of the metadata log.
func (r *recovery) quorumFailed(err error) {
	switch {
	case errors.Is(err, ErrRestart):
	case errors.Is(err, metalog.ErrDiverged):
		saveErr := vfs.WriteFileAtomic(r.b.fs, r.path(divergedFile), []byte(err.Error()))
		if saveErr != nil {
			r.b.fail(fmt.Errorf("%w; this node cannot wait for gregor cluster recover until its disk is writable: %w", err, saveErr))
			return
		}
		r.requestRestart(fmt.Errorf("%w; %w and wait for gregor cluster recover", err, ErrRestart))
	default:
		r.b.fail(fmt.Errorf("the metadata log failed: %w", err))
	}
}

// requestRestart ends this run once the node has finished coordinating a recovery.
func (r *recovery) requestRestart(why error) {
	if r.restart.CompareAndSwap(nil, &why) {
		r.agent.WhenIdle(func() { r.b.fail(why) })
	}
}

// Restart implements rebuilder.Host.
func (r *recovery) Restart() {
	why := fmt.Errorf("%w to complete gregor cluster recover", ErrRestart)
	r.requestRestart(why)
	if q := r.quorum.Load(); q != nil {
		q.Halt(why)
	}
}

// Log implements rebuilder.Host.
func (r *recovery) Log() metalog.Options { return *r.log.Load() }

// Controllers implements rebuilder.Host.
func (r *recovery) Controllers() []string {
	q := r.quorum.Load()
	if q == nil {
		return nil
	}
	return q.Addresses()
}

// Dial implements rebuilder.Host.
func (r *recovery) Dial(ctx context.Context, p rebuilder.Peer) (net.Conn, error) {
	if p.Controller {
		return r.b.channels.ToControllers.Dial(ctx, p.Address, p.Address)
	}
	return r.b.channels.ToBrokers.Dial(ctx, p.Address, p.Address)
}

// Describe implements rebuilder.Host.
func (r *recovery) Describe(report *rebuilder.Report) {
	b := r.b
	report.Broker, report.Controller, report.State = r.config.IsBroker(), b.mode != mode.Observer, rebuild.Starting
	switch {
	case r.stopped.Load() != nil:
		report.State = rebuild.Stopped
	case web.State(b.state.Load()) == web.Running:
		report.State = rebuild.Running
		if b.replicas != nil {
			report.StoppedReplicas, report.UsedEpoch = b.replicas.AheadOfMetadata()
		}
	}
	lost := b.rewind.Current()
	report.DataAhead, report.ShortenedTopics = lost.NeedsRecovery(), len(lost.Shortened)
	report.UsedEpoch, report.NextProducerID = max(report.UsedEpoch, lost.RecoveryEpoch-1), max(report.NextProducerID, lost.NextProducerID)
	if q := r.quorum.Load(); q != nil && time.Since(q.LeaderHeard()) < r.fetchTimeout()+time.Second {
		report.Leader = q.Leader().ID
	}
	if m := r.member.Load(); m != nil {
		report.Self.Endpoints = m.Endpoints()
	}
	for _, address := range r.config.List("controller.quorum.bootstrap.servers") {
		report.Peers = append(report.Peers, rebuilder.Peer{ID: metalog.NoNode, Address: address, Controller: true})
	}
	voters, _ := r.config.QuorumVoters() // validated at startup
	for _, v := range voters {
		report.Peers = append(report.Peers, rebuilder.Peer{ID: v.ID, Address: v.Addr(), Controller: true})
	}
}
