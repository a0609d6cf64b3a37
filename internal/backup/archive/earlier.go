package archive

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
)

// A restore to a time lies between two backups. This file takes from the earlier one what was deleted or replaced before the later one.

// An interval is the time from the earlier backup to the requested time.
type interval struct {
	earlier *Manifest
	atMs    int64
}

func (v interval) began() string { return v.earlier.Time.UTC().Format(time.RFC3339) }

// resetAdvice completes the warning about a log that lacks records of the earlier backup.
func (v interval) resetAdvice() string {
	if len(v.earlier.Groups) == 0 {
		return ""
	}
	return "; groups resume as in that backup, so reset any group that must write those records again"
}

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
		for _, p := range old.Partitions {
			p.earlierEnd, p.isEarlier = p.End, true
		}
		i, found := s.find(old.Name)
		var err error
		switch {
		case !found:
			s.Topics = slices.Insert(s.Topics, i, old)
			s.warnf("topic %s ends at %s, because the next backup does not have it; groups that began to read it later have no offsets", old.Name, v.began())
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
	reported := s.GapSet()
	for _, g := range v.earlier.Gaps {
		p := s.Partition(g.Topic, g.Partition)
		if g.Code == OffsetsCorrupt && p != nil && (g.First < p.seam.offset || p.isEarlier) && !reported[g.Missing] {
			s.warnf("backup %s lacks %v", v.earlier.ID, g)
		}
	}
	return nil
}

// chooseTopic decides between two topics with one name. No backup shows when the name was taken over, so it always warns.
func (r *Repository) chooseTopic(ctx context.Context, s *Snapshot, v interval, i int) error {
	name := s.Topics[i].Name
	written, err := r.topicWasWritten(ctx, v, s.Topics[i])
	if written {
		s.warnf("topic %s was recreated, and its timestamps suggest that this was before the requested time; backup %s has the former topic%s", name, v.earlier.ID, v.resetAdvice())
	}
	if written || err != nil {
		return err
	}
	s.warnf("topic %s ends at %s, because it was recreated before the next backup; backup %s has the new topic", name, v.began(), s.ID)
	s.Topics[i] = v.earlier.Topic(name)
	return nil
}

// joinPartition extends a partition of s backwards with that of the earlier backup, or replaces it.
func (r *Repository) joinPartition(ctx context.Context, s *Snapshot, v interval, old *Topic, n int32) error {
	was, p := old.Partitions[n], s.Partition(old.Name, n)
	replace := func(why string) {
		s.warnf("partition %s-%d ends at %s, because %s before the next backup", old.Name, n, v.began(), why)
		was.LeaderEpoch = max(was.LeaderEpoch, p.LeaderEpoch)
		*p = *was
	}
	compacted := old.Compacted() || s.Topic(old.Name).Compacted()
	differs, err := r.differ(ctx, was, p, compacted)
	written := false
	if differs && err == nil {
		written, err = r.wasWritten(ctx, v, p)
	}
	switch {
	case err != nil:
		return err
	case written:
		s.warnf("partition %s-%d has lost or replaced records, and its timestamps suggest that this was before the requested time; "+
			"backup %s has the former ones%s", old.Name, n, v.earlier.ID, v.resetAdvice())
		return nil
	case differs:
		replace("it lost or replaced records")
		return nil
	case p.Start > was.End && !v.reaches(p):
		replace("its later records were deleted")
		return nil
	}
	p.earlierEnd = was.earlierEnd
	if old.Compacted() && p.endsBy(v.atMs) && p.Start <= was.Start { // it has the state of the requested time
		return nil
	}
	if p.Start > was.Start || p.Start == was.Start && compacted {
		return r.join(ctx, was, p, compacted)
	}
	return nil
}

// differ reports whether p is known not to continue was, as after a restore of the cluster.
func (r *Repository) differ(ctx context.Context, was, p *Partition, compacted bool) (bool, error) {
	if len(was.Needed()) == 0 || slices.Contains(p.Objects, was.Objects[len(was.Objects)-1]) {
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

// undoDeletingConfigs gives each topic its earlier value of a config that now deletes more, because that may be the mistake to undo.
func (s *Snapshot) undoDeletingConfigs(earlier *Manifest) {
	for _, old := range earlier.Topics {
		t := s.Topic(old.Name)
		for _, key := range slices.Sorted(maps.Keys(old.Configs)) {
			later, known := t.Configs[key]
			if was := old.Configs[key]; known && t.ID == old.ID && later != was && config.DeletesMore(key, later, was) {
				t.Configs[key] = was
				s.warnf("topic %s has %.100s=%.100s as in backup %s, because the later value %.100s can delete restored records", t.Name, key, was, earlier.ID, later)
			}
		}
	}
}
