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
		s.addDeleted(earlier, at.UnixMilli())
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

// addDeleted adds the topics and records of an earlier backup that were deleted before s was taken.
func (s *Snapshot) addDeleted(earlier *Manifest, atMs int64) {
	reaches := func(p *Partition) bool { return len(p.Needed()) > 0 && p.Needed()[0].MinTimestamp <= atMs }
	when := earlier.Time.UTC().Format(time.RFC3339)
	for _, old := range earlier.Topics {
		i, found := s.find(old.Name)
		switch {
		case found && s.Topics[i].ID == old.ID:
			for n, p := range s.Topics[i].Partitions[:min(len(old.Partitions), len(s.Topics[i].Partitions))] {
				was := old.Partitions[n]
				switch shared := sharedObject(was, p); {
				case p.Start <= was.Start:
				case shared >= 0:
					p.Start, p.Objects = was.Start, slices.Concat(was.Objects[:shared], p.Objects)
				case !reaches(p):
					s.warnf("partition %s-%d ends at %s, because its later records were deleted before the next backup", old.Name, n, when)
					was.LeaderEpoch = max(was.LeaderEpoch, p.LeaderEpoch)
					*p = *was
					s.takeOffsets(earlier, func(o Offset) bool { return o.Topic == old.Name && int(o.Partition) == n })
				default:
					s.warnf("partition %s-%d starts at offset %d; backup %s has earlier records", old.Name, n, p.Start, earlier.ID)
				}
			}
			continue
		case found && slices.ContainsFunc(s.Topics[i].Partitions, reaches):
			continue // it was recreated before the requested time
		case found:
			s.Topics[i] = old
		default:
			s.Topics = slices.Insert(s.Topics, i, old)
		}
		s.warnf("topic %s ends at %s, because the next backup does not have it", old.Name, when)
		s.takeOffsets(earlier, func(o Offset) bool { return o.Topic == old.Name })
	}
}

// sharedObject returns the position in was of the first object of p, or -1.
func sharedObject(was, p *Partition) int {
	return slices.IndexFunc(was.Objects, func(o Object) bool { return len(p.Objects) > 0 && o.Key == p.Objects[0].Key })
}

// takeOffsets replaces the matching group offsets with those of another backup.
func (s *Snapshot) takeOffsets(from *Manifest, matches func(Offset) bool) {
	index := map[string]int{}
	for i := range s.Groups {
		s.Groups[i].Offsets, index[s.Groups[i].ID] = slices.DeleteFunc(s.Groups[i].Offsets, matches), i
	}
	for _, g := range from.Groups {
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o Offset) bool { return !matches(o) })
		i, found := index[g.ID]
		if !found {
			s.Groups = append(s.Groups, g)
		} else if s.Groups[i].Share == g.Share {
			s.Groups[i].Offsets = append(s.Groups[i].Offsets, g.Offsets...)
		}
	}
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
