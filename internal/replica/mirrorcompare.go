package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// This file compares a mirrored partition with its source.

// compareBatches compares what both sides return for an offset: the batch that contains it, the next one, or nil.
func compareBatches(ours, theirs record.Batch, offset int64, compacted bool) logmatch.Likeness {
	ours, theirs = containing(ours, offset), containing(theirs, offset)
	if !compacted && (ours == nil || theirs == nil) {
		return logmatch.Different
	}
	return logmatch.CompareMirrored(ours, theirs, compacted)
}

// containing returns the result of a read at an offset, or nil if it starts after that offset.
func containing(b record.Batch, offset int64) record.Batch {
	if b == nil || firstOffset(b) > offset {
		return nil
	}
	return b
}

// firstOffset is record.Batch.FirstOffset for batches that may be malformed.
func firstOffset(b record.Batch) int64 {
	first, err := b.FirstOffset()
	if err != nil {
		return b.BaseOffset()
	}
	return first
}

// compareLast checks the first batch of a response against the log's last one, and returns the batches after it.
func (f *fetcher) compareLast(w *followedPartition, records []byte) ([]byte, error) {
	theirs, err := record.First(records)
	if errors.Is(err, record.ErrShort) || len(records) == 0 {
		return nil, nil // other partitions have filled the response
	}
	if err == nil {
		err = theirs.Verify()
	}
	log, errLog := w.p.Log()
	if err != nil || errLog != nil {
		return nil, errors.Join(err, errLog)
	}
	ours, err := batchAt(log, w.Offset, commitlog.ReadLogEnd, nil)
	if ignoreUnavailable(err) != nil {
		return nil, err
	}
	last, reachesBack := w.Offset, firstOffset(theirs) <= w.Offset
	switch likeness := compareBatches(ours, theirs, last, log.Config().Compact); {
	case likeness == logmatch.Same:
	case likeness == logmatch.Different && ours != nil, reachesBack && theirs.LastOffset() != last:
		return nil, diverged("the source has another record at offset %d", last)
	default:
		if err := cmp.Or(f.compareEpochs(w, log), f.compareTail(w, last)); err != nil {
			return nil, err
		}
	}
	w.comparing, w.Offset = false, last+1
	if reachesBack {
		records = records[theirs.Size():]
	}
	return records, nil
}

// compareTail reads this many of the last offsets, for at most this long.
const (
	tailOffsets = 1000
	tailTime    = 2 * time.Second
)

// compareTail compares the batches before an offset that compaction has removed. A source that was restored has reused its leader
// epochs, so they cannot show a difference.
func (f *fetcher) compareTail(w *followedPartition, last int64) error {
	c := mirroring.Comparison{Next: last - tailOffsets}
	source := SourcePartition{Local: w.p, Leader: f.leader, Epoch: w.LeaderEpoch}
	err := source.Compare(f.ctx, &c, time.Now().Add(tailTime), func(bytes int) error { f.quota.Charge(bytes); return nil })
	if c.Difference != "" {
		return diverged("%s", c.Difference)
	}
	return ignoreUnavailable(err)
}

// compareEpochs checks that the source's log has the leader epoch of the last record up to that record, if the source can tell.
func (f *fetcher) compareEpochs(w *followedPartition, log *commitlog.Log) error {
	id, epoch, end := w.p.ID(), log.LastRecordEpoch(), log.Offsets().End
	if epoch < 0 || w.LeaderEpoch < 0 {
		return nil
	}
	if epoch > w.LeaderEpoch {
		return diverged("the source is in leader epoch %d, but offset %d has epoch %d here", w.LeaderEpoch, end-1, epoch)
	}
	theirs, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, epoch)
	if err == nil && logmatch.EpochEndsBefore(theirs.End, end) {
		return diverged("leader epoch %d ends at offset %d at the source, and at %d here", epoch, theirs.End, end)
	}
	return err
}

// A SourcePartition reads a mirrored partition at its source, outside the fetchers.
type SourcePartition struct {
	Local  *Partition
	Leader Leader
	Epoch  int32 // at the source
}

// batches returns the source's batches from the one that contains offset on. They are valid until the next call.
func (s SourcePartition) batches(ctx context.Context, offset int64, maxBytes int) ([]byte, error) {
	sent := RequestedPartition{PartitionID: s.Local.PartitionID(), Offset: offset, LogStart: -1, LeaderEpoch: s.Epoch, LastEpoch: -1}
	return fetchOnce(ctx, s.Leader, Follower{ID: -1, BrokerEpoch: NoBrokerEpoch}, sent, maxBytes)
}

// overlap returns the log and the offsets [first, end) that both sides have.
func (s SourcePartition) overlap(ctx context.Context) (log *commitlog.Log, first, end int64, _ error) {
	log, _, err := s.Local.leading(NoEpoch)
	if err != nil {
		return nil, 0, 0, err
	}
	o, id := log.Offsets(), s.Local.ID()
	first, end, err = s.Leader.LogOffsets(ctx, id.Topic, id.Partition, s.Epoch)
	return log, max(first, o.LogStart), min(end, o.End), err
}

// PlanRecovery finds the offset up to which the log equals the source's. If there is none, or if compaction may have removed
// earlier records in favor of those after it, the whole log must be copied again.
func (s SourcePartition) PlanRecovery(ctx context.Context) (keep int64, whole bool, _ error) {
	log, low, high, err := s.overlap(ctx)
	if err != nil {
		return 0, false, err
	}
	if log.Config().Compact {
		low = max(low, log.Offsets().End-1) // the source may have the whole log again
	}
	for keep = -1; low < high; { // the logs are equal up to some offset, and differ from there on
		offset := low + (high-low)/2
		set, err := s.batches(ctx, offset, 1)
		if err != nil {
			return 0, false, err
		}
		theirs, err := record.First(set)
		if err != nil {
			return 0, false, fmt.Errorf("offset %d of the source: %w", offset, err)
		}
		ours, err := batchAt(log, offset, commitlog.ReadLogEnd, nil)
		if ignoreUnavailable(err) != nil {
			return 0, false, err
		}
		if compareBatches(ours, theirs, offset, false) == logmatch.Same {
			keep, low = ours.NextOffset(), ours.NextOffset()
		} else {
			high = offset
		}
	}
	return max(keep, 0), keep < 0, nil
}

// compareBytes is how much of the source one request of Compare reads.
const compareBytes = 1 << 20

// Compare reads both sides from c.Next on, up to their common end or the first difference, and updates c. It stops early
// at the time until. charge limits the bandwidth.
func (s SourcePartition) Compare(ctx context.Context, c *mirroring.Comparison, until time.Time, charge func(bytes int) error) error {
	log, first, end, err := s.overlap(ctx)
	if err != nil {
		return err
	}
	if t := s.Local.topic.mirror.Load(); t != nil && t.Epoch > 0 {
		_, promotedAt := log.EpochEndOffset(t.Epoch - 1)
		end = min(end, promotedAt)
	}
	c.First = max(c.Next, first)
	var ours record.Batch
	for c.Next = c.First; c.Next < end && c.Difference == ""; {
		set, err := s.batches(ctx, c.Next, compareBytes)
		if err == nil && len(set) == 0 {
			err = fmt.Errorf("the source returns no record at offset %d", c.Next)
		}
		if err == nil {
			ours, err = compareSet(log, set, end, c, ours)
		}
		if err := errors.Join(err, charge(len(set))); err != nil || c.Next < end && time.Now().After(until) {
			return err
		}
	}
	c.Complete = true
	return nil
}

// compareSet compares the source's batches with the log's, from c.Next on and below end. It reads into buf, and returns it.
func compareSet(log *commitlog.Log, set []byte, end int64, c *mirroring.Comparison, buf record.Batch) (record.Batch, error) {
	began := c.Next
	for theirs, err := range record.Batches(set) {
		if err != nil && c.Next > began {
			break // the last batch is cut off
		}
		if err == nil {
			err = theirs.Verify()
		}
		if err != nil {
			return buf, fmt.Errorf("offset %d of the source: %w", c.Next, err)
		}
		for c.Next <= theirs.LastOffset() && c.Next < end {
			ours, err := batchAt(log, c.Next, commitlog.ReadLogEnd, buf)
			if err != nil {
				return buf, err
			}
			if ours != nil {
				buf = ours
			}
			if !countBatch(ours, theirs, log.Config().Compact, c) {
				return buf, nil
			}
		}
	}
	return buf, nil
}

// countBatch advances c past the batch at c.Next, or past a gap that both sides have. It returns false at a difference.
func countBatch(ours, theirs record.Batch, compacted bool, c *mirroring.Comparison) bool {
	first, next := firstOffset(theirs), theirs.NextOffset()
	if ours != nil {
		first, next = min(first, firstOffset(ours)), min(next, ours.NextOffset())
	}
	c.Next = max(c.Next, first)
	switch compareBatches(ours, theirs, c.Next, compacted) {
	case logmatch.Same:
		c.Batches++
	case logmatch.Unknown:
		c.Compacted++
	default:
		c.Difference = fmt.Sprintf("the batches at offset %d differ", c.Next)
		return false
	}
	c.Next = next
	return true
}
