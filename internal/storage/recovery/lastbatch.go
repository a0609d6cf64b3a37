package recovery

import (
	"math/bits"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// No checksum covers the base offset and the leader epoch of a batch. For most batches, the next one shows a wrong
// value. The last one has no successor, and it decides which replica an election prefers. So this file compares it with
// its predecessor and with the checkpoints. If they contradict it, the scan starts again and treats the batch as
// corrupt bytes, unless only its leader epoch is wrong and no other replica has it.

// minBitFlipGap is the smallest gap before the last batch that counts as a bit flip without help from the time index.
const minBitFlipGap = 1 << 16

// checkLastBatch checks the base offset and the leader epoch of the log's last batch. It either asks for another pass,
// or leaves the batch in memory with the leader epoch that it will have in the file.
func (s *segmentScan) checkLastBatch(at segment.Located, afterCorruption bool) error {
	b := at.Batch
	corrupt, err := s.hasWrongOffset(b, afterCorruption)
	s.hints.wrongOffset = corrupt
	if corrupt {
		s.rejectLastBatch(b.BaseOffset())
	}
	if corrupt || err != nil {
		return err
	}
	err = s.checkEpoch(epochAt(b, at.Position), s.previous)
	if s.wrongEpoch != nil {
		b.SetLeaderEpoch(s.wrongEpoch.stored)
	}
	return err
}

// A wrongEpoch is a last batch that must get the leader epoch which leader-epoch-checkpoint has for it.
type wrongEpoch struct {
	batchEpoch
	stored int32
}

// checkEpoch decides what becomes of a last batch whose leader epoch is wrong.
func (s *scanner) checkEpoch(last, previous batchEpoch) error {
	wrong, err := s.hasWrongEpoch(last, previous)
	switch {
	case !wrong:
	case s.options.Replicated:
		s.rejectLastBatch(last.base)
	default:
		// The checksum confirms the records, and this is their only copy. A quarantine would not last either, because
		// the batch is no longer the last one after an append.
		s.wrongEpoch = &wrongEpoch{last, s.storedEpoch(last)}
	}
	return err
}

func (s *scanner) rejectLastBatch(base int64) {
	s.hints.flippedBase = base
	s.retry = true
}

// hasWrongOffset reports whether the gap before the last batch comes from a corrupt base offset. Compaction leaves true
// gaps, which followers and mirrors copy. So does a truncation into such a gap.
func (s *segmentScan) hasWrongOffset(b record.Batch, afterCorruption bool) (bool, error) {
	gap := b.BaseOffset() - s.found
	isLegacyWrapper := b.Magic() < 2 && b.Codec() != record.None
	if isLegacyWrapper {
		return false, nil // its offset field holds its last offset, so it appears to follow a gap
	}
	// Only a gap before the last batch of the last segment moves the log end.
	movesLogEnd := gap > 0 && s.isLast
	if !movesLogEnd || s.isCheckpointed(b.NextOffset()) {
		return false, nil
	}
	if s.mayFollowTruncation(b) {
		return false, nil // the checkpoints may still have the offset of that truncation, which lies in the gap
	}
	endWithoutGap := b.NextOffset() - gap
	// A checkpoint has the end that the batch would have without the gap. That shows nothing after a corrupt range,
	// where one of the corrupt batches may have ended at the same offset.
	if !afterCorruption && s.isCheckpointed(endWithoutGap) {
		return true, nil
	}
	isOneBitFlip := bits.OnesCount64(uint64(b.BaseOffset()^s.found)) == 1
	if !isOneBitFlip {
		return false, nil // the remaining signs are weaker, and count only for the likeliest corruption
	}
	highestSource := slices.Max(s.end.offsets[:])
	// A source shows that offsets after the previous batch were used, but none reaches further than the batch would
	// without the gap.
	sourceIsInBatch := s.found < highestSource && highestSource <= endWithoutGap
	if gap >= minBitFlipGap && sourceIsInBatch {
		return true, nil
	}
	if afterCorruption { // the corrupt range had the missing offsets, so the index may well know them
		return false, nil
	}
	// The time index has the offset that the batch had when it was appended.
	indexed, err := s.seg.TimeIndexHas(endWithoutGap-1, b.MaxTimestamp())
	if indexed {
		s.hints.flippedEnd = endWithoutGap
	}
	// Without compaction, a batch normally starts where its predecessor ends.
	gapsAreUnexpected := !s.options.Compact && !s.hasGaps && s.previous.known()
	gapIsUnexplained := gapsAreUnexpected && highestSource <= endWithoutGap
	return indexed || gapIsUnexplained, err
}

// mayFollowTruncation reports whether a truncation can have left the gap before a batch. A log is truncated only for a
// new leader epoch, so the batch must be the first of its epoch, and that epoch must not have started before the gap.
func (s *segmentScan) mayFollowTruncation(b record.Batch) bool {
	last := epochAt(b, 0)
	firstOfGap := batchEpoch{base: s.found, end: s.found + 1}
	continuesPrevious := s.previous.known() && s.previous.epoch == last.epoch
	startedBeforeGap := s.storedEpoch(firstOfGap) >= last.epoch
	return last.known() && len(s.storedEpochs) > 0 && !continuesPrevious && !startedBeforeGap
}

// isCheckpointed reports whether a checkpoint or the newest snapshot shows that a batch ends at an offset. The log
// start offset shows nothing, because a user can move it, and the other two checkpoints with it, to any offset.
func (s *scanner) isCheckpointed(end int64) bool {
	sources := s.end.offsets
	return end > sources[fromLogStart] &&
		slices.Contains([]int64{sources[fromRecoveryPoint], sources[fromHighWatermark], sources[fromSnapshot]}, end)
}

// A batchEpoch is the leader epoch in the header of the batch with the offsets [base, end). The zero value is no batch.
type batchEpoch struct {
	epoch     int32
	base, end int64
	position  int64 // in its segment
}

// epochAt returns the zero value for a batch without a leader epoch, such as one of message format v0 or v1.
func epochAt(b record.Batch, position int64) batchEpoch {
	if b.Magic() < 2 || b.LeaderEpoch() == -1 {
		return batchEpoch{}
	}
	return batchEpoch{b.LeaderEpoch(), b.BaseOffset(), b.NextOffset(), position}
}

func (b batchEpoch) known() bool { return b.end > 0 }

// storedEpoch returns the epoch that leader-epoch-checkpoint has for a batch, or -1.
func (s *scanner) storedEpoch(b batchEpoch) int32 {
	for _, e := range slices.Backward(s.storedEpochs) {
		if b.known() && e.StartOffset < b.end {
			return e.Epoch
		}
	}
	return -1
}

// hasWrongEpoch reports whether the last batch, and not leader-epoch-checkpoint, is the reason why the two disagree. It
// reads the previous batch if the caller does not know it.
func (s *scanner) hasWrongEpoch(last, previous batchEpoch) (wrong bool, err error) {
	stored := s.storedEpoch(last)
	// Without an entry, there is nothing to compare the batch with.
	if stored < 0 || stored == last.epoch {
		return false, nil
	}
	if !previous.known() {
		if previous, err = s.epochBefore(last.base); err != nil {
			return false, err
		}
	}
	o := s.options
	// A sync writes the file before the batches. A durable log commits no batch that the file contradicts.
	wasSynced := last.end <= o.RecoveryPoint || o.Durable && last.end <= o.HighWatermark
	neverExisted := o.NextEpoch > 0 && last.epoch >= o.NextEpoch && stored < o.NextEpoch
	switch {
	case previous.known() && previous.epoch != s.storedEpoch(previous):
		return false, nil // two batches contradict the file
	case last.epoch < 0 || previous.known() && last.epoch < previous.epoch:
		return true, nil // epochs are not negative, and never decrease
	case !wasSynced:
		// The file, and after a power loss the metadata too, may lack a new epoch. Only a durable log can blame the
		// batch, because an intact one was then not committed.
		return o.Durable && neverExisted, nil
	}
	// Neither the batch nor the file has a checksum, so either may be wrong. A replicated batch is fetched again, which
	// is right in both cases. The only copy is believed, unless the metadata shows that its epoch has never existed.
	return o.Replicated || neverExisted, nil
}

// lastWithBytes returns the position of the last segment that is not empty, or 0.
func (s *scanner) lastWithBytes() int {
	i := len(s.segments) - 1
	for i > 0 && s.segments[i].Size() == 0 {
		i--
	}
	return i
}

// checkLastEpoch does for the leader epoch after a clean shutdown what checkLastBatch does after a crash. The log ends
// at end.
func (s *scanner) checkLastEpoch(end int64) error {
	if s.segments[len(s.segments)-1].Size() == 0 {
		return nil // the last batch is in a sealed segment, which a startup after a clean shutdown does not open
	}
	last, err := s.epochBefore(end)
	if err != nil {
		return err
	}
	return s.checkEpoch(last, batchEpoch{})
}

// epochBefore reads the batch that ends at an offset. It returns the zero value if there is no valid one.
func (s *scanner) epochBefore(end int64) (batchEpoch, error) {
	i := s.search(end) - 1
	if i < 0 {
		return batchEpoch{}, nil
	}
	seg := s.segments[i]
	p, found, err := seg.Translate(end-1, 0)
	if !found || err != nil {
		return batchEpoch{}, segment.IgnoreCorrupt(err)
	}
	head := make(record.Batch, min(p.Size, record.HeaderSize))
	// A batch that is smaller than a v2 header has an older format, and therefore no leader epoch.
	if err := seg.ReadBytes(head, p.Position); err != nil || len(head) < record.HeaderSize {
		return batchEpoch{}, err
	}
	// If no batch has the offset end-1, Translate finds a later one.
	if b := epochAt(head, p.Position); b.end == end {
		return b, nil
	}
	return batchEpoch{}, nil
}
