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

// eitherCompacts reports whether the copy or its source is compacted. The local cleanup.policy can differ from the
// source's.
func (p *Partition) eitherCompacts(log *commitlog.Log) bool {
	t := p.topic.mirror.Load()
	return log.Config().Compact || t != nil && strings.Contains(t.Configs["cleanup.policy"], "compact")
}

// compareBatches compares what both sides return for an offset: the batch that contains it, the next one, or nil.
func compareBatches(m *logmatch.Mirrored, ours, theirs record.Batch, offset int64) logmatch.Likeness {
	ours = containing(ours, offset)
	theirs = containing(theirs, offset)
	// Only compaction explains why one side has no batch at an offset within its log.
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

// overlapsLog reports whether a response starts with offsets that the log has, because the source has changed its batch
// boundaries.
func (w *followedPartition) overlapsLog(records []byte) bool {
	b, err := record.First(records)
	log := w.p.log.Load()
	if err != nil || log == nil {
		return false
	}
	o := log.Offsets()
	// An empty log has no batch to compare. It may start inside the first batch, which appendSet handles.
	hasRecords := o.LogStart < o.End
	return hasRecords && firstOffset(b) < o.End
}

// compareLast checks a response against the log's last batch, and returns the records after that batch.
func (f *fetcher) compareLast(w *followedPartition, records []byte) ([]byte, error) {
	log, err := w.p.Log()
	if err != nil {
		return nil, err
	}
	// The fetch offset is the log's last offset while w.comparing is set, and otherwise at least the log end offset.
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
	// The log already has the offsets up to last. If the source's batch starts after them, all of it is new.
	if err == nil && firstOffset(theirs) <= last {
		records, err = recordsFrom(last+1, theirs, records[theirs.Size():])
	}
	if err != nil {
		return nil, err
	}
	w.comparing = false
	w.Offset = last + 1
	return records, nil
}

// compareAt checks the log's last batch against the batch that the source returns for the log's last offset.
func (f *fetcher) compareAt(w *followedPartition, log *commitlog.Log, theirs record.Batch, last int64) error {
	ours, err := batchAt(log, last, commitlog.ReadLogEnd, nil)
	if ignoreUnavailable(err) != nil {
		return err
	}
	straddles := firstOffset(theirs) <= last && last < theirs.LastOffset()
	likeness := compareBatches(&logmatch.Mirrored{Compacted: w.p.eitherCompacts(log)}, ours, theirs, last)
	// A local batch that cannot be read is no sign of divergence.
	differs := likeness == logmatch.Different && ours != nil
	// But the caller would append the rest of a straddling batch, whose first part could not be compared.
	splitsUnverified := straddles && ours == nil
	switch {
	case differs || splitsUnverified:
		return diverged("the source has another record at offset %d", last)
	case !w.comparing: // the log has been verified on this connection
		return nil
	case likeness != logmatch.Same:
		// Compaction or corruption has left nothing to compare at this offset, so the epochs and earlier batches
		// decide.
		return cmp.Or(f.compareEpochs(w, log), f.compareTail(w, last-tailOffsets))
	case firstOffset(ours) < firstOffset(theirs):
		// The source has other batch boundaries, and only the end of the local batch has been compared.
		return f.compareTail(w, firstOffset(ours))
	}
	return nil
}

// recordsFrom returns the part of a batch from an offset on, followed by rest. It decompresses at most
// record.DefaultMaxDecompressed.
func recordsFrom(offset int64, b record.Batch, rest []byte) ([]byte, error) {
	if b.LastOffset() < offset {
		return rest, nil
	}
	producer := record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}
	// The remaining records keep their sequence numbers, which wrap around to 0. A negative one means that there are
	// none.
	if producer.BaseSequence >= 0 {
		producer.BaseSequence = (producer.BaseSequence + int32(offset-b.BaseOffset())) & math.MaxInt32
	}
	horizon, _ := b.DeleteHorizon()
	part := record.NewBuilder(record.BuilderOptions{
		Codec:         b.Codec(),
		BaseOffset:    offset,
		LeaderEpoch:   new(b.LeaderEpoch()),
		Producer:      &producer,
		Transactional: b.IsTransactional(),
		Control:       b.IsControl(),
		TimestampType: b.TimestampType(),
		AppendTime:    b.MaxTimestamp(),
		DeleteHorizon: horizon,
	})
	for r, err := range b.Records() {
		if err == nil && r.Offset >= offset {
			err = part.Append(r)
		}
		if err != nil {
			return nil, fmt.Errorf("offset %d of the source: %w", offset, err)
		}
	}
	// Compaction may have removed the last records. The result must still end at the last offset of b, or the next
	// fetch would return b again.
	if part.Count() == 0 {
		gap := record.GapBatch(offset, b.LastOffset(), b.LeaderEpoch(), b.MaxTimestamp())
		return slices.Concat(gap, rest), nil
	}
	part.SetLastOffset(b.LastOffset())
	return slices.Concat(part.Build(), rest), nil
}

// If compaction has removed the last record, compareTail reads this many offsets before it. It reads for at most this
// long.
const (
	tailOffsets = 1000
	tailTime    = 2 * time.Second
)

// compareTail compares the log from an offset on. A source that was restored has reused its leader epochs, so they
// cannot show a difference.
func (f *fetcher) compareTail(w *followedPartition, first int64) error {
	c := mirroring.Comparison{Next: first}
	source := SourcePartition{Local: w.p, Leader: f.leader, Epoch: w.LeaderEpoch}
	err := source.Compare(f.ctx, &c, time.Now().Add(tailTime), f.chargeComparison)
	if c.Difference != "" {
		return diverged("%s", c.Difference)
	}
	return ignoreUnavailable(err)
}

// chargeComparison charges the bytes that a comparison has read to the mirror's quota. It never waits or fails.
func (f *fetcher) chargeComparison(bytes int) error {
	f.quota.Charge(bytes)
	return nil
}

// compareEpochs checks that the source's log has the leader epoch of the last record up to that record, if the source
// can tell.
func (f *fetcher) compareEpochs(w *followedPartition, log *commitlog.Log) error {
	id := w.p.ID()
	epoch := log.LastRecordEpoch()
	end := log.Offsets().End
	if epoch < 0 || w.LeaderEpoch < 0 { // the log or the source has no leader epochs
		return nil
	}
	if epoch > w.LeaderEpoch {
		return diverged("the source is in leader epoch %d, but offset %d has epoch %d here",
			w.LeaderEpoch, end-1, epoch)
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
	sent := RequestedPartition{
		PartitionID: s.Local.PartitionID(),
		Offset:      offset,
		LogStart:    -1,
		LeaderEpoch: s.Epoch,
		LastEpoch:   -1,
	}
	return fetchOnce(ctx, s.Leader, Follower{ID: -1, BrokerEpoch: NoBrokerEpoch}, sent, maxBytes)
}

// overlap returns the log and the offsets [first, end) that both sides have.
func (s SourcePartition) overlap(ctx context.Context) (log *commitlog.Log, first, end int64, _ error) {
	log, _, err := s.Local.leading(NoEpoch)
	if err != nil {
		return nil, 0, 0, err
	}
	o := log.Offsets()
	id := s.Local.ID()
	first, end, err = s.Leader.LogOffsets(ctx, id.Topic, id.Partition, s.Epoch)
	return log, max(first, o.LogStart), min(end, o.End), err
}

// PlanRecovery finds the offset up to which the log equals the source's. If there is none, or if compaction may have
// removed earlier records in favor of those after it, the whole log must be copied again.
func (s SourcePartition) PlanRecovery(ctx context.Context) (keep int64, whole bool, _ error) {
	log, first, end, err := s.overlap(ctx)
	if err != nil {
		return 0, false, err
	}
	low, high := first, end
	if s.Local.eitherCompacts(log) {
		// A part of a compacted log cannot be kept, so only the last batch is tested. The source may have the whole log
		// again.
		low = max(low, log.Offsets().End-1)
	}
	for keep = -1; low < high; { // the logs are equal up to some offset, and differ from there on
		offset := low + (high-low)/2
		ours, err := batchAt(log, offset, commitlog.ReadLogEnd, nil)
		if ignoreUnavailable(err) != nil {
			return 0, false, err
		}
		// A batch that is unreadable or ends after the common offsets cannot be shown to equal the source's.
		if containing(ours, offset) == nil || ours.NextOffset() > end {
			high = offset
			continue
		}
		switch same, err := s.hasBatch(ctx, log, ours, first); {
		case err != nil:
			return 0, false, err
		case same:
			keep = ours.NextOffset()
			low = keep
		default:
			high = firstOffset(ours)
		}
	}
	return max(keep, 0), keep < 0, nil
}

// hasBatch reports whether the source has all records of one of the log's batches, apart from those below the offset
// first.
func (s SourcePartition) hasBatch(
	ctx context.Context,
	log *commitlog.Log,
	ours record.Batch,
	first int64,
) (bool, error) {
	c := comparer{
		Comparison: &mirroring.Comparison{Next: max(first, firstOffset(ours))},
		source:     s,
		log:        log,
		end:        ours.NextOffset(),
	}
	for !c.done() {
		if _, err := c.compareNext(ctx, ours.Size()); err != nil {
			return false, err
		}
	}
	// Compacted counts the batches that could not be compared, which do not show that the source has the records.
	return c.Difference == "" && c.Compacted == 0, nil
}

// compareBytes is how much of the source one request of Compare reads.
const compareBytes = 1 << 20

// Compare reads both sides from c.Next on, up to their common end or the first difference, and updates c. It stops
// early at the time until. charge limits the bandwidth.
func (s SourcePartition) Compare(
	ctx context.Context,
	c *mirroring.Comparison,
	until time.Time,
	charge func(bytes int) error,
) error {
	log, first, end, err := s.overlap(ctx)
	if err != nil {
		return err
	}
	// The records after a promotion were written by this cluster's clients, so the source cannot have them.
	if t := s.Local.topic.mirror.Load(); t != nil && t.Epoch > 0 {
		_, promotedAt := log.EpochEndOffset(t.Epoch - 1)
		end = min(end, promotedAt)
	}
	c.First = max(c.Next, first)
	both := comparer{
		Comparison: c,
		source:     s,
		log:        log,
		end:        end,
		match:      logmatch.Mirrored{Compacted: s.Local.eitherCompacts(log)},
	}
	for c.Next = c.First; !both.done(); {
		size, err := both.compareNext(ctx, compareBytes)
		if err := errors.Join(err, charge(size)); err != nil {
			return err
		}
		// A comparison that has reached the end is complete, even if the time is up.
		if c.Next < end && time.Now().After(until) {
			return nil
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
	// Without progress, the callers would repeat the same fetch.
	if err == nil && c.Next == began && !c.done() {
		err = fmt.Errorf("the source returns no record at offset %d", began)
	}
	return len(set), err
}

// compareSet compares the source's batches with the log's.
func (c *comparer) compareSet(set []byte) error {
	began := c.Next
	for theirs, err := range record.Batches(set) {
		// The size limit of a fetch may cut off the last batch. That is an error only if no batch before it was
		// compared.
		endsInPartialBatch := err != nil && c.Next > began
		if c.done() || endsInPartialBatch {
			break
		}
		if err == nil {
			err = theirs.Verify()
		}
		if err != nil {
			return fmt.Errorf("offset %d of the source: %w", c.Next, err)
		}
		// One batch of the source can overlap several local ones, because some sources choose the boundaries for each
		// fetch.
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

// countBatch advances to the end of the batch that ends first, or records a difference. It skips a gap that both sides
// have.
func (c *comparer) countBatch(ours, theirs record.Batch) {
	first := firstOffset(theirs)
	next := theirs.NextOffset()
	if ours != nil {
		common := max(first, firstOffset(ours))
		first = min(first, firstOffset(ours))
		next = min(next, ours.NextOffset())
		// A compacted batch that was encoded again starts at its first remaining record.
		if c.match.Compacted && common < next {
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
