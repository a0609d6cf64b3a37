package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Source sends an observer's requests to a voter, gregor's or Kafka's, at the host:port of its controller listener.
// It is called by one goroutine. It returns ErrOtherCluster for a voter of another cluster.
type Source interface {
	Fetch(ctx context.Context, address string, r FetchRequest) (FetchResponse, error)
	FetchSnapshot(ctx context.Context, address string, r SnapshotRequest) (SnapshotResponse, error)
}

// observerWait is how long the leader may delay the response to an observer that has caught up. Kafka uses the same
// value.
const observerWait = 500 * time.Millisecond

// An observer replicates the metadata log from the leader and applies the committed batches. It does not run raft and
// has no vote. It corresponds to Kafka's KafkaRaftClient on a node that is not a voter (docs/decisions/0020).
type observer struct {
	q *Quorum
	// leader is never nil, and its epoch decreases only in checkOlderLeader. The observer's goroutine stores a new
	// leader only after it has written that leader to quorum-state.
	leader atomic.Pointer[LeaderAndEpoch]
	cancel context.CancelFunc

	// highWatermark is the leader's, so it can exceed the end of this log. It is not stored, so it can also be below
	// applied.
	highWatermark atomic.Int64 // the highest high watermark received, or -1

	// The following fields belong to the observer's goroutine.
	//
	// Invariant: applied.Offset never decreases, and is at most the log end offset.
	address   string         // target of the next request
	turn      int            // position in the round robin over Quorum.Addresses
	applied   OffsetAndEpoch // all earlier batches are committed and queued for the publisher
	older     olderLeader
	responded bool      // a leader has responded at least once
	since     time.Time // time of the last successful fetch or the last warning
}

// observe starts the observer. No batch after the snapshot is applied until the leader has reported a high watermark
// above it.
func (q *Quorum) observe() {
	ctx, cancel := context.WithCancel(context.Background())
	o := &observer{q: q, cancel: cancel, applied: q.snapshots.Newest().End, since: q.opts.Now()}
	o.highWatermark.Store(-1)
	o.leader.Store(&LeaderAndEpoch{ID: metalog.NoNode, Epoch: q.state.Epoch()})
	o.nextAddress()
	q.observer = o
	q.log.ReleaseReplayed()
	q.done.Go(func() { o.run(ctx) })
}

func (o *observer) run(ctx context.Context) {
	o.q.writeCompanions()
	for ctx.Err() == nil {
		o.advance(ctx)
		if o.q.store.Err() != nil {
			o.q.reportFailure()
			return
		}
		select {
		case <-o.q.wake:
			o.q.maybeSnapshot()
		default:
		}
	}
}

// advance repeats step until it succeeds, a search finds a new leader, the log fails, or ctx ends.
func (o *observer) advance(ctx context.Context) {
	s := o.prepareSearch(ctx)
	for s.ctx.Err() == nil {
		err := o.step(s.ctx)
		if err == nil || o.q.store.Err() != nil {
			break
		}
		s.start()
		o.backOff(s.ctx, err)
	}
	if found := s.end(o.q); found != nil {
		o.address = cmp.Or(o.updateLeader(*found), o.address)
	}
}

// warnInterval is how long a node fails to reach the controllers before it logs a warning, and before it repeats the
// warning.
const warnInterval = 10 * time.Second

// backOff waits after a failed fetch, and logs the failure at most once per warnInterval.
func (o *observer) backOff(ctx context.Context, why error) {
	if now := o.q.opts.Now(); now.Sub(o.since) >= warnInterval && ctx.Err() == nil {
		o.since = now
		o.q.opts.Logger.Warn("cannot fetch the metadata log from the controllers", "err", why)
	}
	_ = backoff.Sleep(ctx, o.q.opts.peers.RetryBackoff) // advance checks ctx
}

// step sends one fetch request and handles the response.
func (o *observer) step(ctx context.Context) error {
	q := o.q
	address := o.address
	r := FetchRequest{
		Replica:       q.identity(),
		Epoch:         o.leader.Load().Epoch,
		From:          o.endOfEpoch(math.MaxInt32),
		HighWatermark: o.highWatermark.Load(),
		MaxBytes:      q.opts.peers.FetchBytes,
		MaxWait:       observerWait,
	}
	within, cancel := context.WithTimeout(ctx, observerWait+q.opts.peers.RequestTimeout)
	defer cancel()
	a, err := q.opts.peers.Source.Fetch(within, address, r)
	// Once a leader of this cluster has responded, the directories are right, and only this address is wrong.
	if errors.Is(err, ErrOtherCluster) && !o.responded {
		q.store.Fail(fmt.Errorf("%s: %w: the log directories of this node belong to cluster %s",
			address, err, q.opts.ClusterID))
	}
	o.checkOlderLeader(a.Leader, address)
	leader := o.updateLeader(a.Leader)
	// Only the leader of the requested epoch may append to this log or truncate it.
	if err == nil && a.Leader.Epoch != r.Epoch {
		err = fmt.Errorf("the response has epoch %d, but the request had epoch %d", a.Leader.Epoch, r.Epoch)
	}
	if err == nil {
		err = o.handle(ctx, &r, &a)
	}
	switch {
	case err == nil:
		o.responded = true
		o.since = q.opts.Now()
		q.succession.record(a.Leader.ID, a.Leader.Epoch)
		return nil
	case leader != "" && a.Leader.Epoch > r.Epoch: // a new leader is tried without a backoff
		o.address = leader
		return nil
	case leader != "" && leader != address:
		o.address = leader
	default:
		o.nextAddress()
	}
	return fmt.Errorf("%s: %w", address, err)
}

// nextAddress selects the next controller that may know the leader.
func (o *observer) nextAddress() {
	all := o.q.Addresses()
	o.address = all[o.turn%len(all)]
	o.turn++
}

// updateLeader records the leader that a voter has reported. It returns the leader's address, or "" if the report is
// stale.
func (o *observer) updateLeader(l LeaderAndEpoch) (address string) {
	known := *o.leader.Load()
	stale := l.Epoch < max(known.Epoch, 1) // the epoch is 0 if there was no response
	// An epoch has one leader, so a voter that does not know it must not make this node forget it.
	nothingNew := l.Epoch == known.Epoch && l.ID == metalog.NoNode
	if stale || nothingNew {
		return ""
	}
	located, _, _ := o.q.locate(l.ID)
	// The configured address takes precedence.
	if l.Address == "" || slices.Contains(o.q.opts.peers.Voters, Voter{l.ID, located}) {
		l.Address = located
	}
	if l != known && o.q.state.RecordLeader(l.ID, l.Epoch) == nil { // a write error stops the observer
		o.leader.Store(&l)
		o.q.leaderChanges.wake()
		onlyAddressChanged := l.ID == known.ID && l.Epoch == known.Epoch
		if l.ID != metalog.NoNode && !onlyAddressChanged {
			o.q.logLeader(l.ID, l.Epoch)
		}
	}
	return l.Address
}

func (o *observer) endOfEpoch(epoch int32) OffsetAndEpoch {
	return o.q.log.EndOfEpoch(epoch, o.q.snapshots.Newest().End)
}

// handle acts on a response from the leader.
func (o *observer) handle(ctx context.Context, r *FetchRequest, a *FetchResponse) error {
	// This comes first, because a leader that lacks committed batches of this log must not change it.
	if err := o.q.log.CheckLeader(a.Ancestry); err != nil {
		return err
	}
	switch {
	case a.Diverging != nil:
		return o.truncate(r.From, *a.Diverging)
	case a.Snapshot != nil:
		return o.restore(ctx, r, *a.Snapshot)
	}
	if err := o.q.log.AppendFetched(a.Batches, r.From, r.Epoch); err != nil {
		return err
	}
	o.q.activity.received.Observe(float64(max(0, o.q.log.NextOffset()-r.From.Offset)))
	o.highWatermark.Store(max(o.highWatermark.Load(), a.HighWatermark))
	err := o.applyTo(a.HighWatermark)
	if err != nil {
		o.q.store.Fail(err)
	}
	return err
}

// applyTo queues the batches below highWatermark for the publisher.
func (o *observer) applyTo(highWatermark int64) error {
	for index := o.q.log.IndexAt(o.applied.Offset); ; index++ {
		end, ok := o.q.log.EndOf(index)
		if !ok || end.Offset > highWatermark {
			return nil
		}
		var entry raft.Log
		if err := o.q.log.GetLog(index, &entry); err != nil {
			return err
		}
		o.q.recordCommit(index)
		if entry.Type == raft.LogCommand { // as on a voter, raft's own entries do not reach the state machine
			o.q.machine.Apply(&entry)
		}
		o.applied = end
	}
}

// truncate removes the batches that the leader does not have. An earlier leader sent them before they were committed.
func (o *observer) truncate(end, leaders OffsetAndEpoch) error {
	// The logs can match only as far as both have batches of that epoch.
	to := min(o.endOfEpoch(leaders.Epoch).Offset, leaders.Offset)
	switch committed := o.q.log.Committed(); {
	case to < committed.Offset || leaders.Epoch < committed.Epoch:
		// The leader lacks committed batches, or their whole epoch. This log may be their last copy, so the node stops.
		return o.q.log.Diverge(fmt.Sprintf("the leader's log diverges from it at offset %d (epoch %d)",
			leaders.Offset, leaders.Epoch))
	case to >= end.Offset:
		// Nothing would be removed, and without an error the same fetch would be repeated without a backoff.
		return fmt.Errorf("the leader reports a divergence at offset %d, but this log ends at offset %d",
			to, end.Offset)
	}
	if invariant.Enabled() {
		invariant.Assert(o.checkKeepsApplied(to))
	}
	return o.q.log.DeleteRange(o.q.log.IndexAt(to), math.MaxUint64)
}

// checkKeepsApplied checks that a truncation at an offset removes no applied batch. The image cannot take one back.
func (o *observer) checkKeepsApplied(offset int64) error {
	if offset < o.applied.Offset {
		return fmt.Errorf("the metadata log is truncated at offset %d, but is applied up to %v", offset, o.applied)
	}
	return nil
}

// restore downloads a snapshot from the leader. If the snapshot is valid, it replaces the log.
func (o *observer) restore(ctx context.Context, r *FetchRequest, end OffsetAndEpoch) error {
	q := o.q
	// The snapshot replaces the log and the image, so an older one would take back what the subscribers have seen.
	goesBack := end.Offset <= o.applied.Offset || end.Epoch < o.applied.Epoch
	afterLeadersEpoch := end.Epoch > r.Epoch // no leader has batches of a later epoch than its own
	if goesBack || afterLeadersEpoch {
		return fmt.Errorf("snapshot %v is not between the applied offset %d (epoch %d) and the leader's epoch %d",
			end, o.applied.Offset, o.applied.Epoch, r.Epoch)
	}
	b, err := o.download(ctx, SnapshotRequest{
		Replica:  r.Replica.NodeID,
		Epoch:    r.Epoch,
		Snapshot: end,
		MaxBytes: q.opts.peers.FetchSnapshotBytes,
	})
	if err != nil {
		return fmt.Errorf("snapshot %v: %w", end, err)
	}
	img, err := q.snapshots.InstallFetched(end, b)
	if err != nil {
		return fmt.Errorf("snapshot %v: %w", end, err)
	}
	o.applied = end
	q.machine.restore(img)
	return q.store.Tidy()
}

func (o *observer) download(ctx context.Context, r SnapshotRequest) (b []byte, err error) {
	p := o.q.opts.peers
	for {
		within, cancel := context.WithTimeout(ctx, p.RequestTimeout)
		a, err := p.Source.FetchSnapshot(within, o.address, r)
		cancel()
		if err != nil {
			return nil, err
		}
		b = append(b, a.Bytes...)
		r.Position = int64(len(b))
		switch {
		case len(a.Bytes) == 0 || r.Position > a.Size || a.Size > metalog.CheckpointSizeMax:
			// Without these limits, a faulty leader could keep this loop running, or use up the memory.
			return nil, fmt.Errorf("invalid chunk of %d bytes that ends at byte %d of %d",
				len(a.Bytes), r.Position, a.Size)
		case r.Position == a.Size:
			return b, nil
		}
	}
}

// snapshot writes a snapshot of the applied batches and removes them from the log, as raft does for a voter.
func (o *observer) snapshot() error {
	q := o.q
	q.machine.flush() // the image must have every batch up to o.applied
	// The image lacks the records of an open transaction, which would be lost with their batches.
	if q.machine.transactionOpen() || o.applied == q.snapshots.Newest().End {
		return raft.ErrNothingNewToSnapshot
	}
	index := q.log.IndexAt(o.applied.Offset) - 1
	state, stateErr := q.machine.Snapshot()
	term := uint64(o.applied.Epoch)
	sink, err := q.snapshots.Create(raft.SnapshotVersionMax, index, term, raft.Configuration{}, 0, nil)
	if err := cmp.Or(stateErr, err); err != nil {
		return err
	}
	if err := state.Persist(sink); err != nil {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(o.checkSnapshotCovers(index))
	}
	return q.log.DeleteRange(0, index)
}

// checkSnapshotCovers checks that the entries up to index, which are about to be removed, are in the newest snapshot,
// and that this snapshot ends where the image does.
func (o *observer) checkSnapshotCovers(index uint64) error {
	s := o.q.snapshots.Newest()
	if s.Index < index || s.End.Offset != o.applied.Offset {
		return fmt.Errorf("entries up to %d (%v) are removed, but the newest snapshot ends with entry %d (%v)",
			index, o.applied, s.Index, s.End)
	}
	return nil
}
