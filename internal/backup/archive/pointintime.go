package archive

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// fragmentsKept limits the transactions before the cut that Align can exclude, in all partitions together.
	fragmentsKept = 200_000

	// guessMaxMs limits how far timestamps may move the cut back for producers without unique epochs.
	guessMaxMs = 10_000
)

// moveToTime moves a snapshot back to a time. earlier is the last backup before that time, or nil.
//
// No backup shows what a group had read at that time. The result is therefore the whole earlier backup with its group offsets,
// followed by the later records up to the time. An application may repeat work, but has the results of all that it skips.
func (r *Repository) moveToTime(ctx context.Context, s *Snapshot, earlier *Manifest, at time.Time) error {
	if earlier != nil {
		err := r.addDeleted(ctx, s, interval{earlier, at.UnixMilli()})
		if err != nil {
			return err
		}
	}
	var transactional []*Partition
	hadRecords, hasRecords := false, false
	for _, t := range s.Topics {
		for n, p := range t.Partitions {
			overwritten := t.Compacted() && (p.seam.offset > 0 || !p.endsBy(at.UnixMilli()))
			id := topic.Partition{Topic: t.Name, Partition: int32(n)}
			if resume := max(p.Start, p.seam.resume); earlier != nil && resume > p.earlierEnd {
				s.warnf("partition %v lacks the offsets %d to %d, which were written and deleted between two backups", id, p.earlierEnd, resume-1)
			}
			end, timestamp, err := r.offsetAfter(ctx, p, at.UnixMilli(), s.Time.UnixMilli())
			if err == nil && end < p.End {
				err = r.warnOfDisorder(ctx, s, id, end, min(at.UnixMilli(), timestamp-guessMaxMs))
			}
			if err != nil {
				return err
			}
			hadRecords, hasRecords = hadRecords || p.End > p.Start, hasRecords || end > p.Start
			p.backupEnd, p.End = p.End, end
			if slices.ContainsFunc(p.Objects, func(o Object) bool { return o.Transactional }) {
				transactional = append(transactional, p)
			}
			if overwritten {
				if err := r.warnOfCompaction(ctx, s, id, earlier); err != nil {
					return err
				}
			}
		}
	}
	if earlier == nil && hadRecords && !hasRecords {
		return fmt.Errorf("backup %s has no record from before %s; check --time, and see gregor backup describe", s.ID, at.UTC().Format(time.RFC3339))
	}
	if err := r.alignAt(ctx, s, transactional, at.UnixMilli()); err != nil {
		return err
	}
	if earlier != nil {
		s.undoDeletingConfigs(earlier)
	}
	s.useEarlierOffsets(earlier)
	if len(s.Moved) > 0 && slices.ContainsFunc(transactional, func(p *Partition) bool { return p.End > max(p.Start, p.earlierEnd) }) {
		s.warnf("groups resume before the requested time, so an exactly-once application repeats results; a restore without --time avoids that")
	}
	return nil
}

// endsBy reports whether nothing was written to a log after a time.
func (p *Partition) endsBy(atMs int64) bool {
	objects, end := p.Needed(), p.Start
	for _, o := range objects {
		if o.MaxTimestamp > atMs {
			return false
		}
		end = o.Last + 1
	}
	return end >= p.End // compaction can remove the last records
}

// warnOfCompaction names the records that compaction has removed between the earlier backup and the end of a partition.
func (r *Repository) warnOfCompaction(ctx context.Context, s *Snapshot, id topic.Partition, earlier *Manifest) error {
	p := s.Partition(id.Topic, id.Partition)
	first := max(p.Start, p.earlierEnd, p.seam.resume)
	removed := p.End - first
	if removed <= 0 {
		return nil
	}
	for b, err := range r.Batches(ctx, p, first) {
		if err != nil {
			return err
		}
		for rec, err := range b.Records() {
			if err == nil && rec.Offset >= first {
				removed--
			}
		}
	}
	effect := "may be missing"
	if p.earlierEnd > 0 {
		effect = "may be as in backup " + earlier.ID
	}
	if removed > 0 {
		s.warnf("partition %v lacks %d of the offsets %d to %d, which were compacted before a backup could read them; their keys %s", id, removed, first, p.End-1, effect)
	}
	return nil
}

// offsetAfter returns the first offset and the timestamp of the first batch after atMs, or else p.End. The batches of the earlier
// backup are older, whatever their timestamps. A timestamp after backupMs is wrong, and counts only if no older batch follows it.
func (r *Repository) offsetAfter(ctx context.Context, p *Partition, atMs, backupMs int64) (end, timestamp int64, _ error) {
	end = p.End
	i := slices.IndexFunc(p.Objects, func(o Object) bool { return o.MaxTimestamp > atMs && o.Last >= p.earlierEnd })
	if i < 0 {
		return end, 0, nil
	}
	for b, err := range r.Batches(ctx, p, max(p.Objects[i].First, p.earlierEnd)) {
		if err != nil {
			return 0, 0, err
		}
		if b.MaxTimestamp() <= atMs {
			end = p.End
			continue
		}
		first, err := b.FirstOffset()
		if end == p.End {
			end, timestamp = max(first, p.Start, p.earlierEnd), b.MaxTimestamp()
		}
		if err != nil || b.MaxTimestamp() <= backupMs {
			return end, timestamp, err
		}
	}
	return end, timestamp, nil
}

// warnOfDisorder names the first batch after end that has a timestamp up to olderMs. The markers of transactions have the brokers'
// timestamps, so their records do not count.
func (r *Repository) warnOfDisorder(ctx context.Context, s *Snapshot, id topic.Partition, end, olderMs int64) error {
	rest := *s.Partition(id.Topic, id.Partition)
	rest.Objects = slices.DeleteFunc(slices.Clone(rest.Objects), func(o Object) bool { return o.MinTimestamp > olderMs })
	for b, err := range r.Batches(ctx, &rest, end) {
		if err != nil {
			return err
		}
		if 0 <= b.MaxTimestamp() && b.MaxTimestamp() <= olderMs && (!b.IsTransactional() || b.IsControl()) {
			s.warnf("partition %v lacks the offsets %d to %d, although offset %d is from before the requested time, because its timestamps are out of order",
				id, end, rest.End-1, b.LastOffset())
			break
		}
	}
	return nil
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
		partitions[i].End = max(t.End, partitions[i].earlierEnd) // the earlier backup splits no transaction either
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
	t, later := &Tail{End: p.End}, map[int64]bool{}
	var transactions Transactions
	for set, err := range r.Sets(ctx, p.transactional(p.backupEnd), math.MinInt64) {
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
