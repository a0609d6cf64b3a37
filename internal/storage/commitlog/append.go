package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// AppendOptions describe the origin of an append and how it is replicated.
type AppendOptions struct {
	Origin record.Origin // Client or Coordinator

	// TransactionVersion applies to a coordinator's marker. From version 2 on, the marker's producer epoch must be
	// above the last one seen (KIP-890).
	TransactionVersion int16

	// Guard is the verification guard of a transactional batch. If it is nil, the batch opens a transaction unchecked.
	Guard *producer.VerificationGuard

	// Commits is true if no other replica needs the batches. The append then also moves the high watermark to their
	// end, unless flush.messages requires a flush first.
	Commits bool

	// Replicated is true if other replicas fetch the batches; see SyncEpochs.
	Replicated bool

	// At, if above 0, makes the append fail with ErrUnexpectedOffset unless the log ends at that offset.
	At int64

	// FirstBatchDue means that the producer is about to retry its first batch. If the log ends at offset 0, it accepts
	// no other.
	FirstBatchDue bool

	// Creator is the client that has sent the batch. If it is zero, the batch needs no room for its producer.
	Creator statebudget.Creator

	// Checker, if not nil, can reject records.
	Checker record.Checker
}

// An AppendInfo describes the result of an append.
type AppendInfo struct {
	FirstOffset    int64
	LastOffset     int64
	MaxTimestamp   int64
	LogAppendTime  int64 // -1 unless the topic has message.timestamp.type=LogAppendTime
	LogStartOffset int64
	Count          int // of records

	// Duplicate is true if an idempotent producer retried the batch. Nothing was written, and the offsets and
	// timestamps are those of the first copy.
	Duplicate bool

	// Converted is true if the batches were converted to the log's message format.
	Converted bool

	// FlushTo is above 0 if flush.messages was reached. The caller must then pass it to Log.AfterSync or Log.FlushTo
	// before it acknowledges the append.
	FlushTo int64
}

// A stampedSet is a set of batches that have their offsets and are ready to be written.
type stampedSet struct {
	bytes          []byte
	rest           []byte // the batches after bytes, if their offsets need another segment
	first, last    int64
	maxTimestamp   int64
	count          int
	hasProducer    bool
	hasPlaceholder bool
	commits        bool
	endsAfterGap   bool // the set has a gap directly before its last batch
	setSource
}

// SchemaRules returns Config.Schemas. The caller of AppendAsLeader applies them with AppendOptions.Checker.
func (l *Log) SchemaRules() record.SchemaRules { return l.config.Load().Schemas }

// AppendAsLeader validates a set of batches, assigns offsets and the leader epoch in place, and appends it. An error
// leaves the log unchanged, unless it is a *StorageError. An error that does not match ErrStorage means that the set is
// invalid. The log does not keep a reference to set.
func (l *Log) AppendAsLeader(set []byte, leaderEpoch int32, o AppendOptions) (AppendInfo, error) {
	if err := l.prepareAppend(); err != nil {
		return AppendInfo{}, err
	}
	taken, err := l.takeSpace(leaderUse(l.partition.Topic, o.Origin), len(set))
	if err != nil {
		return AppendInfo{}, err
	}
	defer l.spaceDone(taken)
	c := l.config.Load()
	vo := record.ValidateOptions{
		Magic:           c.MessageFormat,
		Now:             l.now().UnixMilli(),
		Origin:          o.Origin,
		TargetCodec:     c.Compression,
		Level:           c.Level(c.Compression),
		TimestampType:   c.TimestampType,
		BeforeMaxMs:     c.TimestampBeforeMaxMs,
		AfterMaxMs:      c.TimestampAfterMaxMs,
		Compacted:       c.Compact,
		MaxMessageBytes: c.MaxMessageBytes,
		MaxDecompressed: record.Unlimited,
		MaxRecordBytes:  c.MaxDecompressedMessageBytes,
		TrustCompressed: c.TrustCompressed,
	}
	v, err := record.ValidateWith(set, &vo, o.Checker)
	if err != nil {
		return AppendInfo{}, err
	}
	segments := l.NumSegments()
	info, err := l.appendValid(&v, leaderEpoch, o, c)
	if errors.Is(err, ErrNoProducerMemory) && l.makeRoom() {
		info, err = l.appendValid(&v, leaderEpoch, o, c)
	}
	if err != nil {
		return info, err
	}
	if l.NumSegments() > segments {
		l.noteRoll(o.Creator, c)
	}
	if l.epochCanWait(o.Replicated && len(l.epochs.Entries()) > 1) {
		return info, nil
	}
	return info, l.syncEpochsSoon()
}

func (l *Log) appendValid(v *record.Validated, leaderEpoch int32, o AppendOptions, c *Config) (AppendInfo, error) {
	l.mu.Lock()
	before := l.mu.producers.Bytes()
	info, err := l.appendValidLocked(v, leaderEpoch, o, c)
	l.unlockGrown(before)
	return info, err
}

// unlockGrown is unlockRolled after an operation that may have added to the producer state of the given size.
func (l *Log) unlockGrown(before int64) {
	hasGrown := l.mu.producers.Bytes() > before
	l.unlockRolled()
	if hasGrown {
		l.makeRoom()
	}
}

// appendValidLocked runs the checks that depend on the state of the log, assigns the offsets and writes the set.
func (l *Log) appendValidLocked(
	v *record.Validated,
	leaderEpoch int32,
	o AppendOptions,
	c *Config,
) (AppendInfo, error) {
	if err := l.usableLocked(); err != nil {
		return AppendInfo{}, err
	}
	// ContinueAt has failed or has not run. Without this, the batch would get offsets that lost records had.
	if l.HasPendingGaps() {
		if err := l.acceptGapsLocked(leaderEpoch, c); err != nil {
			return AppendInfo{}, err
		}
	}
	if o.At > 0 && o.At != l.offsets.Load().End {
		return AppendInfo{}, fmt.Errorf("%w: the log no longer ends at %d", ErrUnexpectedOffset, o.At)
	}
	if v.Magic < 2 {
		return l.appendMessagesLocked(v, o, c)
	}
	if len(v.Set) > c.SegmentBytes { // not even an empty segment could hold it
		return AppendInfo{}, fmt.Errorf("%w: %d bytes, limit %d", ErrRecordListTooLarge, len(v.Set), c.SegmentBytes)
	}
	batch := record.Batch(v.Set)
	if batch.ProducerID() >= 0 {
		b, duplicate, err := l.admitLocked(batch, o)
		if err != nil {
			return AppendInfo{}, err
		}
		if duplicate {
			return l.duplicateLocked(b, c), nil
		}
	}
	first, err := l.firstOffsetOf(v)
	if err != nil {
		return AppendInfo{}, err
	}
	if err := v.Stamp(first, leaderEpoch); err != nil {
		return AppendInfo{}, err
	}
	s := stampedSet{
		bytes:        batch,
		first:        first,
		last:         batch.LastOffset(),
		maxTimestamp: v.MaxTimestamp,
		count:        v.Count,
		hasProducer:  batch.ProducerID() >= 0,
		commits:      o.Commits,
	}
	l.epochs.Assign(leaderEpoch, s.first)
	info, err := l.writeLocked(&s, c)
	if err == nil {
		l.offsets.Load().active().NoteProduced()
	}
	info.LogAppendTime = v.LogAppendTime
	info.Converted = v.Converted
	return info, err
}

// admitLocked validates a batch with a producer ID. If the batch is a retry, it returns the first copy. A retry whose
// first copy is corrupt is admitted and written again, because the client will rely on the acknowledgement. That is
// possible only if no later batch or marker of the producer follows the first copy.
func (l *Log) admitLocked(batch record.Batch, o AppendOptions) (b producer.BatchInfo, duplicate bool, err error) {
	producers := l.mu.producers
	if o.Origin == record.Client { // a coordinator's batches have no sequence numbers by which to recognize a retry
		b, duplicate, err = producers.FindRetried(batch, producer.Search{
			Segments: l.offsets.Load().segments, Compacted: l.config.Load().Compact, StartedMs: l.disk.StartedMs, Now: l.now,
		})
		if errors.Is(err, ErrUnknownRetry) {
			return b, false, err
		}
		if err != nil {
			return b, false, &StepError{l.partition, "append", err}
		}
		if o.FirstBatchDue {
			// If a later batch overtook the first one, all retries of the first would be rejected (KAFKA-15591).
			err = producers.CheckFirst(batch)
		}
	}
	if !duplicate {
		err = cmp.Or(
			producers.Check(batch, o.Origin, o.TransactionVersion),
			producers.CheckGuard(batch, o.Guard),
			err,
		)
		if err == nil && o.Origin == record.Client { // a coordinator must be able to end its transactions
			err = l.disk.Producers.Admit(producers, batch, o.Creator, l.now)
		}
		return b, false, err
	}
	lost, err := l.isLost(b, producers.NewestBatch(batch) == b)
	switch {
	case err != nil:
		return b, false, &StepError{l.partition, "append", err}
	case !lost:
		return b, true, nil
	case !producers.EndsWith(batch, b): // a second copy would be out of order, or outside its transaction
		return b, false, fmt.Errorf("%v: %w: the first copy of the retried batch, at offset %d, is corrupt, and the producer has written since",
			l.partition, record.ErrCorrupt, b.FirstOffset())
	}
	l.logger.Warn("appending retried batch because its first copy is corrupt",
		"partition", l.partition,
		"offset", b.FirstOffset(),
		"producer", batch.ProducerID())
	return b, false, nil
}

// isLost reports whether a producer's batch is quarantined or missing. Only the newest batch can count as missing,
// because compaction may remove any other, but keeps at least the header of that one.
func (l *Log) isLost(b producer.BatchInfo, newest bool) (bool, error) {
	o := l.offsets.Load()
	i := segment.Floor(o.segments, b.LastOffset)
	// A batch that was deleted or has moved to remote storage is not lost.
	if i < 0 || b.LastOffset < o.LogStart {
		return false, nil
	}
	s := o.segments[i]
	slice, err := s.Read(b.LastOffset, 1, s.Size(), segment.WholeFirst)
	switch {
	case errors.Is(err, record.ErrCorrupt):
		return true, nil
	case errors.Is(err, segment.ErrNotFound):
		return newest, nil
	case err != nil:
		return false, err
	}
	// A read in a gap returns the next batch.
	found := slice.First().BaseOffset <= b.LastOffset
	slice.Release()
	return newest && !found, nil
}

// firstOffsetOf returns the first offset for a set. It fails if the log end after the set would overflow.
func (l *Log) firstOffsetOf(v *record.Validated) (int64, error) {
	end := l.offsets.Load().End
	if int64(v.LastOffsetDelta) >= math.MaxInt64-end {
		return 0, &StepError{l.partition, "append", fmt.Errorf("%w: the log ends at %d", ErrNoOffsets, end)}
	}
	return end, nil
}

// duplicateLocked returns the result for a retry whose first copy is b. That copy may still be waiting for the sync
// that flush.messages requires, so the retry has a FlushTo as well.
func (l *Log) duplicateLocked(b producer.BatchInfo, c *Config) AppendInfo {
	o := l.offsets.Load()
	appendTime := int64(-1)
	if c.TimestampType == record.LogAppendTime {
		appendTime = b.Timestamp
	}
	return AppendInfo{
		FirstOffset:    b.FirstOffset(),
		LastOffset:     b.LastOffset,
		MaxTimestamp:   b.Timestamp,
		LogAppendTime:  appendTime,
		LogStartOffset: o.LogStart,
		Count:          int(b.OffsetDelta) + 1,
		Duplicate:      true,
		FlushTo:        l.flushTarget(b.LastOffset+1, c),
	}
}

// AppendAsFollower appends batches from the leader with their offsets unchanged; compaction may have left gaps. It
// ignores an incomplete last batch, and everything from the first batch whose epoch is above maxEpoch, the epoch of the
// fetch (KAFKA-18723). A set that starts below the log end is rejected with an *UnexpectedOffsetError. An empty set
// does nothing.
func (l *Log) AppendAsFollower(set []byte, maxEpoch int32) (AppendInfo, error) {
	return l.AppendCopies(set, maxEpoch, 0)
}

// AppendCopies is AppendAsFollower for a replica that may be catching up. The batches below committed were committed
// before it got them, so their producers may have sent them long ago.
func (l *Log) AppendCopies(set []byte, maxEpoch int32, committed int64) (AppendInfo, error) {
	return l.appendUnchanged(set, maxEpoch, followerUse(l.partition.Topic, set, maxEpoch), setSource{copiesBelow: committed})
}

// A setSource says where batches come from that keep their offsets.
type setSource struct {
	mirrored    bool  // see AppendMirrored
	copiesBelow int64 // see AppendCopies
}

// AppendMirrored is AppendAsFollower for the leader of a mirrored partition. The batches have the lower leader epochs
// of another cluster, and the epoch of EnterEpoch continues to start at the log end.
func (l *Log) AppendMirrored(set []byte, maxEpoch int32) (AppendInfo, error) {
	use := diskspace.NewRecords
	first, err := record.First(set)
	isPromotionMarker := err == nil && first.IsControl() && first.LeaderEpoch() == maxEpoch
	if isPromotionMarker { // readers wait for it, so it may use space that new records may not
		use = diskspace.Completion
	}
	return l.appendUnchanged(set, maxEpoch, use, setSource{mirrored: true, copiesBelow: math.MaxInt64})
}

// appendUnchanged appends a set in parts that each fit a segment. Only one with placeholders can need more than one.
func (l *Log) appendUnchanged(set []byte, maxEpoch int32, use diskspace.Use, from setSource) (AppendInfo, error) {
	info, rest, err := l.appendPart(set, maxEpoch, use, from)
	for err == nil && len(rest) > 0 {
		before := info
		info, rest, err = l.appendPart(rest, maxEpoch, use, from)
		info.FirstOffset = before.FirstOffset
		info.MaxTimestamp = max(info.MaxTimestamp, before.MaxTimestamp)
		info.Count += before.Count
	}
	return info, err
}

// appendPart appends the first batches of a set, and returns those whose offsets do not fit the same segment.
func (l *Log) appendPart(
	set []byte,
	maxEpoch int32,
	use diskspace.Use,
	from setSource,
) (_ AppendInfo, rest []byte, _ error) {
	if err := l.prepareAppend(); err != nil {
		return AppendInfo{}, nil, err
	}
	taken, err := l.takeSpace(use, len(set))
	if err != nil {
		return AppendInfo{}, nil, err
	}
	defer l.spaceDone(taken)
	s, err := verifyBatches(set, maxEpoch)
	if err != nil {
		return AppendInfo{}, nil, fmt.Errorf("%v: %w", l.partition, err)
	}
	if len(s.bytes) == 0 {
		o := l.offsets.Load()
		return AppendInfo{
			FirstOffset:    -1,
			LastOffset:     o.End - 1,
			MaxTimestamp:   -1,
			LogAppendTime:  -1,
			LogStartOffset: o.LogStart,
		}, nil, nil
	}
	s.setSource = from
	l.mu.Lock()
	before := l.mu.producers.Bytes()
	_, hadEpochs := l.epochs.Latest()
	info, err := l.appendFetchedLocked(&s)
	l.unlockGrown(before)
	if err != nil {
		return info, nil, err
	}
	if l.epochCanWait(hadEpochs && len(l.epochs.Entries()) > 1) {
		return info, s.rest, nil
	}
	return info, s.rest, l.syncEpochsSoon()
}

// verifyBatches checks the checksums and the offset order of the batches in a fetch response.
func verifyBatches(set []byte, maxEpoch int32) (stampedSet, error) {
	s := stampedSet{first: -1, last: -1, maxTimestamp: -1}
	size := 0
	for size < len(set) {
		b, err := record.First(set[size:])
		if errors.Is(err, record.ErrShort) { // the size limit of a fetch can end inside a batch
			break
		}
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return s, err
		}
		// The leader's log may have been truncated and rewritten in a later epoch while it sent the response
		// (KAFKA-18723).
		if b.LeaderEpoch() > maxEpoch {
			break
		}
		first, err := b.FirstOffset()
		if err != nil {
			return s, err
		}
		// No checksum covers the base offset, so only the order can show that it is wrong.
		if first <= s.last || b.LastOffset() < first {
			return s, fmt.Errorf("%w: batch with offsets %d to %d follows offset %d",
				ErrOffsetsOutOfOrder, first, b.LastOffset(), s.last)
		}
		if size == 0 {
			s.first = first
		} else if b.LastOffset()-s.first > math.MaxInt32 { // the indexes store relative offsets in 32 bits
			s.rest = set[size:]
			break
		}
		// writeLocked finds a gap before the first batch itself, by the end of the log's data.
		s.endsAfterGap = size > 0 && first > s.last+1
		s.last = b.LastOffset()
		s.maxTimestamp = max(s.maxTimestamp, b.MaxTimestamp())
		s.count += int(b.Count())
		s.hasProducer = s.hasProducer || b.ProducerID() >= 0
		s.hasPlaceholder = s.hasPlaceholder || mayBePlaceholder(b)
		size += b.Size()
	}
	s.bytes = set[:size]
	return s, nil
}

func (l *Log) appendFetchedLocked(s *stampedSet) (AppendInfo, error) {
	if err := l.usableLocked(); err != nil {
		return AppendInfo{}, err
	}
	c := l.config.Load()
	if end := l.offsets.Load().End; s.first < end {
		return AppendInfo{}, fmt.Errorf("%v: %w", l.partition, &UnexpectedOffsetError{s.first, s.last, end})
	}
	if s.last == math.MaxInt64 { // the log end offset would overflow
		return AppendInfo{}, &StepError{l.partition, "append", ErrNoOffsets}
	}
	l.assignEpochs(s.bytes, s.mirrored)
	info, err := l.writeLocked(s, c)
	if err != nil {
		l.epochs.DropFrom(l.offsets.Load().End) // recovery would take an epoch beyond the end as proof of lost records
	}
	info.LogAppendTime = -1
	return info, err
}

// assignEpochs adds the leader epochs of the batches to the cache. Messages of format v0 and v1 have no epoch, so they
// clear the cache, which would be wrong for them.
func (l *Log) assignEpochs(set []byte, mirrored bool) {
	for b := range record.Batches(set) {
		switch {
		case b.Magic() < 2:
			l.epochs.Clear()
		case mirrored:
			l.epochs.AssignMirrored(b.LeaderEpoch(), b.BaseOffset())
		default:
			l.epochs.Assign(b.LeaderEpoch(), b.BaseOffset())
		}
	}
}

// writeLocked rolls the log if necessary, writes the set, and publishes the new log end.
func (l *Log) writeLocked(s *stampedSet, c *Config) (AppendInfo, error) {
	if invariant.Enabled() {
		invariant.Assert(l.offsets.Load().checkAppend(s))
	}
	if err := l.maybeRollLocked(s, c); err != nil {
		return AppendInfo{}, err
	}
	o := l.offsets.Load()
	active := o.active()
	// An abort marker adds an entry to the transaction index, and a failure after the write would fail the log. A
	// malformed index is therefore repaired first.
	extendsUnverifiedIndex := s.hasProducer && !active.TxnIndexVerified() && hasAbortMarker(s.bytes)
	if extendsUnverifiedIndex {
		if err := l.txns.PrepareMarker(l.txnViewLocked(), active, s.first); err != nil {
			return AppendInfo{}, l.stepError("verify transaction index", err)
		}
	}
	if c.durable() {
		l.maybeFindPlaceLocked(o.end)
	}
	start := segment.Place{Offset: s.first, Segment: active, Position: active.Size()}
	nowMs := l.now().UnixMilli()
	active.NoteAppend(nowMs)
	if err := active.Append(s.bytes); err != nil {
		return AppendInfo{}, l.appendFailed(active, err)
	}
	if s.hasProducer {
		if err := l.applyProducersLocked(s, start, nowMs); err != nil {
			// The batches are in the file. Without the index entry, consumers would take aborted records for committed.
			return AppendInfo{}, l.fail("append to transaction index", err)
		}
	}
	if s.hasPlaceholder {
		// This precedes the new log end, so that a consumer that sees the placeholder also searches for it.
		l.placeholders.expect(s.last + 1)
	}
	followsGap := s.endsAfterGap || s.first > l.offsets.data.Load()
	l.mu.producers.End = s.last + 1
	l.offsets.data.Store(s.last + 1)
	// Unless the log is compacted, recovery would take a last batch after a gap for one with a corrupt base offset.
	if followsGap && !c.Compact {
		l.confirmEndLocked()
	}
	next := l.offsets.next()
	next.end = segment.Place{Offset: s.last + 1, Segment: active, Position: active.Size()}
	l.offsets.addRecent(next.end)
	flushTo := l.flushTarget(s.last+1, c)
	// If flush.messages requires a sync, consumers must not see the records before it.
	if s.commits && flushTo == 0 {
		next.highWatermark = next.end
	}
	l.offsets.publish(next, l.mu.producers)
	return AppendInfo{
		FirstOffset:    s.first,
		LastOffset:     s.last,
		MaxTimestamp:   s.maxTimestamp,
		LogStartOffset: next.LogStart,
		Count:          s.count,
		FlushTo:        flushTo,
	}, nil
}

// applyProducersLocked applies the batches that were written at the given place to the producer state and the
// transaction index.
func (l *Log) applyProducersLocked(s *stampedSet, at segment.Place, nowMs int64) error {
	defer l.countProducersLocked()
	for set := s.bytes; len(set) > 0; {
		b, err := record.First(set)
		if err != nil {
			return invariant.Violation("cannot parse a set that was just written: %v", err)
		}
		if b.ProducerID() >= 0 {
			at.Offset = b.BaseOffset()
			t, ended := l.mu.producers.Apply(b, at)
			l.mu.producers.NoteArrival(b.ProducerID(), nowMs, at.Offset < s.copiesBelow)
			l.disk.Producers.NoteBatch(b)
			if ended && t.Aborted {
				err = at.Segment.AppendAborted(l.mu.producers.IndexEntry(t))
			}
			if err != nil {
				return err
			}
			if ended {
				l.mu.producers.Complete(t)
			}
			// This spares readers of the earlier segment the search for the marker.
			if ended && t.FirstOffset < at.Segment.BaseOffset() {
				txn := segment.OpenTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset}
				l.txns.Closed(l.offsets.Load().segments, at.Segment, txn)
			}
		}
		at.Position += int64(b.Size())
		set = set[b.Size():]
	}
	// A replica can copy the producers of weeks before the periodic task runs.
	if s.first < s.copiesBelow && l.mu.producers.HasGrown() && l.producersExpire() {
		l.mu.producers.Expire(l.expiryCutoff(l.now()))
	}
	return nil
}

// flushTarget returns the offset up to which flush.messages requires a flush after an append up to end, or 0.
func (l *Log) flushTarget(end int64, c *Config) int64 {
	if c.FlushMessages == math.MaxInt64 || end-l.SyncedEnd() < c.FlushMessages {
		return 0
	}
	return end
}
