package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// This file compares a mirrored partition with its source.

// eitherCompacts reports whether the copy or its source is compacted. The local cleanup.policy can differ from the source's.
func (p *Partition) eitherCompacts(log *commitlog.Log) bool {
	t := p.topic.mirror.Load()
	return log.Config().Compact || t != nil && strings.Contains(t.Configs["cleanup.policy"], "compact")
}

// compareBatches compares what both sides return for an offset: the batch that contains it, the next one, or nil.
func compareBatches(m *logmatch.Mirrored, ours, theirs record.Batch, offset int64) logmatch.Likeness {
	ours, theirs = containing(ours, offset), containing(theirs, offset)
	if !m.Compacted && (ours == nil || theirs == nil) {
		return logmatch.Different
	}
	return m.Compare(ours, theirs)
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

// overlapsLog reports whether a response starts with offsets that the log has, because the source has changed its batch boundaries.
func (w *followedPartition) overlapsLog(records []byte) bool {
	b, err := record.First(records)
	log := w.p.log.Load()
	if err != nil || log == nil {
		return false
	}
	o := log.Offsets()
	return o.LogStart < o.End && firstOffset(b) < o.End
}

// compareLast checks a response against the log's last batch, and returns the records after that batch.
func (f *fetcher) compareLast(w *followedPartition, records []byte) ([]byte, error) {
	log, err := w.p.Log()
	if err != nil {
		return nil, err
	}
	last := min(w.Offset, log.Offsets().End-1)
	theirs, err := record.First(records)
	for err == nil && theirs.LastOffset() < last {
		records = records[theirs.Size():]
		theirs, err = record.First(records)
	}
	if errors.Is(err, record.ErrShort) || len(records) == 0 {
		return nil, nil // other partitions have filled the response
	}
	if err == nil {
		err = theirs.Verify()
	}
	if err == nil {
		err = f.compareAt(w, log, theirs, last)
	}
	if err == nil && firstOffset(theirs) <= last {
		records, err = recordsFrom(last+1, theirs, records[theirs.Size():])
	}
	if err != nil {
		return nil, err
	}
	w.comparing, w.Offset = false, last+1
	return records, nil
}

// compareAt checks the log's last batch against the batch that the source returns for the log's last offset.
func (f *fetcher) compareAt(w *followedPartition, log *commitlog.Log, theirs record.Batch, last int64) error {
	ours, err := batchAt(log, last, commitlog.ReadLogEnd, nil)
	if ignoreUnavailable(err) != nil {
		return err
	}
	straddles := firstOffset(theirs) <= last && last < theirs.LastOffset()
	switch likeness := compareBatches(&logmatch.Mirrored{Compacted: w.p.eitherCompacts(log)}, ours, theirs, last); {
	case likeness == logmatch.Different && ours != nil, straddles && ours == nil:
		return diverged("the source has another record at offset %d", last)
	case !w.comparing: // the log has been verified on this connection
		return nil
	case likeness != logmatch.Same:
		return cmp.Or(f.compareEpochs(w, log), f.compareTail(w, last-tailOffsets))
	case firstOffset(ours) < firstOffset(theirs):
		return f.compareTail(w, firstOffset(ours))
	}
	return nil
}

// recordsFrom returns the part of a batch from an offset on, followed by rest. It decompresses at most record.DefaultMaxDecompressed.
func recordsFrom(offset int64, b record.Batch, rest []byte) ([]byte, error) {
	if b.LastOffset() < offset {
		return rest, nil
	}
	producer := record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}
	if producer.BaseSequence >= 0 {
		producer.BaseSequence = (producer.BaseSequence + int32(offset-b.BaseOffset())) & math.MaxInt32
	}
	horizon, _ := b.DeleteHorizon()
	part := record.NewBuilder(record.BuilderOptions{
		Codec: b.Codec(), BaseOffset: offset, LeaderEpoch: new(b.LeaderEpoch()), Producer: &producer, Transactional: b.IsTransactional(),
		Control: b.IsControl(), TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(), DeleteHorizon: horizon,
	})
	for r, err := range b.Records() {
		if err == nil && r.Offset >= offset {
			err = part.Append(r)
		}
		if err != nil {
			return nil, fmt.Errorf("offset %d of the source: %w", offset, err)
		}
	}
	if part.Count() == 0 {
		return slices.Concat(record.GapBatch(offset, b.LastOffset(), b.LeaderEpoch(), b.MaxTimestamp()), rest), nil
	}
	part.SetLastOffset(b.LastOffset())
	return slices.Concat(part.Build(), rest), nil
}

// If compaction has removed the last record, compareTail reads this many offsets before it. It reads for at most this long.
const (
	tailOffsets = 1000
	tailTime    = 2 * time.Second
)

// compareTail compares the log from an offset on. A source that was restored has reused its leader epochs, so they cannot show a
// difference.
func (f *fetcher) compareTail(w *followedPartition, first int64) error {
	c := mirroring.Comparison{Next: first}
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
	log, first, end, err := s.overlap(ctx)
	if err != nil {
		return 0, false, err
	}
	low, high := first, end
	if s.Local.eitherCompacts(log) {
		low = max(low, log.Offsets().End-1) // the source may have the whole log again
	}
	for keep = -1; low < high; { // the logs are equal up to some offset, and differ from there on
		offset := low + (high-low)/2
		ours, err := batchAt(log, offset, commitlog.ReadLogEnd, nil)
		if ignoreUnavailable(err) != nil {
			return 0, false, err
		}
		if containing(ours, offset) == nil || ours.NextOffset() > end {
			high = offset
			continue
		}
		switch same, err := s.hasBatch(ctx, log, ours, first); {
		case err != nil:
			return 0, false, err
		case same:
			keep, low = ours.NextOffset(), ours.NextOffset()
		default:
			high = firstOffset(ours)
		}
	}
	return max(keep, 0), keep < 0, nil
}

// hasBatch reports whether the source has all records of one of the log's batches, apart from those below the offset first.
func (s SourcePartition) hasBatch(ctx context.Context, log *commitlog.Log, ours record.Batch, first int64) (bool, error) {
	c := comparer{Comparison: &mirroring.Comparison{Next: max(first, firstOffset(ours))}, source: s, log: log, end: ours.NextOffset()}
	for !c.done() {
		if _, err := c.compareNext(ctx, ours.Size()); err != nil {
			return false, err
		}
	}
	return c.Difference == "" && c.Compacted == 0, nil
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
	both := comparer{Comparison: c, source: s, log: log, end: end, match: logmatch.Mirrored{Compacted: s.Local.eitherCompacts(log)}}
	for c.Next = c.First; !both.done(); {
		size, err := both.compareNext(ctx, compareBytes)
		if err := errors.Join(err, charge(size)); err != nil || c.Next < end && time.Now().After(until) {
			return err
		}
	}
	c.Complete = true
	return nil
}

// A comparer advances a Comparison up to the offset end.
type comparer struct {
	*mirroring.Comparison
	source SourcePartition
	log    *commitlog.Log
	end    int64
	match  logmatch.Mirrored
	ours   record.Batch // the last one that was read
}

func (c *comparer) done() bool { return c.Next >= c.end || c.Difference != "" }

// compareNext fetches once from the source, compares those batches, and returns their size.
func (c *comparer) compareNext(ctx context.Context, maxBytes int) (size int, _ error) {
	began := c.Next
	set, err := c.source.batches(ctx, began, maxBytes)
	if err == nil {
		err = c.compareSet(set)
	}
	if err == nil && c.Next == began && !c.done() {
		err = fmt.Errorf("the source returns no record at offset %d", began)
	}
	return len(set), err
}

// compareSet compares the source's batches with the log's.
func (c *comparer) compareSet(set []byte) error {
	began := c.Next
	for theirs, err := range record.Batches(set) {
		if c.done() || err != nil && c.Next > began { // the last batch may be cut off
			break
		}
		if err == nil {
			err = theirs.Verify()
		}
		if err != nil {
			return fmt.Errorf("offset %d of the source: %w", c.Next, err)
		}
		for c.Next <= theirs.LastOffset() && !c.done() {
			if c.ours == nil || c.ours.LastOffset() < c.Next {
				c.ours, err = batchAt(c.log, c.Next, commitlog.ReadLogEnd, c.ours)
			}
			if err != nil {
				return err
			}
			c.countBatch(c.ours, theirs)
		}
	}
	return nil
}

// countBatch advances to the end of the batch that ends first, or records a difference. It skips a gap that both sides have.
func (c *comparer) countBatch(ours, theirs record.Batch) {
	first, next := firstOffset(theirs), theirs.NextOffset()
	if ours != nil {
		common := max(first, firstOffset(ours))
		first, next = min(first, firstOffset(ours)), min(next, ours.NextOffset())
		if c.match.Compacted && common < next { // a batch that was encoded again starts at its first remaining record
			first = common
		}
	}
	c.Next = max(c.Next, first)
	switch compareBatches(&c.match, ours, theirs, c.Next) {
	case logmatch.Same:
		c.Batches++
	case logmatch.Unknown:
		c.Compacted++
	default:
		c.Difference = fmt.Sprintf("the batches at offset %d differ", c.Next)
		return
	}
	c.Next = next
}
