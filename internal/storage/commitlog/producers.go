package commitlog

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// Types of package producer that appear in the API of Log.
type (
	ProducerInfo      = producer.Info
	VerificationGuard = producer.VerificationGuard
)

// replayProducers returns the producer state at end, from the newest usable snapshot and the batches after it.
func (l *Log) replayProducers(
	snapshots *producer.Snapshots,
	budget *producer.Budget,
	recorded txnindex.Recorded,
	segments []*segment.Segment,
	end int64,
) (*producer.State, error) {
	snapshots.Budget = budget // not in a copy, because the replay removes corrupt files
	defer func() { snapshots.Budget = nil }()
	state, err := producer.Replay(snapshots, segments, recorded.List(), segments[0].BaseOffset(), end)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", l.partition, err)
	}
	return state, nil
}

// expiryCutoff returns the timestamp at or before which a producer's last write makes it expire.
func (l *Log) expiryCutoff(now time.Time) int64 {
	return now.UnixMilli() - time.Duration(l.expiration.Load()).Milliseconds()
}

// resetProducersLocked rebuilds the producer state after a truncation to next. ongoing are the transactions that are
// known to continue after a corrupt range. An empty state is rebuilt too, because the truncation may have removed the
// marker of a producer that has expired or was forgotten.
func (l *Log) resetProducersLocked(next *Offsets, ongoing []segment.OpenTxn) error {
	if err := l.mu.snapshots.RemoveIf(func(offset int64) bool { return offset > next.End }); err != nil {
		return err
	}
	return l.rebuildProducersLocked(next, ongoing)
}

// rebuildProducersLocked replays the producer state up to the log end. Transactions that were open before, or are in
// ongoing, stay open even if the replay meets a corrupt range.
func (l *Log) rebuildProducersLocked(next *Offsets, ongoing []segment.OpenTxn) error {
	budget := l.stateBudget()
	budget.Previous = l.mu.producers
	state, err := l.replayProducers(&l.mu.snapshots, budget, l.txns.Recorded(), next.segments, next.End)
	budget.End()
	if err != nil {
		return err
	}
	l.adoptProducersLocked(state, next.segments, ongoing)
	return nil
}

// adoptProducersLocked makes the result of a replay the producer state.
func (l *Log) adoptProducersLocked(state *producer.State, segments []*segment.Segment, ongoing []segment.OpenTxn) {
	state.Resume(func(producerID, first int64) bool {
		// A replay cannot tell whether a corrupt range has the marker, but the previous state or the caller may know.
		txn := segment.OpenTxn{ProducerID: producerID, FirstOffset: first}
		return l.mu.producers.IsOpenAt(producerID, first) || slices.Contains(ongoing, txn)
	})
	state.EndReplay()
	l.expireReplayedLocked(state, segments)
	l.replaceProducersLocked(state)
	// The last stable offset follows from the open transactions, so it is published again.
	again := l.offsets.next()
	l.offsets.publish(again, l.mu.producers)
}

// expireReplayedLocked forgets the producers that have expired from the result of a replay, before it becomes the
// producer state.
func (l *Log) expireReplayedLocked(state *producer.State, segments []*segment.Segment) {
	if isEmptyAtStartup := state.Len() == 0 && l.mu.producers == nil; isEmptyAtStartup {
		return
	}
	now := l.now()
	state.EstimateArrivals(segments, sync.OnceValue(l.createdMsLocked), now, l.expiryCutoff(now))
	if l.mu.producers != nil {
		state.KeepArrivals(l.mu.producers)
	}
	if l.producersExpire() {
		state.Expire(l.expiryCutoff(now))
	}
}

// createdMsLocked returns a time before which the log had no batch, or 0 if that is unknown.
func (l *Log) createdMsLocked() int64 {
	info, err := l.fs.Stat(filepath.Join(l.dirLocked(), checkpoint.PartitionMetadataFile))
	if err != nil {
		return 0
	}
	return min(info.ModTime().UnixMilli(), l.now().UnixMilli())
}

func (l *Log) producersExpire() bool {
	return time.Duration(l.expiration.Load()) != unlimited && l.TrustsClock()
}

// Guard returns the verification guard for a producer's next transactional batch. ownEpoch is true if the producer uses
// transaction version 2. by is as AppendOptions.Creator.
func (l *Log) Guard(p record.Producer, ownEpoch bool, by statebudget.Creator) (*producer.VerificationGuard, error) {
	if err := l.prepare(); err != nil {
		return nil, err
	}
	g, err := l.guard(p, ownEpoch, by)
	if errors.Is(err, ErrNoProducerMemory) && l.makeRoom() {
		return l.guard(p, ownEpoch, by)
	}
	return g, err
}

func (l *Log) guard(p record.Producer, ownEpoch bool, by statebudget.Creator) (*producer.VerificationGuard, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usableLocked(); err != nil {
		return nil, err
	}
	nowMs := l.now().UnixMilli()
	if err := l.disk.Producers.AdmitGuard(l.mu.producers, p, by, nowMs); err != nil {
		return nil, err
	}
	defer l.countProducersLocked()
	return l.mu.producers.Guard(p, ownEpoch, nowMs), nil
}

// Recovered reports whether the log was opened after a crash, so that it may lack batches that were acknowledged.
func (l *Log) Recovered() bool { return l.recovered }

// Producers lists the producers that the log knows, by id.
func (l *Log) Producers() []producer.Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Infos()
}

// ProducersInTransaction lists the producers that have an open transaction, by id.
func (l *Log) ProducersInTransaction() []producer.Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.InTransaction()
}

// NumProducers returns how many producers the log knows.
func (l *Log) NumProducers() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Len()
}

// ExpireProducers forgets the producers that have not written for producer.id.expiration.ms, and returns their number.
func (l *Log) ExpireProducers(now time.Time) int {
	if !l.producersExpire() {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.mu.producers.Expire(l.expiryCutoff(now))
	l.countProducersLocked()
	if n > 0 {
		l.MarkChanged()
	}
	return n
}

// HasWrittenSince reports whether the log has or had a batch of the given leader epoch or a later one.
func (l *Log) HasWrittenSince(epoch int32) bool {
	latest, ok := l.epochs.Latest()
	return ok && latest.Epoch >= epoch
}

// ForgetProducers removes the matching producers that have no open transaction. It does nothing once
// HasWrittenSince(epoch) is true.
func (l *Log) ForgetProducers(epoch int32, match func(id int64) bool) error {
	err := l.prepare()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.HasWrittenSince(epoch) {
		l.mu.producers.Forget(match)
		l.countProducersLocked()
	}
	return nil
}

// SetProducerIDExpiration changes Options.ProducerIDExpiration.
func (l *Log) SetProducerIDExpiration(d time.Duration) {
	if d <= 0 {
		d = unlimited
	}
	l.expiration.Store(int64(d))
}

// unlimited is the expiration time with which producers never expire.
const unlimited = time.Duration(math.MaxInt64)

// confirmEndLocked writes a snapshot at the log end, in place of earlier ones inside the active segment. Without it,
// recovery takes a last batch that follows a gap for corrupt, unless the log is compacted. A truncation can leave such
// a gap, and so can an earlier cleanup.policy. The batch is already written, so an error only loses this protection
// until the next checkpoint.
func (l *Log) confirmEndLocked() {
	base, end := l.offsets.Load().active().BaseOffset(), l.mu.producers.End
	if err := l.mu.snapshots.Write(l.mu.producers); err != nil {
		_ = l.mu.snapshots.Discard(end) // an incomplete file would look corrupt
		return
	}
	_ = l.mu.snapshots.RemoveIf(func(offset int64) bool { return base < offset && offset < end })
}
