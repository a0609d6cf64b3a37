package compaction

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Removal names records in [First, End) that compaction has made obsolete in another copy of the log.
type Removal struct {
	First, End int64
	Obsolete   func(*record.Reader) bool // about the reader's current record
}

// Errors of Remove after which the caller can try again.
var (
	ErrUnstable  = errors.New("a segment has uncommitted records or an open transaction")
	ErrTooRecent = errors.New("min.compaction.lag.ms still keeps a record")
)

// Remove rewrites the segments that have obsolete records, oldest first, so that no key goes back to an earlier value.
// The log must have the records that supersede them below its high watermark. Tombstones and markers stay until a
// cleaning expires them. The other errors are those of Clean.
func (c *Cleaner) Remove(ctx context.Context, permit hold.Permit, l *commitlog.Log, what Removal) error {
	if err := permit.Check(hold.Compact); err != nil {
		return err
	}
	segments := l.Offsets().CleanSegments()
	if active := segments[len(segments)-1]; active.BaseOffset() < what.End { // only sealed segments can be replaced
		if err := l.Roll(); err != nil {
			return err
		}
	}
	r := remover{c.newRun(ctx, l, Plan{}), what}
	defer r.view.Release()
	if err := r.remove(); err != nil {
		return r.classifyError(err)
	}
	return nil
}

// A remover is the state of one call of Remove.
type remover struct {
	*run
	Removal
}

func (r remover) remove() error {
	segments := r.view.Between(r.First, r.End)
	_, hasHole := r.log.FirstHole() // a follower gives up the records after it, which may be the superseding ones
	endsUnstable := len(segments) > 0 && segments[len(segments)-1].Next > r.view.LastStable
	if hasHole || endsUnstable {
		return ErrUnstable
	}
	// A power failure must not lose a record after the older record that it supersedes was removed.
	if err := r.log.FlushTo(r.view.HighWatermark); err != nil {
		return err
	}
	for i, s := range segments {
		affected := false
		err := r.eachBatch(s, func(b record.Batch) error {
			affected = affected || r.losesRecords(b)
			return nil
		})
		if err == nil && affected {
			err = r.replaceGroup(segments[i:i+1], r.copyRemaining)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachBatch visits the batches of a segment. It fails at a corrupt range, whose bytes a rewrite would discard.
func (r remover) eachBatch(s commitlog.CleanSegment, visit func(record.Batch) error) error {
	for r.source.open(s, 0); ; {
		chunk, err := r.source.next()
		switch {
		case r.source.corrupt:
			return errCorruptSegment
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
		for b := range record.Batches(chunk) {
			if err := visit(b); err != nil {
				return err
			}
		}
		if err := r.use(len(chunk)); err != nil {
			return err
		}
	}
}

// losesRecords reports whether a batch has obsolete records. If so, r.keep says which of its records stay.
func (r remover) losesRecords(b record.Batch) bool {
	if b.IsControl() || b.LastOffset() < r.First {
		return false
	}
	var records record.Reader
	records.Open(b)
	defer records.Close()
	for r.keep = r.keep[:0]; records.Next(); {
		inRange := r.First <= records.Offset && records.Offset < r.End
		isTombstone := records.Value.IsNull()
		isRemoved := inRange && !isTombstone && r.Obsolete(&records)
		r.keep = append(r.keep, !isRemoved)
	}
	isReadable := records.Err() == nil // r.keep is incomplete otherwise, so the batch is copied
	return isReadable && slices.Contains(r.keep, false)
}

// copyRemaining writes a segment without its obsolete records to the output.
func (r remover) copyRemaining(s commitlog.CleanSegment) error {
	aborted, _, err := r.view.Aborted(s.BaseOffset(), s.Next)
	if err != nil {
		return err
	}
	for _, a := range aborted {
		// An entry belongs to the index of the segment that has its marker.
		if s.BaseOffset() <= a.LastOffset && a.LastOffset < s.Next {
			r.out.aborted = append(r.out.aborted, a)
		}
	}
	return r.eachBatch(s, func(b record.Batch) error {
		endsSegment := b.NextOffset() == s.Next
		return r.out.rebuild(b.LastOffset(), func(dst []byte) ([]byte, error) {
			return r.appendRemaining(dst, b, endsSegment)
		})
	})
}

// appendRemaining appends what remains of a batch to dst: all of it, some records, its header, or nothing.
func (r remover) appendRemaining(dst []byte, b record.Batch, endsSegment bool) ([]byte, error) {
	if !r.losesRecords(b) {
		return append(dst, b...), nil
	}
	if lag := r.config.MinCompactionLagMs; lag > 0 && b.MaxTimestamp() > r.now-lag {
		return dst, ErrTooRecent
	}
	if slices.Contains(r.keep, true) {
		filtered := windowBatch{Batch: b}
		if b.Magic() >= 2 && b.Codec() == record.None {
			filtered.records = b[record.HeaderSize:]
		}
		return r.appendRetained(dst, &filtered)
	}
	canBeEmpty := b.Magic() >= 2
	if canBeEmpty && (endsSegment || r.endsProducer(b)) {
		return append(dst, record.EmptyBatch(b)...), nil
	}
	return dst, nil
}
