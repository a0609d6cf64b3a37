package logmatch

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Likeness is the result of comparing what two logs have at one offset.
type Likeness int8

// The results of Compare.
const (
	Unknown Likeness = iota // a batch is missing, or compaction has rewritten it
	Same                    // the logs also have the same history before this batch
	Different
)

// Compare compares two batches that contain the same offset. It reads only their headers, and either may be nil. compacted says
// whether the log may have been compacted, for the batches that do not show that themselves.
func Compare(a, b record.Batch, compacted bool) Likeness {
	sameFormat := a != nil && b != nil && a.Magic() == b.Magic()
	if sameFormat && a.LeaderEpoch() != b.LeaderEpoch() {
		return Different
	}
	return compareHeaders(a, b, compacted)
}

func compareHeaders(a, b record.Batch, compacted bool) Likeness {
	switch {
	case a == nil || b == nil:
		return Unknown
	case SameRecords(a, b):
		return Same
	case hidesCompaction(a, b) && compacted:
		return Unknown
	case hidesCompaction(a, b), keptBy(a) != keptBy(b), hasSameForm(a, b):
		return Different
	case !compacted && (isFiller(a) || isFiller(b)):
		return Different
	}
	return Unknown
}

// hidesCompaction reports whether compaction can have changed any field of two batches. Of the formats before version 2, it
// rewrites only compressed messages.
func hidesCompaction(a, b record.Batch) bool {
	return a.Count() < 0 || b.Count() < 0 || a.Magic() != b.Magic()
}

// keptFields are the fields that compaction never changes.
type keptFields struct {
	first, last, producer int64
	producerEpoch         int16
	sequence              int32
}

func keptBy(b record.Batch) keptFields {
	return keptFields{b.BaseOffset(), b.LastOffset(), b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()}
}

// hasSameForm reports whether two batches would have equal checksums if they were copies of one. That also holds if compaction has
// removed as many records from each, unless it has compressed them again or added a time of its own.
func hasSameForm(a, b record.Batch) bool {
	isReproducible := func(b record.Batch) bool { return b.Count() > 0 && b.Codec() == record.None && !hasHorizon(b) }
	if Rewritten(a) || Rewritten(b) {
		return a.Count() == b.Count() && isReproducible(a) && isReproducible(b)
	}
	return true
}

// isFiller reports whether a batch may be one with which a leader has covered lost offsets.
func isFiller(b record.Batch) bool { return b.Count() == 0 && b.ProducerID() < 0 }

// SubstituteCoordinatorEpoch identifies a transaction marker that a repair or a mirror has written in place of a lost one. No
// coordinator has this epoch.
const SubstituteCoordinatorEpoch = -1

// IsSubstitute reports whether a whole batch is such a marker. Other logs with the same history can have any batch at its offset.
func IsSubstitute(b record.Batch) bool {
	if !b.IsControl() {
		return false
	}
	for r, err := range b.Records() {
		epoch, parseErr := record.ParseEndTxn(r.Value)
		return err == nil && parseErr == nil && epoch == SubstituteCoordinatorEpoch
	}
	return false
}

func hasHorizon(b record.Batch) bool {
	_, has := b.DeleteHorizon()
	return has
}

// Rewritten reports whether a batch shows that compaction has removed records from it or has set its delete horizon.
func Rewritten(b record.Batch) bool {
	return b.Magic() >= 2 && (hasHorizon(b) || b.Count() <= b.LastOffsetDelta())
}

// SameRecords reports whether two batches have the same records at the same offsets. Unlike Same, that says nothing about earlier
// batches, because a producer may have sent the batch again to another leader. Either may be nil.
func SameRecords(a, b record.Batch) bool {
	return SameContent(a, b) && a.BaseOffset() == b.BaseOffset()
}

// SameContent is SameRecords for batches whose offsets may be corrupt.
func SameContent(a, b record.Batch) bool { return a != nil && b != nil && a.CRC() == b.CRC() }

// A Stamp is what a reader stores to recognize a batch of a log that is never compacted.
type Stamp struct {
	BaseOffset  int64
	LeaderEpoch int32
	CRC         uint32
}

// StampOf returns the stamp of a batch. Two stamps are equal exactly if Compare finds their batches the Same.
func StampOf(b record.Batch) Stamp { return Stamp{b.BaseOffset(), b.LeaderEpoch(), b.CRC()} }

// Header returns a copy of the part of a batch that this package reads.
func Header(b record.Batch) record.Batch { return slices.Clone(b[:min(len(b), record.HeaderSize)]) }

// Resembles reports whether a corrupt header may be that of a batch: their checksums differ in one byte at most, apart from zeros in
// the corrupt one.
func Resembles(corrupt, b record.Batch) bool {
	changed := 0
	for found, original := corrupt.CRC(), b.CRC(); found != 0; found, original = found>>8, original>>8 {
		if byte(found) != 0 && byte(found) != byte(original) {
			changed++
		}
	}
	return changed <= 1
}
