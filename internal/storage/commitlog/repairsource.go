package commitlog

import (
	"errors"
	"fmt"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A RepairSource returns committed batches from another replica, starting with the batch that contains offset or else
// the next one. The last batch may be incomplete. The bytes are valid until the next call.
//
// A *segment.CorruptError means that no replica has the offsets up to its End. If End is 0, that holds for the rest of
// the range that is being repaired.
type RepairSource func(offset int64) ([]byte, error)

// A repairPiece is what a RepairSource has for the offsets [first, end).
type repairPiece struct {
	first, end int64
	batch      record.Batch // nil if no batch has these offsets
	lost       bool         // they had batches, which compaction has not removed
	replayed   bool         // see Filling.Replayed
}

// pieces yields the pieces that cover the offsets [at, end) in order. The first batch may start below at.
func (source RepairSource) pieces(at, end int64, compacted bool) iter.Seq2[repairPiece, error] {
	return func(yield func(repairPiece, error) bool) {
		var set []byte
		for at < end {
			p, err := firstPiece(set, at, end, compacted)
			if err != nil { // the set is used up, or continues with a batch that the source may find elsewhere
				p, set, err = source.fetchPiece(at, end, compacted)
			}
			if !yield(p, err) || err != nil {
				return
			}
			at = p.end
			set = set[len(p.batch):]
		}
	}
}

// fetchPiece calls the source, and returns the piece at the given offset and the set that it is from.
func (source RepairSource) fetchPiece(at, end int64, compacted bool) (p repairPiece, set []byte, err error) {
	set, err = source(at)
	corrupt, lost := errors.AsType[*segment.CorruptError](err)
	switch {
	case lost && corrupt.End > at:
		return repairPiece{first: at, end: min(end, corrupt.End), lost: true}, nil, nil
	case lost: // the error gives no usable end, so it holds for the rest of the range
		return repairPiece{first: at, end: end, lost: true}, nil, nil
	case err != nil:
		return p, nil, err
	case len(set) == 0:
		return p, nil, fmt.Errorf("%w: it has no committed batch at offset %d", ErrNotRepaired, at)
	}
	p, err = firstPiece(set, at, end, compacted)
	return p, set, err
}

// firstPiece returns the first batch of set, or the gap between at and that batch.
func firstPiece(set []byte, at, end int64, compacted bool) (repairPiece, error) {
	b, err := record.First(set)
	if err == nil {
		err = b.Verify()
	}
	if err != nil {
		return repairPiece{}, err
	}
	first, err := b.FirstOffset()
	switch {
	case err != nil:
		return repairPiece{}, err
	case first > at: // only compaction explains offsets without a batch
		return repairPiece{first: at, end: min(first, end), lost: !compacted}, nil
	case b.NextOffset() <= at: // the repair would not advance
		return repairPiece{}, boundaryError(b)
	case b.NextOffset() > end: // the batch overlaps the valid batches after the range
		return repairPiece{}, boundaryError(b)
	}
	return repairPiece{first: first, end: b.NextOffset(), batch: b}, nil
}

func boundaryError(b record.Batch) error {
	return fmt.Errorf("%w: its batch with offsets [%d,%d) crosses the boundary of the range",
		ErrNotRepaired, b.BaseOffset(), b.NextOffset())
}

// probe returns ErrGap if the source has nothing for the corrupt ranges. It reads no local data, so a loss that is
// permanent does not cost a copy of its segment at every attempt.
func (source RepairSource) probe(ranges []segment.Damage, logStart int64, compacted bool) (result error) {
	for _, d := range ranges {
		for p, err := range source.pieces(max(d.First, logStart), d.End, compacted) {
			switch {
			case err != nil:
				return rangeError(d, err)
			case !p.lost:
				return nil
			}
			result = rangeError(d, ErrGap)
		}
	}
	return result
}

func rangeError(d segment.Damage, err error) error {
	return fmt.Errorf("offsets [%d,%d): %w", d.First, d.End, err)
}
