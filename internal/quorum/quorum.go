package quorum

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ErrClosed is returned for a proposal after Close.
var ErrClosed = errors.New("quorum is closed")

// These types of package metalog appear in the quorum's requests and responses.
type (
	Identity       = metalog.Identity
	VoterInfo      = metalog.VoterInfo
	OffsetAndEpoch = metalog.OffsetAndEpoch
)

// A Quorum is this node's participation in the metadata quorum. It holds the metadata log and the Image that results
// from it. Its methods may be called concurrently.
type Quorum struct {
	opts Options
	mode mode.Mode
	disk *watchedFS

	store     *metalog.Store
	log       *metalog.Log         // store.Log
	state     *metalog.QuorumState // store.State
	snapshots *metalog.Snapshots   // store.Snapshots
	machine   *stateMachine
	proposals proposals

	// Start sets the fields that the mode needs.
	started  bool              // the publisher is running
	raft     *raft.Raft        // in every mode but Observer
	observer *observer         // in mode Observer
	link     *link             // on a controller: the connections to the other voters
	network  *networkTransport // on a controller: raft's transport over link

	notify     chan bool    // from raft: leadership was gained or lost
	leads      atomic.Bool  // this node is the leader and has finished the previous leader's work
	leaderless atomic.Int64 // see ElectionTime
	progress   progress
	learners   learners
	activity   activity
	history    historyState
	admission  admission

	// changing holds a token during a voter change or the start of a leadership, because raft never completes those
	// after Shutdown.
	changing chan struct{}

	// Invariant: the epoch in announced never decreases. It can be ahead of state.Epoch, because it is recorded before
	// raft processes the request. Each request stores a new pointer, so leaderWatch compares pointers to detect a later
	// request.
	announced atomic.Pointer[announcement] // see announcedLeader

	leaderHint  atomic.Pointer[LeaderAndEpoch] // see SetLeaderHint
	rejections  sync.Map                       // node id to the last reason for which that voter rejected a Hello
	heartbeat   atomic.Pointer[time.Time]      // see IsActiveVoter
	newLeaders  broadcast                      // woken when the announced epoch increases
	moves       sync.Map                       // from a move to the new address
	suspended   atomic.Bool                    // see monitor.checkDisk
	suspensions broadcast                      // woken repeatedly while this voter is suspended

	succession    succession
	leaderChanges broadcast // see LeaderChanged
	greetings     broadcast // woken when another voter connects

	commits       chan struct{} // the committed offset has advanced
	wake          chan struct{} // a snapshot is due
	snapshotting  chan struct{} // holds a token while a snapshot is taken or installed
	transferring  chan struct{} // holds a token during transferLeadership
	staleSnapshot atomic.Bool   // after a takeover: the newest snapshot names the old voters and must be replaced

	// lastApplied is the index of the last batch that was applied. Installing a snapshot does not change it, so it can
	// be below the index of the newest snapshot.
	lastApplied atomic.Uint64

	caughtUp     chan struct{} // closed when raft has delivered the batches that Read has applied
	caughtUpOnce sync.Once

	closed     atomic.Bool
	stop       chan struct{}
	done       sync.WaitGroup // the background goroutines
	completing sync.WaitGroup // the goroutines of commitProposals and completeProposals
}

// Open calls Read and Start. On a standalone node it returns once the Image has every committed record. The directory
// may be new or may have been written by Kafka. The caller must hold the lock of the log directory.
func Open(o Options) (*Quorum, error) {
	q, err := Read(o)
	if err != nil {
		return nil, err
	}
	if err := q.Start(); err != nil {
		return nil, errors.Join(err, q.Close())
	}
	return q, nil
}

// Read reads the metadata log, which may be missing, chooses the Mode and changes no file. Image and Inspection are
// available afterwards. An error about corrupt data names the file, offset and record. The caller must hold the lock of
// the log directory, and must call Start or Close.
func Read(o Options) (*Quorum, error) {
	configured := o.resolve()
	p := o.peers
	disk := newWatchedFS(o.FS, p.FetchTimeout)
	store, img, err := metalog.Open(metalog.Options{
		FS:            disk,
		Dir:           o.Dir,
		NodeID:        o.NodeID,
		ClusterID:     o.ClusterID,
		Logger:        o.Logger,
		Now:           o.Now,
		SnapshotBytes: o.SnapshotBytes,
		Mode:          configured,
		Voters:        p.voters,
		DirectoryID:   p.DirectoryID,
		TakeOver:      p.TakeOver,
	})
	if err != nil {
		return nil, err
	}
	q := &Quorum{
		opts:         o,
		mode:         store.Mode(),
		disk:         disk,
		store:        store,
		log:          store.Log,
		state:        store.State,
		snapshots:    store.Snapshots,
		proposals:    newProposals(),
		learners:     learners{voters: map[Identity]VoterInfo{}},
		notify:       make(chan bool, 8),
		changing:     make(chan struct{}, 1),
		wake:         make(chan struct{}, 1),
		snapshotting: make(chan struct{}, 1),
		transferring: make(chan struct{}, 1),
		caughtUp:     make(chan struct{}),
		commits:      make(chan struct{}, 1),
		stop:         make(chan struct{}),
	}
	q.progress.reset()
	q.machine = &stateMachine{
		publisher: newPublisher(),
		now:       o.Now,
		applied:   q.applied,
		committed: q.recordCommit,
		onBroken:  func(error) {},
	}
	q.machine.image.Store(img)
	if !q.mode.Shared() { // the whole log is committed
		if err := q.replay(); err != nil {
			return nil, errors.Join(err, store.Close())
		}
	}
	q.readHistory()
	return q, nil
}

// Start repairs the files and joins the quorum. Unless the Mode is shared, this node is the leader when Start returns.
// The caller must call Close after an error.
func (q *Quorum) Start() error {
	q.machine.onBroken = q.opts.OnBroken
	if err := q.store.Prepare(); err != nil {
		return err
	}
	go q.machine.run()
	q.started = true
	q.completing.Go(q.commitProposals)
	q.completing.Go(q.completeProposals)
	if q.mode.Clustered() {
		q.done.Go(q.saveCommits)
	}
	switch q.mode {
	case mode.Standalone:
		return q.startStandalone()
	case mode.Observer:
		q.observe()
		return nil
	default:
		return q.startVoter()
	}
}

// Mode returns the part that this node plays in the quorum.
func (q *Quorum) Mode() mode.Mode { return q.mode }

// Inspection describes the files of the metadata log as Read found them.
func (q *Quorum) Inspection() metalog.Inspection { return q.store.Inspection() }

// AcceptLoss continues with a log that is shorter than the Inspection shows it once was. Call it before Start.
func (q *Quorum) AcceptLoss() error { return q.store.AcceptLoss() }

// TakeOver makes this node the only voter, whichever nodes voted before. directory is the id of its metadata directory.
// Call it before Start.
func (q *Quorum) TakeOver(directory uuid.UUID) { q.staleSnapshot.Store(q.store.TakeOver(directory)) }

// RemovedTopics returns those of the given topics for which the log has a RemoveTopicRecord.
func (q *Quorum) RemovedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	topics, err := q.LoggedTopics(ids)
	maps.DeleteFunc(topics, func(_ uuid.UUID, removed bool) bool { return !removed })
	return topics, err
}

// LoggedTopics returns those of the given topics that the log creates or removes, and for each whether it removes it.
func (q *Quorum) LoggedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	return q.store.LoggedTopics(ids)
}

// Trimmed reports whether the first records of the metadata log have been removed from this node, so that only a
// snapshot has their result.
func (q *Quorum) Trimmed() bool { return q.log.StartOffset() > 0 }

// replay applies the batches after the snapshot.
func (q *Quorum) replay() error {
	err := q.log.Replay(func(index uint64, batch record.Batch) error {
		q.machine.replayed = index
		return q.machine.apply(batch)
	})
	if q.machine.replayed == 0 { // raft has no batch to deliver again, so applied would not close the channel
		q.caughtUpOnce.Do(func() { close(q.caughtUp) })
	}
	return err
}

// Image returns the newest image.
func (q *Quorum) Image() *metadata.Image { return q.machine.image.Load() }

// NextOffset returns the offset of the next record in the log.
func (q *Quorum) NextOffset() int64 { return q.log.NextOffset() }

// LogEnd returns the end of the log, whose last batches may be uncommitted. It can stay past the Image indefinitely,
// because the batches of an election or a voter change advance the Image on only some nodes.
func (q *Quorum) LogEnd() OffsetAndEpoch {
	return q.log.EndOfEpoch(math.MaxInt32, q.snapshots.Newest().End)
}

// Subscribe calls f with the current Image and a Delta from the empty image, and then once for each change. The calls
// are made in order, one at a time, on the publisher's goroutine, and end with Close. f must not wait for a proposal or
// call Subscribe.
func (q *Quorum) Subscribe(f func(*metadata.Image, *metadata.Delta)) { q.machine.subscribe(f) }

func (q *Quorum) reportFailure() {
	if q.opts.OnFailure != nil {
		q.opts.OnFailure(fmt.Errorf("metadata log: %w", q.store.Err()))
	}
}

// Close stops raft and closes the files. All committed records are already durable. It may be called without Start, and
// more than once.
func (q *Quorum) Close() (err error) {
	if q.closed.Swap(true) {
		return nil
	}
	close(q.stop)
	// This waits for a voter change or a barrier, which raft would never complete after its Shutdown.
	q.changing <- struct{}{} // never released
	q.closeProposals()
	q.completing.Wait() // before raft stops, because it must commit the proposals in flight
	q.handOver()
	if q.raft != nil {
		err = q.raft.Shutdown().Error()
	}
	if q.observer != nil {
		q.observer.cancel()
		q.done.Wait() // before the publisher stops, because a snapshot waits for it
	}
	if q.started {
		q.machine.close()
	}
	q.done.Wait()
	if q.raft != nil || q.observer != nil { // Start got far enough to write
		q.store.RecordShutdown()
	}
	return errors.Join(err, q.store.Close())
}
