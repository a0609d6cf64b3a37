package logmatch

import (
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Tail has the headers of the last batches that a log once had, in order. Compaction may since have removed the very last one, and
// an earlier one can then still show a divergence.
type Tail []record.Batch

// Compare compares the tail with the batches of a log from the tail's first offset on. The result is Same only if the log has the last
// batch of the tail.
func (t Tail) Compare(log iter.Seq2[record.Batch, error], compacted bool) (Likeness, error) {
	for b, err := range log {
		if err != nil {
			return Unknown, err
		}
		for len(t) > 0 && t[0].LastOffset() < b.BaseOffset() {
			t = t[1:]
		}
		if len(t) == 0 {
			break
		}
		if t[0].BaseOffset() > b.LastOffset() {
			continue
		}
		if likeness := Compare(t[0], b, compacted); likeness == Different || len(t) == 1 {
			return likeness, nil
		}
	}
	return Unknown, nil
}

// A Relation says what has become of the records that a log once had.
type Relation int8

// The results of Relate.
const (
	Undecided Relation = iota
	Contains
	Expired  // they are below the log start offset
	Short    // the log ends before them
	Diverged // the log has other records in their place
)

// IsLoss reports whether the records are known to be lost.
func (r Relation) IsLoss() bool { return r == Short || r == Diverged }

// A View is what the current leader of a log says about a batch that the log once had.
type View struct {
	Start, End int64
	Batch      Likeness // of that batch and what the log has in its place
	EpochEnd   int64    // the result of OffsetForLeaderEpoch for its epoch; -1 if that is unknown
}

// Relate returns what has become of the committed batch that ended before the offset end.
func Relate(end int64, v View) Relation {
	switch {
	case v.End < end:
		return Short
	case v.Batch == Same:
		return Contains
	case end <= v.Start:
		return Expired
	case v.Batch == Different, EpochEndsBefore(v.EpochEnd, end):
		return Diverged
	}
	return Undecided
}

// EpochEndsBefore reports whether a result of OffsetForLeaderEpoch shows that a later leader has assigned offsets below end again.
// Unlike batches, leader epochs still show that after compaction.
func EpochEndsBefore(epochEnd, end int64) bool { return epochEnd >= 0 && epochEnd < end }
