package replica

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A servedLog is an in-sync replica, with which data that is set aside is compared.
type servedLog struct {
	partition  *metadata.Partition
	start, end int64 // the offsets that read can return
	compacted  bool
	// read returns the committed batch that contains an offset, or else the next one, or nil. It is valid until the
	// next call.
	read func(offset int64) (record.Batch, error)
}

// has reports whether the log serves each intact batch of e. If e is a former replica of the same partition, the log
// may also lack what has expired, was compacted or was never committed.
func (l *servedLog) has(ctx context.Context, e *discard.Entry, formerReplica bool) bool {
	// A missing batch is explained only if the log continues the history of e up to there. That is shown by a batch, at
	// or after it, that is equal or has only been followed by clean elections.
	lastGone := int64(-1)
	lastShared := int64(-1)
	for b, err := range e.Batches() {
		if err != nil || ctx.Err() != nil {
			return false // a batch that was not compared never counts as redundant
		}
		var found record.Batch
		offset := b.LastOffset()
		clean := l.partition.CleanSince(b.LeaderEpoch())
		if offset >= l.start && offset < l.end {
			found, err = l.read(offset)
		}
		equal := logmatch.SameRecords(found, b)
		if equal || clean {
			lastShared = max(lastShared, offset)
		}
		switch {
		case equal:
		case !formerReplica:
			return false // e may have another history, so nothing explains a batch that the log lacks
		case err != nil:
			return false // the log cannot serve the offset, so e may have its last intact copy
		case offset < l.start:
			lastGone = max(lastGone, offset) // it may have expired or been deleted
		case offset >= l.end:
			lastGone = max(lastGone, offset) // it may never have been committed
		case found == nil:
			return false // the log has no committed batch to compare it with
		case l.compacted && looksCompacted(b, found):
			lastGone = max(lastGone, offset)
		case !clean:
			return false // an unclean election may have replaced it although it was committed
		case !replaces(found, b):
			return false // it is no uncommitted tail: the log has a gap there, or other records
		}
	}
	goneAreExplained := lastGone <= lastShared
	// Data of unknown origin that has no intact batch has not been compared with anything.
	isSameLog := lastShared >= 0 || formerReplica || e.Empty()
	return goneAreExplained && isSameLog
}

// looksCompacted reports whether compaction can have left found as the first batch that does not end before b.
func looksCompacted(b, found record.Batch) bool {
	if found.BaseOffset() > b.LastOffset() {
		return true // compaction removes a batch without remaining records as a whole
	}
	// An empty batch for lost offsets looks like a compacted one, but b may be the last copy of those records.
	givenUp := found.Count() == 0 && found.MaxTimestamp() < 0 // see emptyBatches
	sameEpoch := found.LeaderEpoch() == b.LeaderEpoch()       // compaction never changes it
	return sameEpoch && !givenUp && logmatch.Compare(b, found, true) != logmatch.Different
}

// replaces reports whether another leader has assigned the last offset of b to found.
func replaces(found, b record.Batch) bool {
	return found.BaseOffset() <= b.LastOffset() && found.LeaderEpoch() != b.LeaderEpoch()
}

// readLocal returns a servedLog.read for a log of this broker.
func readLocal(log *commitlog.Log) func(int64) (record.Batch, error) {
	var b record.Batch
	return func(offset int64) (_ record.Batch, err error) {
		b, err = batchAt(log, offset, commitlog.ReadUncommitted, b)
		return b, err
	}
}

// readRemote returns a servedLog.read that fetches as a consumer, within follower.replication.throttled.rate.
func (m *Manager) readRemote(
	ctx context.Context, leader Leader, sent RequestedPartition,
) func(int64) (record.Batch, error) {
	var set []byte // the batches from sent.Offset on
	buffered := func(offset int64) record.Batch {
		for b, err := range record.Batches(set) {
			if err != nil {
				break // a response can end in a partial batch, which is then fetched again
			}
			if b.LastOffset() >= offset {
				return b
			}
			set = set[b.Size():]
		}
		return nil
	}
	return func(offset int64) (b record.Batch, err error) {
		if offset >= sent.Offset { // for an earlier offset, the buffer would return a later batch
			b = buffered(offset)
		}
		sent.Offset = offset
		if b == nil {
			_ = backoff.Sleep(ctx, m.followerQuota.Debt()) // the fetch fails if ctx has ended
			consumer := Follower{ID: -1, BrokerEpoch: NoBrokerEpoch}
			set, err = fetchOnce(ctx, leader, consumer, sent, m.o.Follow.PartitionMaxBytes)
			m.followerQuota.Charge(len(set))
			b = buffered(offset)
		}
		if b != nil {
			return verified(b)
		}
		return nil, err
	}
}

// batchAt reads the batch that contains offset, or else the next one, into buf. It returns nil if there is none.
func batchAt(log *commitlog.Log, offset int64, upTo commitlog.Isolation, buf []byte) (record.Batch, error) {
	r, err := log.Read(offset, 1, upTo, segment.WholeFirst)
	if err != nil || r.Slice.Size() == 0 {
		return nil, err
	}
	defer r.Slice.Release()
	buf = slices.Grow(buf[:0], r.Slice.Size())[:r.Slice.Size()]
	if n, err := r.Slice.ReadAt(buf, 0); n < len(buf) {
		return nil, err
	}
	b, err := record.First(buf)
	if err != nil {
		return nil, err
	}
	return verified(b)
}

// verified checks a batch's checksum. A log does not do that for batches that it has written since its startup.
func verified(b record.Batch) (record.Batch, error) {
	if err := b.Verify(); err != nil {
		return nil, err
	}
	return b, nil
}
