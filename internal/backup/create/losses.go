package create

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file reports what the cluster itself has lost, because a prune may next delete the last backup that has it.

// namesMax limits the topics that a note names.
const namesMax = 20

// A baseline is a finished backup with which the cluster is compared.
type baseline struct {
	id       string
	same     func(*archive.Topic) *archive.Topic // see archive.Manifest.Index
	unread   map[archive.Missing]bool            // see archive.Manifest.GapSet
	diverged bool                                // see hasDiverged
}

// newBaseline takes the cluster's current history ID, or "".
func newBaseline(m *archive.Manifest, historyID string) *baseline {
	return &baseline{id: m.ID, same: m.Index(), unread: m.GapSet(), diverged: hasDiverged(m, historyID)}
}

// hasDiverged reports whether a restore is known to lie between a backup and a cluster with the given history ID.
func hasDiverged(m *archive.Manifest, historyID string) bool {
	areKnown := historyID != "" && m.HistoryID != ""
	return areKnown && historyID != m.HistoryID
}

// hasRead reports whether the backup has read a partition, and thus has reported what that partition had lost until
// then.
func (b *baseline) hasRead(t *archive.Topic, index int32) bool {
	old := b.same(t)
	if old == nil {
		return !b.unread[archive.Missing{Code: archive.TopicUnread, Topic: t.Name}]
	}
	p := partitionOf(old, index)
	if p == nil {
		return true // the partition was added later
	}
	id := topic.Partition{Topic: old.Name, Partition: index}
	return !b.unread[archive.UnreadFrom(id, p.End)]
}

// lastBackup returns the newest finished backup that this one continues, and that is complete or matches, or nil.
// matches may be nil.
func (r *run) lastBackup(ctx context.Context, matches func(*archive.Manifest) bool) (*archive.Manifest, error) {
	list, err := r.Repository.List(ctx)
	for _, e := range slices.Backward(list) {
		mayMatch := e.State == archive.Partial && matches != nil
		isCandidate := e.State == archive.Complete || mayMatch
		if !isCandidate || !r.writer.Continues(e) {
			continue
		}
		m, err := r.Repository.Load(ctx, e.ID)
		if errors.Is(err, archive.ErrNoKey) || archive.IsLost(err) {
			// An unreadable backup must not stop all later ones.
			r.addNote(fmt.Sprintf("the cluster was not compared with backup %s: %v", e.ID, err))
			return nil, nil
		}
		if err != nil {
			return m, err
		}
		if e.State == archive.Complete || matches(m) {
			return m, nil
		}
	}
	return nil, err
}

// findLosses adds a gap for each partition that has lost or replaced records of the previous backup. If that backup
// could not read a partition, the last complete one counts too, and so does the newest backup of another scope that has
// the partition. The result does not depend on which objects this backup has reused.
func (r *run) findLosses(ctx context.Context, historyID string) error {
	if r.writer.Previous == nil {
		return nil
	}
	previous := newBaseline(r.writer.Previous, historyID)
	wasUnread := func(p *partition) bool { return !previous.hasRead(&r.topics[p.id.Topic].Topic, p.id.Partition) }
	list := r.partitions(anyPartition)
	var complete *baseline
	if slices.ContainsFunc(list, wasUnread) {
		m, err := r.lastBackup(ctx, nil)
		if err != nil {
			return err
		}
		if m != nil {
			complete = newBaseline(m, historyID)
		}
	}
	var baselines []*baseline
	for _, m := range r.writer.Baselines {
		baselines = append(baselines, newBaseline(m, historyID))
	}
	return r.each(ctx, list, func(ctx context.Context, f *fetcher, p *partition) error {
		t := r.topics[p.id.Topic]
		// Only the first baseline that shows a loss is held.
		newest := slices.IndexFunc(baselines, func(b *baseline) bool { return b.same(&t.Topic) != nil })
		if newest >= 0 && baselines[newest].id != previous.id {
			if found, err := f.compare(ctx, t, p, baselines[newest]); found || err != nil {
				return err
			}
		}
		if found, err := f.compare(ctx, t, p, previous); found || err != nil {
			return err
		}
		if complete == nil || !wasUnread(p) {
			return nil
		}
		_, err := f.compare(ctx, t, p, complete)
		return err
	})
}

// compare records what a partition has lost since a backup, and reports whether there is anything. The last partition
// of a topic also stands for any further ones that the backup has.
func (f *fetcher) compare(ctx context.Context, t *topicCopy, p *partition, b *baseline) (found bool, _ error) {
	old := b.same(&t.Topic)
	was := partitionOf(old, p.id.Partition)
	if was == nil {
		return false, nil
	}
	lostNewest, err := f.lostSince(ctx, p, old, b.diverged)
	if err != nil {
		return false, err
	}
	lostOldest, err := f.missingOldest(ctx, p, was)
	if err != nil {
		return false, err
	}
	f.r.mu.Lock()
	defer f.r.mu.Unlock()
	add := func(what string) {
		p.losses = append(p.losses, heldGap(b.id, t.Name, what, "but the cluster no longer does"))
	}
	if lostNewest != "" {
		add(lostNewest)
	}
	if lostOldest != "" {
		add(lostOldest)
	}
	for _, lost := range p.lost {
		overlaps := lost[0] < was.End && lost[1] >= was.Start
		// A range that was corrupt then is missing in that backup too.
		if overlaps && !b.unread[archive.Corrupt(p.id, lost[0], lost[1])] {
			p.intactIn = b.id
		}
	}
	isLast := int(p.id.Partition) == len(t.partitions)-1
	if isLast && len(old.Partitions) > len(t.partitions) {
		add(fmt.Sprintf("partitions %d to %d of topic %s", len(t.partitions), len(old.Partitions)-1, t.Name))
	}
	return len(p.losses) > 0, nil
}

// heldGap describes something that an earlier backup has and the cluster has lost.
func heldGap(backup, topic, what, why string) archive.Gap {
	return archive.Gap{
		Code: archive.LostByCluster, Topic: topic,
		What:   what,
		Reason: fmt.Sprintf("backup %s has them, %s", backup, why),
		HeldBy: backup, // keeps a prune from deleting that backup
	}
}

// missingOldest describes the records of an earlier backup that are below the start of the copy although the cluster
// has not deleted them, or returns "".
func (f *fetcher) missingOldest(ctx context.Context, p *partition, old *archive.Partition) (string, error) {
	end := min(p.log.Start, old.End)
	if len(old.Objects) == 0 || end <= old.Start {
		return "", nil
	}
	first, err := f.deletedBelow(ctx, p, end)
	if err != nil {
		return "", err
	}
	first = max(first, old.Start)
	if first == end {
		return "", nil // retention or DeleteRecords explains all of them
	}
	if invariant.Enabled() {
		invariant.Assert(p.checkMissingOldest(old, first, end))
	}
	return corruptOffsets(p.id, [2]int64{first, end - 1}), nil
}

// checkMissingOldest checks that the offsets [first, end) exist in an earlier backup, and lie before those of the copy.
func (p *partition) checkMissingOldest(old *archive.Partition, first, end int64) error {
	inBackup := old.Start <= first && first < end && end <= old.End
	if !inBackup || end > p.log.Start {
		return fmt.Errorf("%v: [%d, %d) would be lost, but the backup has [%d, %d) and the copy starts at %d",
			p.id, first, end, old.Start, old.End, p.log.Start)
	}
	return nil
}

// lostSince describes the records of an earlier backup that a partition has lost, or returns "". The partition must
// have been copied.
func (f *fetcher) lostSince(ctx context.Context, p *partition, from *archive.Topic, diverged bool) (string, error) {
	old := from.Partitions[p.id.Partition]
	var last *archive.Object // unless the copy has verified it
	if n := len(old.Objects); n > 0 && !slices.Contains(p.log.Objects, old.Objects[n-1]) {
		last = &old.Objects[n-1]
	}
	if last == nil && p.log.End >= old.End {
		return "", nil
	}
	v := logmatch.View{EpochEnd: -1}
	err := f.request(ctx, p, func(l replica.Leader) (err error) {
		v.Start, v.End, err = l.LogOffsets(ctx, p.id.Topic, p.id.Partition, -1)
		return err
	})
	switch {
	case err != nil:
		return "", err
	case logmatch.Relate(old.End, v) == logmatch.Short:
		return fmt.Sprintf("offsets %d to %d of %v", v.End, old.End-1, p.id), nil
	case last == nil:
		return "", nil
	case logmatch.Relate(last.Last+1, v) != logmatch.Undecided:
		return "", nil // the offsets alone decide, as when retention has deleted the last batch
	}
	// The log is long enough, but it may have been truncated and have grown again.
	v.Batch, err = f.compareLast(ctx, p, old, v, p.compacted || from.Compacted())
	if err != nil {
		return "", err
	}
	if v.Batch == logmatch.Unknown { // leader epochs still tell, if compaction or corruption has removed the batch
		if v.EpochEnd, err = f.epochEnd(ctx, p, old, diverged); err != nil {
			return "", err
		}
	}
	if !logmatch.Relate(min(old.End, last.Last+1), v).IsLoss() {
		return "", nil
	}
	return fmt.Sprintf("the former records of %v before offset %d", p.id, old.End), nil
}

// compareLast compares the last batches of an earlier backup with the log. It reads that backup only if its digest does
// not match.
func (f *fetcher) compareLast(
	ctx context.Context, p *partition, old *archive.Partition, v logmatch.View, compacted bool,
) (logmatch.Likeness, error) {
	last := old.Objects[len(old.Objects)-1]
	intact := false // the log has a batch at that offset, and compaction does not explain its other digest
	for b, err := range f.readable(ctx, p, last.Last, last.Last, v.End) {
		if err != nil || archive.Digest(b) == last.LastBatch {
			return logmatch.Same, err
		}
		intact = b.BaseOffset() <= last.Last && !logmatch.Rewritten(b)
	}
	tail, err := f.r.Repository.LastBatches(ctx, old)
	unreadable := archive.IsLost(err) || errors.Is(err, archive.ErrNoKey)
	switch {
	case unreadable && intact: // the backup's other objects may have the last copy
		return logmatch.Different, nil
	case unreadable:
		return logmatch.Unknown, nil
	case len(tail) == 0:
		return logmatch.Unknown, err
	}
	first := max(tail[0].BaseOffset(), v.Start)
	likeness, err := tail.Compare(f.readable(ctx, p, first, last.Last, v.End), compacted)
	if likeness == logmatch.Different {
		return likeness, err
	}
	return logmatch.Unknown, err // the tail can end before the batch of the digest
}

// readable yields the batches for the offsets first to last of a log that ends at end. It leaves out offsets that are
// corrupt or have expired meanwhile, and continues with the last one.
func (f *fetcher) readable(ctx context.Context, p *partition, first, last, end int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		size := fetchSize
		if first == last {
			size = 1 // a fetch returns its first batch whatever the size
		}
		for at := first; at <= last; {
			set, err := f.fetch(ctx, p, at, end, size)
			isUnreadable := errors.Is(err, commitlog.ErrOffsetOutOfRange) || isCorruption(err)
			if err != nil && !isUnreadable {
				yield(nil, err)
				return
			}
			at = max(at+1, last) // unless the fetch has returned a batch
			for b := range record.Batches(set) {
				at = b.NextOffset()
				if !yield(b, nil) || at > last {
					return
				}
			}
		}
	}
}

// epochEnd returns where the leader epoch of an earlier backup's last batch ends in the log, or -1.
func (f *fetcher) epochEnd(ctx context.Context, p *partition, old *archive.Partition, diverged bool) (int64, error) {
	last := old.Objects[len(old.Objects)-1]
	if last.LastEpoch < 0 {
		return -1, nil
	}
	// Two restored clusters can use the same leader epochs. If the batch has an epoch that both began to use only after
	// their restores, the earlier cluster wrote it, and this one cannot have inherited it.
	sinceRestore := func(current int32) bool { return last.LastEpoch > metadata.EpochBeforeJump(current) }
	if diverged && sinceRestore(old.LeaderEpoch) && sinceRestore(p.epoch) {
		return 0, nil
	}
	var found replica.EpochEnd
	err := f.request(ctx, p, func(l replica.Leader) (err error) {
		found, err = l.EpochEnd(ctx, p.id.Topic, p.id.Partition, -1, last.LastEpoch)
		return err
	})
	return found.End, err
}

// addVanished names the topics that the previous backup has and m lacks. After a restore, they count as lost instead of
// deleted.
func (r *run) addVanished(m *archive.Manifest) {
	previous := r.writer.Previous
	if previous == nil {
		return
	}
	same := m.Index()
	var gone []string
	for _, old := range previous.Topics {
		// A topic that this backup could not read has its own gap, and is not known to be deleted.
		isOwnGap := func(g archive.Gap) bool { return g.Topic == old.Name }
		reported := m.Topic(old.Name) == nil && slices.ContainsFunc(m.Gaps, isOwnGap)
		if r.selects(old.Name) && same(old) == nil && !reported {
			gone = append(gone, old.Name)
		}
	}
	if len(gone) == 0 {
		return
	}
	names := strings.Join(gone[:min(len(gone), namesMax)], ", ")
	if hasDiverged(previous, m.HistoryID) {
		what := fmt.Sprintf("%s, such as %s", human.Count(len(gone), "topic"), names)
		why := "but the cluster has been restored since and lacks them"
		m.Gaps = append(m.Gaps, heldGap(previous.ID, "", what, why))
		return
	}
	m.Notes = append(m.Notes, fmt.Sprintf(archive.DeletedSince+"%s that were deleted since: %d, such as %s",
		previous.ID, len(gone), names))
}
