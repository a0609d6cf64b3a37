package replica

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file has what a leader does to a mirrored partition that is not being fetched: recovery, promotion and the end
// of a drill.

// asIdleMirror calls f if this broker leads the partition in the given epoch, clients cannot write to it, and it is not
// being fetched. Until f returns, the leader epoch stays, the topic stays mirrored and read-only, and no fetcher
// changes the log.
func (p *Partition) asIdleMirror(epoch int32, f func(*commitlog.Log, *PartitionState) error) error {
	p.follows.Lock()
	defer p.follows.Unlock()
	log, s, err := p.leading(epoch)
	if err != nil {
		return err
	}
	// The callers truncate the log or choose its next offsets, which must not interleave with clients or a fetcher.
	if !p.topic.mirror.Load().ReadOnly() || p.mirrorOrder(s) != nil {
		return errNotFollowing
	}
	return f(log, s)
}

// SetAsideMirrored sets aside the records from offset on, or the whole log. It returns the followers that may still
// have some of them. The caller must repeat it until there are none, because leader epochs may not tell those records
// from the next ones.
func (p *Partition) SetAsideMirrored(epoch int32, offset int64, whole bool, why string) (waitingFor []int32, _ error) {
	err := p.asIdleMirror(epoch, func(log *commitlog.Log, s *PartitionState) (err error) {
		if whole {
			offset = 0
		}
		truncates := log.Offsets().End > offset
		if truncates {
			err = p.truncate(log, discard.Truncation{
				Offset: offset,
				Fully:  whole,
				Reason: discard.Diverged,
				Detail: "gregor mirror recover: " + why,
			})
		}
		// The status describes the old log, and its Failure would keep the partition from being fetched again.
		p.mirror.Load().update(func(m *MirrorStatus) { *m = MirrorStatus{} })
		waitingFor = p.followersBeyond(s, log.Offsets().End, truncates)
		p.wakeAll()
		return err
	})
	return waitingFor, err
}

// DiscardDrill removes what was appended since a drill began. Its result is like that of SetAsideMirrored.
func (p *Partition) DiscardDrill(epoch int32) (waitingFor []int32, _ error) {
	err := p.asIdleMirror(epoch, func(log *commitlog.Log, s *PartitionState) (err error) {
		first, ok := p.drillStart(log)
		if !ok { // in this broker's metadata, no drill is ending, so the records must stay
			return errNotFollowing
		}
		truncates := log.Offsets().End > first
		if truncates {
			err = p.truncate(log, discard.Truncation{Offset: first, Reason: discard.Requested})
		}
		p.mirror.Load().update(func(m *MirrorStatus) { *m = MirrorStatus{} })
		waitingFor = p.followersBeyond(s, log.Offsets().End, truncates)
		p.wakeAll()
		return err
	})
	return waitingFor, err
}

// discardMissedDrill removes the records of a drill from a replica without a leader. Their epochs would win the
// election.
func (p *Partition) discardMissedDrill(log *commitlog.Log) error {
	if p.topic.mirror.Load() == nil {
		return nil
	}
	p.follows.Lock()
	defer p.follows.Unlock()
	first, ok := p.drillStart(log)
	hasDrillRecords := ok && first < log.Offsets().End
	// With a leader, DiscardDrill or the follower's truncation removes them.
	if !hasDrillRecords || p.State().assigned.Leader != metadata.NoLeader {
		return nil
	}
	return p.truncate(log, discard.Truncation{Offset: first, Reason: discard.Requested})
}

// drillStart returns the first offset of a drill that is ending or has ended. It is not PromotedAt if an unclean
// election has shortened the copy.
func (p *Partition) drillStart(log *commitlog.Log) (first int64, ok bool) {
	epoch, ok := p.topic.mirror.Load().DiscardedFrom(p.index, p.State().assigned.LeaderEpoch, log.LastRecordEpoch())
	if !ok {
		return 0, false
	}
	// The drill begins where the epochs before it end. The log returns -1 if it cannot tell.
	_, first = log.EpochEndOffset(epoch - 1)
	return max(first, log.Offsets().LogStart), first >= 0
}

// HasNoRecords reports whether the leader's log is known to have only markers and empty batches.
func (p *Partition) HasNoRecords() bool {
	log, _, err := p.LeaderLog()
	return err == nil && hasNoRecords(log)
}

func hasNoRecords(log *commitlog.Log) bool {
	const batchesMax = 100
	next := log.Offsets().LogStart
	for range batchesMax {
		if next >= log.Offsets().End {
			return len(log.Quarantine()) == 0 // a corrupt range may have had records
		}
		b, err := batchAt(log, next, commitlog.ReadLogEnd, nil)
		readable := err == nil && b != nil && b.Magic() >= 2 // the old formats have neither markers nor empty batches
		if !readable {
			return false
		}
		if hasRecords := !b.IsControl() && b.Count() > 0; hasRecords {
			return false
		}
		next = b.NextOffset()
	}
	return false
}

// followersBeyond returns the followers whose logs may reach beyond end. With forget, only their next fetches count.
func (p *Partition) followersBeyond(s *PartitionState, end int64, forget bool) (list []int32) {
	if s.leadership == nil {
		return nil
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	for i := range s.leadership.followers {
		r := &s.leadership.followers[i]
		if forget {
			// A position from before the truncation does not show that the follower has truncated too.
			p.progress.Lock()
			r.LogEnd = -1
			p.progress.Unlock()
			p.revisit()
		}
		if endUnknown := r.LogEnd < 0; endUnknown || r.LogEnd > end {
			list = append(list, r.ID)
		}
	}
	return list
}

// openTransactions lists the transactions that have no marker yet.
func openTransactions(log *commitlog.Log) (list []mirroring.Transaction) {
	for _, p := range log.ProducersInTransaction() {
		list = append(list, mirroring.Transaction{ProducerID: p.ProducerID, FirstOffset: p.TxnStartOffset})
	}
	return list
}

// OpenTransactions lists the transactions of the partition that have no marker yet. It waits for the log only if there
// may be any.
func (p *Partition) OpenTransactions() []mirroring.Transaction {
	log := p.log.Load()
	// An open transaction keeps the last stable offset below the log end offset.
	if log == nil || log.Offsets().Limit(commitlog.ReadCommitted) == log.Offsets().End {
		return nil
	}
	return openTransactions(log)
}

// EndCopiedProducers is a leader's part of a promotion. It aborts the open transactions, and clears the state of the
// producers whose IDs this cluster may use too. It returns when that is committed, with the first offset that was not
// copied, and the number of markers from there on.
func (p *Partition) EndCopiedProducers(
	ctx context.Context,
	epoch int32,
	mayIssue func(id int64) bool,
) (promotedAt, markerCount int64, _ error) {
	var end int64
	tenure := p.Tenure() // before the append; see Tenure
	err := p.asIdleMirror(epoch, func(log *commitlog.Log, s *PartitionState) (err error) {
		t := p.topic.mirror.Load()
		promotes := t.State == mirroring.Promoting && !t.EndsDrill()
		// The markers must have the promotion's leader epoch or a later one, by which they are told from copied
		// batches.
		if !promotes || s.LeaderEpoch < t.Epoch {
			return errNotFollowing
		}
		_, promotedAt = log.EpochEndOffset(t.Epoch - 1)
		copied := log.Producers()
		markers := endingMarkers(copied, mayIssue, log.Offsets().End, s.LeaderEpoch, time.Now().UnixMilli())
		if len(markers) > 0 {
			err = p.appendFetched(log, markers, s.LeaderEpoch, log.AppendMirrored)
			p.publishMirrored(log, s, 0, 0)
		}
		if err == nil && invariant.Enabled() {
			invariant.Assert(p.checkCopiedTransactionsEnded(log, copied))
		}
		end = log.Offsets().End
		// The source can no longer supply the offsets that a power loss has taken, and they must not be assigned again.
		if err == nil && log.NeedsRole() {
			err = log.ContinueAt(end, s.LeaderEpoch)
			p.publishMirrored(log, s, 0, 0)
		}
		if err == nil && s.leadership == nil {
			err = log.FlushTo(end) // no other replica has the markers
		}
		return err
	})
	if err != nil {
		return -1, 0, err
	}
	return promotedAt, end - promotedAt, p.AwaitCommitted(ctx, tenure, end, time.Now().Add(mirrorCommitTimeout))
}

// checkCopiedTransactionsEnded checks a log after the markers of a promotion, given its producers from before them.
// Invariant: none of their transactions is still open. No coordinator of this cluster would end it, so it would block
// read_committed consumers.
func (p *Partition) checkCopiedTransactionsEnded(log *commitlog.Log, copied []commitlog.ProducerInfo) error {
	for _, open := range log.ProducersInTransaction() {
		isSame := func(c commitlog.ProducerInfo) bool {
			return c.ProducerID == open.ProducerID && c.TxnStartOffset == open.TxnStartOffset
		}
		if slices.ContainsFunc(copied, isSame) {
			return fmt.Errorf("%v: the transaction of producer %d from offset %d is still open after the promotion",
				p.ID(), open.ProducerID, open.TxnStartOffset)
		}
	}
	return nil
}

// forgetCopiedProducers must be called before batches up to the given leader epoch are appended, except by
// EndCopiedProducers. The markers of a promotion clear only the producers that its leader knows. Another replica may
// know more, because it once had records below the log start offset, so each replica forgets them when its log passes
// the promotion.
func (p *Partition) forgetCopiedProducers(log *commitlog.Log, epoch int32) error {
	promotion := p.topic.promotion.Load()
	beforePromotion := promotion == 0 || epoch < promotion
	// Once the log has a batch from after the promotion, these IDs may belong to this cluster's own producers.
	if beforePromotion || log.HasWrittenSince(promotion) {
		return nil
	}
	img := p.topic.manager.Image()
	cluster := mirrorstate.ClusterOf(img)
	return log.ForgetProducers(promotion, func(id int64) bool { return cluster.MayIssue(id, img.NextProducerID) })
}

// lastEpoch returns the leader epoch of the last whole batch of a set, or NoEpoch.
func lastEpoch(set []byte) int32 {
	epoch := int32(NoEpoch)
	for b, err := range record.Batches(set) {
		if err == nil {
			epoch = b.LeaderEpoch()
		}
	}
	return epoch
}

// mirrorCommitTimeout is how long one attempt of a promotion or a restore waits for the followers.
const mirrorCommitTimeout = 5 * time.Second

// endingMarkers returns the abort markers of a promotion, from an offset on. A replica forgets a producer's batches
// when a marker changes its epoch, and accepts any epoch from its leader. So a marker in epoch 0 after one in another
// epoch clears a producer. A marker that ends no transaction has no timestamp, which makes it a placeholder that
// consumers do not get.
func endingMarkers(
	producers []commitlog.ProducerInfo,
	mayIssue func(int64) bool,
	offset int64,
	leaderEpoch int32,
	now int64,
) (set []byte) {
	add := func(id int64, epoch int16, coordinatorEpoch int32, endsTransaction bool) {
		timestamp := int64(-1)
		if endsTransaction {
			timestamp = now
		}
		set = append(set, record.EndTxnMarker(record.EndTxn{
			Type:             record.ControlAbort,
			ProducerID:       id,
			ProducerEpoch:    epoch,
			CoordinatorEpoch: coordinatorEpoch,
			Timestamp:        timestamp,
			BaseOffset:       offset,
			LeaderEpoch:      &leaderEpoch,
		})...)
		offset++
	}
	for _, p := range producers {
		open := p.TxnStartOffset >= 0
		hasState := p.ProducerEpoch != 0 || p.LastSequence >= 0 || p.CoordinatorEpoch > 0
		// With the copied state, a local producer that gets the same ID would be fenced or taken for a duplicate.
		clears := mayIssue(p.ProducerID) && (open || hasState)
		// The marker in epoch 0 clears nothing unless it changes the epoch, so one in a higher epoch must come first.
		needsEpochChange := clears && p.ProducerEpoch == 0
		if open || needsEpochChange {
			add(p.ProducerID, min(p.ProducerEpoch, math.MaxInt16-1)+1, max(p.CoordinatorEpoch, 0), open)
		}
		if clears {
			add(p.ProducerID, 0, 0, false)
		}
	}
	return set
}
