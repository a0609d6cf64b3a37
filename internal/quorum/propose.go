package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// ErrStale is returned for a proposal whose Tail is stale, because other records were proposed after it or some of
// its records have failed. The caller must generate the records again from a new Tail.
var ErrStale = errors.New("proposal is based on stale metadata")

// ErrNotLeader is returned for a proposal on a node that is not the leader or has lost the leadership.
var ErrNotLeader = errors.New("this node is not the leader of the metadata quorum")

// ErrOutcomeUnknown accompanies ErrNotLeader or ErrClosed if the records may be in the log, so that the next leader may
// commit them. Without it, those two errors mean that the records will never be committed.
var ErrOutcomeUnknown = errors.New("the change may still take effect")

func outcomeUnknown(cause error) error { return fmt.Errorf("%w; %w", cause, ErrOutcomeUnknown) }

// errPaused is returned for a proposal during PauseWrites. Callers retry it, as they do during an election.
var errPaused = fmt.Errorf("%w: gregor cluster recover has paused all changes of the metadata", ErrNotLeader)

// inFlightMax limits the number of proposals that are not published yet.
const inFlightMax = 64

// proposalBatchSizeMax limits the bytes of the proposals that share a batch. A larger proposal gets a batch of its own.
const proposalBatchSizeMax = 1 << 20

// A Tail is the metadata including all proposed records, committed or not, and the offset of the next record. Records
// that are generated from it build on all earlier proposals.
type Tail struct {
	Image      *metadata.Image
	NextOffset int64
	Epoch      int32 // the epoch of this node's leadership
	version    uint64
}

// proposals holds the proposals that are not published yet. They form one chain: if one fails, all later ones fail too,
// and no new proposal is accepted until the last of them has completed.
type proposals struct {
	slots   chan struct{}       // one token for each proposal in flight
	queued  chan *proposalBatch // batches not yet passed to raft, in order
	decided chan *proposalBatch // batches that are committed or have failed, in order

	committing chan struct{} // holds a token while raft commits a batch or the leadership is transferred

	// mu is held only for the time it takes to queue a proposal.
	//
	// Invariant: last is nil exactly if no proposal is in flight, and then failure and tail.Image are nil too.
	//
	// Invariant: tail.version never decreases. Each proposal, failure, pause and new epoch raises it, so at most one
	// proposal is accepted for each version. Publishing a batch does not raise it.
	mu struct {
		sync.Mutex
		closed  bool
		last    *proposalBatch
		tail    Tail  // its Image is nil if no proposal is in flight; the published Image is the tail then
		failure error // error of the first failed proposal, while any is in flight

		pausedUntil time.Time // see PauseWrites
	}
}

// A proposalBatch is the proposals that arrived while the previous batch was being committed. They are stored and
// published as one batch, so they share a write, a sync and a round trip.
type proposalBatch struct {
	// proposals.mu guards these fields until sealed is set. After that they do not change.
	batches []record.Batch
	size    int
	sealed  bool

	publication *publication  // set once it is committed
	done        chan struct{} // closed when the batch is published or has failed
	err         error
}

func newProposals() proposals {
	return proposals{
		slots:      make(chan struct{}, inFlightMax),
		queued:     make(chan *proposalBatch, inFlightMax),
		decided:    make(chan *proposalBatch, inFlightMax),
		committing: make(chan struct{}, 1),
	}
}

// accepts reports whether another proposal can join the batch.
func (c *proposalBatch) accepts(batch record.Batch) bool {
	if c == nil || c.sealed {
		return false
	}
	fits := c.size+len(batch) <= proposalBatchSizeMax
	// A batch has one epoch, by which the log rejects a proposal that was generated under an earlier leadership.
	sameEpoch := c.batches[0].LeaderEpoch() == batch.LeaderEpoch()
	return fits && sameEpoch
}

// errStalledLeader ends the wait for a proposal when the leader is suspended, so that the caller can turn to the next
// one.
var errStalledLeader = fmt.Errorf("%w: its disk is not responding", ErrNotLeader)

// waiter returns a function that waits until the batch is published. If ctx ends or giveUp is woken first, the batch
// may still be committed.
func (c *proposalBatch) waiter(giveUp *broadcast) func(context.Context) error {
	return func(ctx context.Context) error {
		// A known result takes precedence, because the select below chooses at random among ready cases.
		select {
		case <-c.done:
			return c.err
		default:
		}
		select {
		case <-c.done:
			return c.err
		case <-giveUp.next():
			return outcomeUnknown(errStalledLeader)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Tail returns the state that the next proposal must build on.
func (q *Quorum) Tail() Tail {
	m := &q.proposals.mu
	m.Lock()
	defer m.Unlock()
	t := m.tail
	if t.Image == nil { // no proposal is in flight
		t.Image = q.Image()
		t.NextOffset = q.log.NextOffset()
	}
	return t
}

// Propose proposes records that were generated from t. It returns a function that waits until they are committed and
// all subscribers have seen them. Without records, that function waits for the proposals that t includes.
//
// An error from Propose means that nothing has changed; it rejects records that cannot be applied to t. After an error
// from wait, the records may still have been committed. ctx limits the wait for room in the queue.
func (q *Quorum) Propose(
	ctx context.Context,
	t Tail,
	records []metadata.Record,
) (wait func(context.Context) error, err error) {
	if !q.Leads() {
		return nil, ErrNotLeader
	}
	if len(records) == 0 {
		return q.awaitTail(t)
	}
	if q.proposals.paused() {
		return nil, errPaused
	}
	// The records are applied before they are proposed, because a committed batch that cannot be applied would stop the
	// state machine of every node.
	next := Tail{NextOffset: t.NextOffset + int64(len(records))}
	if next.Image, _, err = t.Image.Apply(records, next.NextOffset-1, t.Image.Epoch); err != nil {
		return nil, err
	}
	return q.submit(ctx, t, next, records, &q.suspensions)
}

// PauseWrites rejects proposals on this node for the given time, and waits for those in flight. A later call replaces
// the time, so 0 ends the pause. The node keeps its role, and serves fetches and elections.
func (q *Quorum) PauseWrites(ctx context.Context, d time.Duration) error {
	m := &q.proposals.mu
	m.Lock()
	m.pausedUntil = time.Now().Add(d)
	m.tail.version++ // stops a proposal that has already passed the check
	last := m.last
	m.Unlock()
	if last == nil {
		return nil
	}
	select {
	case <-last.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *proposals) paused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.mu.pausedUntil)
}

// awaitTail returns a function that waits for the proposals in flight. A response that was computed from them must not
// be sent earlier.
func (q *Quorum) awaitTail(t Tail) (func(context.Context) error, error) {
	m := &q.proposals.mu
	m.Lock()
	defer m.Unlock()
	// t may include proposals that have failed since, and the caller's response would then rest on them.
	if m.tail.version != t.version {
		return nil, ErrStale
	}
	if m.last == nil {
		return func(context.Context) error { return nil }, nil
	}
	return m.last.waiter(&q.suspensions), nil
}

// submit proposes records on top of t, and makes next the new Tail. Waking giveUp ends any wait.
func (q *Quorum) submit(
	ctx context.Context,
	t, next Tail,
	records []metadata.Record,
	giveUp *broadcast,
) (func(context.Context) error, error) {
	if err := errors.Join(ctx.Err(), q.machine.broken()); err != nil {
		return nil, err
	}
	batch, err := metalog.ProposedBatch(
		records,
		t.Image.Feature(metadata.MetadataVersion),
		t.Epoch,
		q.opts.Now().UnixMilli(),
	)
	if err != nil {
		return nil, err
	}
	if len(batch) > metalog.BatchSizeMax {
		return nil, fmt.Errorf("%d metadata records take %d bytes, which exceeds the batch size limit of %d",
			len(records), len(batch), metalog.BatchSizeMax)
	}
	select {
	case q.proposals.slots <- struct{}{}:
	case <-giveUp.next():
		return nil, errStalledLeader
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c, err := q.enqueue(t, next, batch)
	if err != nil {
		<-q.proposals.slots
		return nil, err
	}
	return c.waiter(giveUp), nil
}

// enqueue adds a proposal to the last batch or to a new one. It fails unless t is still the newest Tail.
func (q *Quorum) enqueue(t, next Tail, batch record.Batch) (*proposalBatch, error) {
	m := &q.proposals.mu
	m.Lock()
	defer m.Unlock()
	switch {
	case m.closed:
		return nil, ErrClosed
	case m.failure != nil: // the tail includes records that may not be in the log
		return nil, m.failure
	case m.tail.version != t.version: // the records were generated without a later proposal, failure, pause or epoch
		return nil, ErrStale
	}
	if !m.last.accepts(batch) {
		m.last = &proposalBatch{done: make(chan struct{})}
		q.proposals.queued <- m.last // does not block, because the proposal holds a slot
	}
	m.last.batches = append(m.last.batches, batch)
	m.last.size += len(batch)
	next.version = t.version + 1
	next.Epoch = t.Epoch
	m.tail = next
	return m.last, nil
}

// commitProposals passes one batch at a time to raft, until closeProposals.
func (q *Quorum) commitProposals() {
	defer close(q.proposals.decided)
	for c := range q.proposals.queued {
		if c.err = q.commitBatch(c); c.err != nil {
			q.proposals.fail(c.err)
		}
		q.proposals.decided <- c
	}
}

// commitBatch passes a batch to raft and waits for the commit. It fails at once if an earlier batch has failed.
func (q *Quorum) commitBatch(c *proposalBatch) error {
	switch err := q.proposals.seal(c); {
	case errors.Is(err, ErrOutcomeUnknown): // that holds for the earlier batch, but this one never reaches the log
		return ErrNotLeader
	case err != nil:
		return err
	}
	batch, err := metalog.JoinProposed(c.batches)
	if err != nil {
		return err
	}
	// A leadership transfer takes this token, so that no batch is appended while it looks for a voter with the whole
	// log.
	q.proposals.committing <- struct{}{}
	defer func() { <-q.proposals.committing }()
	began := time.Now()
	records := record.Batch(batch).Count()
	future := q.raft.Apply(batch, 0)
	if err := future.Error(); err != nil {
		return q.explain(err)
	}
	q.activity.committed(records, time.Since(began))
	c.publication = future.Response().(*publication)
	if invariant.Enabled() {
		invariant.Assert(q.checkCommitted(future.Index(), c.batches[0].LeaderEpoch()))
	}
	return nil
}

// checkCommitted checks the entry of a proposal that is going to be acknowledged. It has the epoch in which its records
// were generated, and the log knows it to be committed, so that no later leader can truncate it.
func (q *Quorum) checkCommitted(index uint64, epoch int32) error {
	end, ok := q.log.EndOf(index)
	if !ok {
		return nil // a snapshot has already replaced it
	}
	committed := q.log.Committed().OffsetAndEpoch
	if end.Epoch != epoch || committed.Before(end) {
		return fmt.Errorf("a proposal of epoch %d is acknowledged at %v, and the log is committed up to %v",
			epoch, end, committed)
	}
	return nil
}

// seal closes a batch to further proposals. It returns the error of an earlier batch that has failed.
func (p *proposals) seal(c *proposalBatch) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.sealed = true
	return p.mu.failure
}

// fail fails all proposals in flight and invalidates every Tail that includes them.
func (p *proposals) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.failure = err
	p.mu.tail.version++
}

// completeProposals waits for each batch to be published, in order, and wakes its callers. Later batches are committed
// meanwhile.
func (q *Quorum) completeProposals() {
	for c := range q.proposals.decided {
		if c.err == nil {
			<-c.publication.done
			if c.err = c.publication.err; c.err != nil {
				q.proposals.fail(c.err)
			}
		}
		q.proposals.reply(c)
		// Each proposal in the batch holds one slot.
		for range c.batches {
			<-q.proposals.slots
		}
	}
}

func (p *proposals) reply(c *proposalBatch) {
	m := &p.mu
	m.Lock()
	defer m.Unlock()
	if invariant.Enabled() {
		invariant.Assert(p.checkChainLocked(c))
	}
	if m.last == c { // batches complete in order, so none is in flight
		if m.failure != nil {
			m.tail.version++ // invalidates the Tails that were taken since the failure
		}
		m.tail.Image = nil
		m.last = nil
		m.failure = nil
	}
	close(c.done)
}

// checkChainLocked checks a batch that completes. Its failure is recorded for the later proposals, which build on it,
// and the last batch in flight succeeds only if all earlier ones have.
func (p *proposals) checkChainLocked(c *proposalBatch) error {
	m := &p.mu
	switch {
	case m.last == nil:
		return errors.New("a batch of proposals completes, although none is in flight")
	case c.err != nil && m.failure == nil:
		return fmt.Errorf("later proposals can build on a batch that has failed: %w", c.err)
	case c == m.last && c.err == nil && m.failure != nil:
		return fmt.Errorf("a batch of proposals succeeds after an earlier one has failed: %w", m.failure)
	}
	return nil
}

// explain translates an error from raft or the store to this package's errors.
func (q *Quorum) explain(err error) error {
	failed := q.store.Err()
	switch {
	case errors.Is(err, raft.ErrRaftShutdown):
		return outcomeUnknown(ErrClosed)
	case failed != nil: // raft steps down after a failed write, so its error may hide the cause
		return fmt.Errorf("metadata log: %w", failed)
	case errors.Is(err, raft.ErrLeadershipLost): // raft has appended the entry
		return outcomeUnknown(fmt.Errorf("%w: %w", ErrNotLeader, err))
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, metalog.ErrEpochChanged):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}

// beginEpoch invalidates every Tail, because other nodes may have led since it was taken. Later proposals carry this
// epoch, and the log rejects them in any other.
func (q *Quorum) beginEpoch(epoch int32) {
	m := &q.proposals.mu
	m.Lock()
	defer m.Unlock()
	m.tail.version++
	m.tail.Epoch = epoch
}

// closeProposals rejects new proposals. Those in flight still complete.
func (q *Quorum) closeProposals() {
	m := &q.proposals.mu
	m.Lock()
	defer m.Unlock()
	m.closed = true
	close(q.proposals.queued)
}
