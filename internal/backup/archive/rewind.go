package archive

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// fragmentsKept limits the transactions before the cut that Align can exclude, in all partitions together.
	fragmentsKept = 200_000

	// guessMaxMs limits how far timestamps may move the cut back for producers without unique epochs.
	guessMaxMs = 10_000
)

// rewind moves the ends of a snapshot back to a time. earlier is the last backup before that time, or nil.
func (r *Repository) rewind(ctx context.Context, s *Snapshot, earlier *Manifest, at time.Time) error {
	if earlier != nil {
		err := r.addDeleted(ctx, s, interval{earlier, at.UnixMilli()})
		if err != nil {
			return err
		}
	}
	var transactional []*Partition
	for _, t := range s.Topics {
		compacted := false
		for _, p := range t.Partitions {
			end, err := r.offsetAfter(ctx, p, at.UnixMilli())
			if err != nil {
				return err
			}
			if slices.ContainsFunc(p.Objects, func(o Object) bool { return o.Transactional }) {
				transactional = append(transactional, p)
				p.backupEnd = p.End
			}
			compacted = compacted || t.Compacted() && end < p.End
			p.End = end
		}
		if compacted {
			s.warnf("topic %s is compacted, so it lacks the keys whose values at the requested time were removed before the backup; a restore without --time has every key", t.Name)
		}
	}
	return r.alignAt(ctx, s, transactional, at.UnixMilli())
}

// offsetAfter returns the first offset of the first batch that has a timestamp after atMs, or else p.End.
func (r *Repository) offsetAfter(ctx context.Context, p *Partition, atMs int64) (int64, error) {
	objects := p.Needed()
	i := slices.IndexFunc(objects, func(o Object) bool { return o.MaxTimestamp > atMs })
	if i < 0 {
		return p.End, nil
	}
	for b, err := range r.Batches(ctx, p, objects[i].First) {
		if err != nil {
			return 0, err
		}
		if b.MaxTimestamp() > atMs {
			first, err := b.FirstOffset()
			return max(first, p.Start), err
		}
	}
	return p.End, nil
}

// alignAt lowers the ends of partitions so that transactions stay whole. For a producer without unique epochs, it
// assumes that a transaction was decided between the timestamps of its last records and of its marker. If that excludes
// too much, as with old timestamps in the records, it uses the timestamps of the markers alone.
func (r *Repository) alignAt(ctx context.Context, s *Snapshot, partitions []*Partition, atMs int64) error {
	tails, guessed := make([]*Tail, len(partitions)), false
	for i, p := range partitions {
		var err error
		if tails[i], err = r.tailOf(ctx, p, max(fragmentsKept/len(partitions), 16)); err != nil {
			return err
		}
	}
	Align(tails)
	tooFar := false
	for i, t := range tails {
		for _, f := range t.Fragments {
			guessed = guessed || !f.Unique && t.Excludes(&f) && len(tails) > 1
			tooFar = tooFar || !f.Unique && t.Excludes(&f) && f.Marker < partitions[i].End && f.MarkerTimestamp < atMs-guessMaxMs
		}
	}
	if tooFar {
		for i, t := range tails {
			t.End = partitions[i].End
			for n := range t.Fragments {
				t.Fragments[n].Earliest = t.Fragments[n].MarkerTimestamp
			}
		}
		Align(tails)
	}
	for i, t := range tails {
		partitions[i].End = t.End
		if len(t.Fragments) > 0 && t.truncated && t.Excludes(&t.Fragments[0]) {
			guessed = true
		}
	}
	if guessed {
		s.warnf("the transactions around the requested time were matched by their timestamps, so one of them may be restored in only some of its partitions")
	}
	return nil
}

// tailOf returns the last committed transactions before p.End, and the first one of each producer after it.
func (r *Repository) tailOf(ctx context.Context, p *Partition, keep int) (*Tail, error) {
	whole := *p
	whole.End, whole.Objects = p.backupEnd, slices.DeleteFunc(slices.Clone(p.Objects), func(o Object) bool { return !o.Transactional })
	t, later := &Tail{End: p.End}, map[int64]bool{}
	var transactions Transactions
	for set, err := range r.Sets(ctx, &whole, math.MinInt64) {
		if err != nil {
			return nil, err
		}
		for b := range record.Batches(set) {
			f, ended := transactions.Add(b)
			switch {
			case !ended || !f.Committed || later[f.ProducerID]:
				continue
			case f.Marker >= p.End:
				later[f.ProducerID] = true
			case len(t.Fragments) == 2*keep:
				t.Fragments, t.truncated = slices.Delete(t.Fragments, 0, keep), true
			}
			t.Fragments = append(t.Fragments, Timed{f, min(f.Timestamp, f.MarkerTimestamp), f.MarkerTimestamp})
		}
	}
	return t, nil
}
