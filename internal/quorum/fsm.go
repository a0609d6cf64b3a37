package quorum

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A stateMachine holds the Image and implements raft.FSM. raft calls it from one goroutine, which only queues the
// committed batches. The publisher's goroutine applies them.
type stateMachine struct {
	now func() time.Time
	// image has only committed records, and none of an open transaction. After Read, only the publisher's goroutine
	// replaces it. It does so before it calls the subscribers, so image can be newer than what they have seen.
	image atomic.Pointer[metadata.Image]
	publisher
	changed broadcast // woken when a batch is committed or the leadership changes

	// applied is called with the index of each batch after it was published. onBroken is called once, with the error of
	// a batch that could not be applied.
	applied  func(index uint64)
	onBroken func(error)

	// committed is called with the index of each batch before it is published.
	committed func(index uint64)

	// replayed is the index up to which Read has applied the log. raft delivers those entries again.
	replayed uint64

	// mu guards the fields below. It is not held while subscribers are called.
	//
	// Invariant: broken is never reset, not even by a snapshot from the leader.
	mu struct {
		sync.Mutex
		transactions metadata.Transactions
		broken       error // set when a committed batch could not be applied
	}
}

// Apply implements raft.FSM. It returns a *publication, or nil for a batch that Read has already applied.
func (m *stateMachine) Apply(log *raft.Log) any {
	if log.Index <= m.replayed {
		m.applied(log.Index)
		return nil
	}
	// The commit is recorded and announced here, so that neither waits for slow subscribers.
	m.committed(log.Index)
	m.changed.wake()
	p := &publication{done: make(chan struct{})}
	m.enqueue(func() {
		if p.err = m.apply(record.Batch(log.Data)); p.err == nil {
			m.applied(log.Index)
		}
		close(p.done)
	})
	return p
}

// apply applies a batch and publishes the resulting image. After a batch has failed, all later ones fail too, because
// no later image could be trusted.
func (m *stateMachine) apply(batch record.Batch) error {
	if err := m.broken(); err != nil {
		return err
	}
	img, delta, err := m.next(batch)
	if err != nil {
		err = fmt.Errorf("metadata batch at offset %d: %w", batch.BaseOffset(), err)
		m.setBroken(err)
		m.onBroken(err)
		return err
	}
	if delta != nil {
		m.image.Store(img)
		m.publish(img, delta)
	}
	return nil
}

func (m *stateMachine) setBroken(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.broken = err
}

// broken returns the error that stopped the state machine, or nil.
func (m *stateMachine) broken() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.broken
}

// next returns the image after a batch. While a transaction is open there is no delta, and the image stays as it was
// before the transaction.
func (m *stateMachine) next(batch record.Batch) (*metadata.Image, *metadata.Delta, error) {
	all, err := metalog.DecodeBatch(batch)
	if err != nil {
		return nil, nil, err
	}
	records, open, err := m.resolveTransaction(all)
	allHeldBack := open && len(records) == 0
	if err != nil || allHeldBack {
		return nil, nil, err
	}
	return m.image.Load().Apply(records, batch.LastOffset(), batch.LeaderEpoch())
}

// resolveTransaction returns the records that take effect with a batch, including those that a transaction has held
// back.
func (m *stateMachine) resolveTransaction(all []metadata.Record) (records []metadata.Record, open bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if records, err = m.mu.transactions.Next(all); err != nil {
		return nil, false, err
	}
	return records, m.mu.transactions.Open(), nil
}

// subscribe adds a subscriber and brings it up to date.
func (m *stateMachine) subscribe(f func(*metadata.Image, *metadata.Delta)) {
	m.enqueue(func() {
		img := m.image.Load()
		f(img, metadata.DeltaOf(img))
		m.subscribers = append(m.subscribers, f)
		m.recordPublished(img) // it may come from the snapshot that Read has loaded
	})
	m.flush()
}

// replace installs an image and discards any open transaction.
func (m *stateMachine) replace(img *metadata.Image) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.image.Store(img)
	m.mu.transactions = metadata.Transactions{}
}

// transactionOpen reports whether the log ends inside a transaction.
func (m *stateMachine) transactionOpen() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.transactions.Open()
}

// Snapshot implements raft.FSM. The snapshot must reflect every earlier call of Apply, so the publisher captures it
// once it has applied those batches.
func (m *stateMachine) Snapshot() (raft.FSMSnapshot, error) {
	s := &stateSnapshot{taken: make(chan struct{})}
	m.enqueue(func() {
		s.take(m)
		close(s.taken)
	})
	return s, nil
}

// A stateSnapshot is an Image that is waiting to be written as a checkpoint.
type stateSnapshot struct {
	taken chan struct{} // closed when the fields below are set

	image *metadata.Image
	now   int64
	err   error
}

func (s *stateSnapshot) take(m *stateMachine) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// A snapshot replaces the log, so the image must have every batch. It lacks those after a failed batch, and those
	// of an open transaction.
	s.err = m.mu.broken
	if s.err == nil && m.mu.transactions.Open() {
		s.err = errors.New("a metadata transaction is open")
	}
	s.image = m.image.Load()
	s.now = m.now().UnixMilli()
}

// Persist implements raft.FSMSnapshot.
func (s *stateSnapshot) Persist(sink raft.SnapshotSink) error {
	<-s.taken // cannot block forever, because the publisher stops after raft
	if s.err != nil {
		return errors.Join(s.err, sink.Cancel())
	}
	return metalog.WriteSnapshot(sink, s.image, s.now)
}

// Release implements raft.FSMSnapshot.
func (s *stateSnapshot) Release() {}

// Restore implements raft.FSM. It replaces the Image with a snapshot from the leader. The publisher sends the
// difference to the subscribers after it has published all earlier batches.
func (m *stateMachine) Restore(r io.ReadCloser) error {
	img, err := metalog.ReadImage(r, m.image.Load().ClusterID)
	if err == nil {
		m.restore(img)
	}
	return err
}

func (m *stateMachine) restore(img *metadata.Image) {
	m.enqueue(func() {
		before := m.image.Load()
		m.replace(img)
		m.publish(img, metadata.Diff(before, img))
	})
}
