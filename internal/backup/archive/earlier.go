package archive

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
)

// A restore to a time lies between two backups. This file takes from the earlier one what was deleted or replaced before the later one.

// An interval is the time from the earlier backup to the requested time.
type interval struct {
	earlier *Manifest
	atMs    int64
}

func (v interval) began() string { return v.earlier.Time.UTC().Format(time.RFC3339) }

// reaches reports whether a log starts at or before the requested time.
func (v interval) reaches(p *Partition) bool {
	return len(p.Needed()) > 0 && p.Needed()[0].MinTimestamp <= v.atMs
}

// wasWritten reports whether a log that the earlier backup did not know has a batch from the interval. An older timestamp shows
// nothing, because producers can choose it.
func (r *Repository) wasWritten(ctx context.Context, v interval, p *Partition) (bool, error) {
	afterMs := v.earlier.Time.UnixMilli()
	candidates := *p
	candidates.Objects = slices.DeleteFunc(slices.Clone(p.Objects), func(o Object) bool { return o.MaxTimestamp <= afterMs || o.MinTimestamp > v.atMs })
	for b, err := range r.Batches(ctx, &candidates, p.Start) {
		if err != nil || afterMs < b.MaxTimestamp() && b.MaxTimestamp() <= v.atMs {
			return err == nil, err
		}
	}
	return false, nil
}

// topicWasWritten reports whether wasWritten holds for any partition.
func (r *Repository) topicWasWritten(ctx context.Context, v interval, t *Topic) (bool, error) {
	for _, p := range t.Partitions {
		if written, err := r.wasWritten(ctx, v, p); written || err != nil {
			return written, err
		}
	}
	return false, nil
}

// addDeleted adds the topics and records of the earlier backup that the cluster had at the requested time, and that s lacks. Each
// topic must have the same name in both; see unifyNames.
func (r *Repository) addDeleted(ctx context.Context, s *Snapshot, v interval) error {
	for _, old := range v.earlier.Topics {
		i, found := s.find(old.Name)
		var err error
		switch {
		case !found:
			s.Topics = slices.Insert(s.Topics, i, old)
			s.warnf("topic %s ends at %s, because the next backup does not have it", old.Name, v.began())
			s.takeOffsets(v.earlier, func(o Offset) bool { return o.Topic == old.Name })
		case s.Topics[i].ID != old.ID:
			err = r.chooseTopic(ctx, s, v, i)
		default:
			for n := 0; n < min(len(old.Partitions), len(s.Topics[i].Partitions)) && err == nil; n++ {
				err = r.joinPartition(ctx, s, v, old, int32(n))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// chooseTopic decides between two topics with one name. No backup shows when the name was taken over, so it always warns.
func (r *Repository) chooseTopic(ctx context.Context, s *Snapshot, v interval, i int) error {
	name := s.Topics[i].Name
	written, err := r.topicWasWritten(ctx, v, s.Topics[i])
	if written {
		s.warnf("topic %s was recreated, and its timestamps suggest that this was before the requested time; backup %s has the former topic", name, v.earlier.ID)
	}
	if written || err != nil {
		return err
	}
	s.warnf("topic %s ends at %s, because it was recreated before the next backup; backup %s has the new topic", name, v.began(), s.ID)
	s.Topics[i] = v.earlier.Topic(name)
	s.takeOffsets(v.earlier, func(o Offset) bool { return o.Topic == name })
	return nil
}

// joinPartition extends a partition of s backwards with that of the earlier backup, or replaces it.
func (r *Repository) joinPartition(ctx context.Context, s *Snapshot, v interval, old *Topic, n int32) error {
	was, p := old.Partitions[n], s.Partition(old.Name, n)
	replace := func(why string) {
		s.warnf("partition %s-%d ends at %s, because %s before the next backup", old.Name, n, v.began(), why)
		was.LeaderEpoch = max(was.LeaderEpoch, p.LeaderEpoch)
		*p = *was
		s.takeOffsets(v.earlier, func(o Offset) bool { return o.Topic == old.Name && o.Partition == n })
	}
	differs, err := r.differ(ctx, was, p, old.Compacted())
	written := false
	if differs && err == nil {
		written, err = r.wasWritten(ctx, v, p)
	}
	switch before := precedingObjects(was, p, old.Compacted()); {
	case err != nil:
		return err
	case written:
		s.warnf("partition %s-%d has lost or replaced records, and its timestamps suggest that this was before the requested time; "+
			"backup %s has the former ones", old.Name, n, v.earlier.ID)
	case differs:
		replace("it lost or replaced records")
	case p.Start <= was.Start:
	case before >= 0:
		p.Start, p.Objects = was.Start, slices.Concat(was.Objects[:before], p.Objects)
	case !v.reaches(p):
		replace("its later records were deleted")
	default:
		s.warnf("partition %s-%d starts at offset %d; backup %s has earlier records", old.Name, n, p.Start, v.earlier.ID)
	}
	return nil
}

// differ reports whether p is known not to continue was, as after a restore of the cluster.
func (r *Repository) differ(ctx context.Context, was, p *Partition, compacted bool) (bool, error) {
	if len(was.Needed()) == 0 || sharedObject(was, p) >= 0 {
		return false, nil
	}
	v := logmatch.View{Start: p.Start, End: p.End, EpochEnd: -1}
	if known := logmatch.Relate(was.End, v); known != logmatch.Undecided {
		return known.IsLoss(), nil
	}
	tail, err := r.LastBatches(ctx, was)
	if len(tail) > 0 {
		v.Batch, err = tail.Compare(r.Batches(ctx, p, tail[0].BaseOffset()), compacted)
	}
	return logmatch.Relate(was.End, v).IsLoss(), err
}

// precedingObjects returns how many objects of was lead up to the first one of p without a gap, or -1.
func precedingObjects(was, p *Partition, compacted bool) int {
	shared := sharedObject(was, p)
	if shared >= 0 || compacted || len(p.Objects) == 0 { // in a compacted log, the tombstones of those objects may be gone
		return shared
	}
	last := slices.IndexFunc(was.Objects, func(o Object) bool { return o.Last+1 == p.Objects[0].First })
	if last < 0 {
		return -1
	}
	return last + 1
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
