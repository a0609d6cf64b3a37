package archive

import (
	"context"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A seam joins the logs of two backups. The objects of the earlier one supply the batches that end below offset, and those of
// the later one the batches from resume on. The zero value joins nothing.
type seam struct {
	offset, resume int64
	// undecided has the first offset of each producer's transaction that is open at the seam, and whose marker may be gone. Its
	// batches are left out, because the marker of that producer's next transaction would decide it.
	undecided map[int64]int64
}

// filter removes the batches that an object does not supply. It modifies set.
func (s seam) filter(o *Object, set []byte) []byte {
	switch {
	case s.offset == 0:
		return set
	case !o.earlier:
		return clip(set, s.resume, math.MaxInt64)
	}
	kept, rest := set[:0], clip(set, 0, s.offset)
	for len(rest) > 0 {
		b, _ := record.First(rest) // read has verified it
		rest = rest[len(b):]
		if !s.isUndecided(b) {
			kept = append(kept, b...)
		}
	}
	return kept
}

func (s seam) isUndecided(b record.Batch) bool {
	first, found := s.undecided[b.ProducerID()]
	return found && b.BaseOffset() >= first
}

// join replaces the beginning of p with the log of the earlier backup, which p continues.
func (r *Repository) join(ctx context.Context, was, p *Partition, compacted bool) (err error) {
	before := *was
	if was.FirstLost != nil { // the cluster may have repaired those offsets since
		before.End = min(was.End, max(p.Start, *was.FirstLost))
	}
	objects := slices.Clone(before.Needed())
	if len(objects) == 0 {
		return nil
	}
	s := seam{offset: before.End, resume: max(before.End, p.Start)}
	if compacted || p.Start > before.End {
		if s.undecided, err = r.undecided(ctx, &before, p); err != nil {
			return err
		}
	}
	for i := range objects {
		objects[i].earlier = true
	}
	later := slices.DeleteFunc(slices.Clone(p.Needed()), func(o Object) bool { return o.Last < s.offset })
	p.Start, p.Objects, p.seam = was.Start, append(objects, later...), s
	return nil
}

// undecided returns the transactions that are open at the end of was, and of which p has no batch. Compaction keeps a marker for
// longer than the batches of its transaction.
func (r *Repository) undecided(ctx context.Context, was, p *Partition) (map[int64]int64, error) {
	var transactions Transactions
	for b, err := range r.Batches(ctx, was.transactional(was.End), 0) {
		if err != nil {
			return nil, err
		}
		transactions.Add(b)
	}
	s, from := seam{undecided: map[int64]int64{}}, int64(math.MaxInt64)
	for _, f := range transactions.Open() {
		s.undecided[f.ProducerID], from = f.First, min(from, f.First)
	}
	for b, err := range r.Batches(ctx, p.transactional(was.End), from) {
		if err != nil {
			return nil, err
		}
		if s.isUndecided(b) {
			delete(s.undecided, b.ProducerID())
		}
	}
	return s.undecided, nil
}

// transactional returns a copy with another end, and with only the objects that have transactions.
func (p *Partition) transactional(end int64) *Partition {
	part := *p
	part.End, part.Objects = end, slices.DeleteFunc(slices.Clone(p.Objects), func(o Object) bool { return !o.Transactional })
	return &part
}
