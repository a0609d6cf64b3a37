package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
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
	diverged bool                                // the cluster is known to have another history ID, so a restore lies between the two
}

// newBaseline takes the cluster's current history ID, or "".
func newBaseline(m *archive.Manifest, historyID string) *baseline {
	return &baseline{id: m.ID, same: m.Index(), unread: m.GapSet(), diverged: hasDiverged(m, historyID)}
}

// hasDiverged reports whether a restore is known to lie between a backup and a cluster with the given history ID.
func hasDiverged(m *archive.Manifest, historyID string) bool {
	return historyID != "" && m.HistoryID != "" && historyID != m.HistoryID
}

// hasRead reports whether the backup has read a partition, and thus has reported what that partition had lost until then.
func (b *baseline) hasRead(t *archive.Topic, index int32) bool {
	old := b.same(t)
	if old == nil {
		return !b.unread[archive.Missing{Code: archive.TopicUnread, Topic: t.Name}]
	}
	p := partitionOf(old, index)
	return p == nil || !b.unread[archive.UnreadFrom(topic.Partition{Topic: old.Name, Partition: index}, p.End)]
}

// lastBackup returns the newest finished backup that this one continues, and that is complete or matches, or nil.
// matches may be nil.
func (r *run) lastBackup(ctx context.Context, matches func(*archive.Manifest) bool) (*archive.Manifest, error) {
	list, err := r.Repository.List(ctx)
	for _, e := range slices.Backward(list) {
		isCandidate := e.State == archive.Complete || e.State == archive.Partial && matches != nil
		if !isCandidate || !r.writer.Continues(e) {
			continue
		}
		m, err := r.Repository.Load(ctx, e.ID)
		if errors.Is(err, archive.ErrNoKey) || archive.IsLost(err) {
			r.addNote(fmt.Sprintf("the cluster was not compared with backup %s: %v", e.ID, err))
			return nil, nil
		}
		if err != nil || e.State == archive.Complete || matches(m) {
			return m, err
		}
	}
	return nil, err
}

// findLosses adds a gap for each partition that has lost or replaced records of the previous backup. If that backup could not read
// a partition, the last complete one counts too, and so does the newest backup of another scope that has the partition. The result
// does not depend on which objects this backup has reused.
func (r *run) findLosses(ctx context.Context, historyID string) error {
	if r.writer.Previous == nil {
		return nil
	}
	previous, complete := newBaseline(r.writer.Previous, historyID), (*baseline)(nil)
	list := r.partitions(anyPartition)
	if slices.ContainsFunc(list, func(p *partition) bool { return !previous.hasRead(&r.topics[p.id.Topic].Topic, p.id.Partition) }) {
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
		newest := slices.IndexFunc(baselines, func(b *baseline) bool { return b.same(&t.Topic) != nil })
		if newest >= 0 && baselines[newest].id != previous.id {
			if found, err := f.compare(ctx, t, p, baselines[newest]); found || err != nil {
				return err
			}
		}
		found, err := f.compare(ctx, t, p, previous)
		if !found && err == nil && complete != nil && !previous.hasRead(&t.Topic, p.id.Partition) {
			_, err = f.compare(ctx, t, p, complete)
		}
		return err
	})
}

// compare records what a partition has lost since a backup, and reports whether there is anything. The last partition of a topic
// also stands for any further ones that the backup has.
func (f *fetcher) compare(ctx context.Context, t *topicCopy, p *partition, b *baseline) (found bool, _ error) {
	old := b.same(&t.Topic)
	if partitionOf(old, p.id.Partition) == nil {
		return false, nil
	}
	what, err := f.lostSince(ctx, p, old, b.diverged)
	if err != nil {
		return false, err
	}
	missing, err := f.missingOldest(ctx, p, old.Partitions[p.id.Partition])
	if err != nil {
		return false, err
	}
	f.r.mu.Lock()
	defer f.r.mu.Unlock()
	add := func(what string) {
		p.losses = append(p.losses, heldGap(b.id, t.Name, what, "but the cluster no longer does"))
	}
	if what != "" {
		add(what)
	}
	if missing != "" {
		add(missing)
	}
	was := old.Partitions[p.id.Partition]
	for _, lost := range p.lost {
		if lost[0] < was.End && lost[1] >= was.Start && !b.unread[archive.Corrupt(p.id, lost[0], lost[1])] {
			p.intactIn = b.id
		}
	}
	if int(p.id.Partition) == len(t.partitions)-1 && len(old.Partitions) > len(t.partitions) {
		add(fmt.Sprintf("partitions %d to %d of topic %s", len(t.partitions), len(old.Partitions)-1, t.Name))
	}
	return len(p.losses) > 0, nil
}

// heldGap describes something that an earlier backup has and the cluster has lost.
func heldGap(backup, topic, what, why string) archive.Gap {
	return archive.Gap{
		Missing: archive.Missing{Code: archive.LostByCluster, Topic: topic},
		What:    what, Reason: fmt.Sprintf("backup %s has them, %s", backup, why), HeldBy: backup,
	}
}

// missingOldest describes the records of an earlier backup that are below the start of the copy although the cluster has not deleted
// them, or returns "".
func (f *fetcher) missingOldest(ctx context.Context, p *partition, old *archive.Partition) (string, error) {
	end := min(p.log.Start, old.End)
	if len(old.Objects) == 0 || end <= old.Start {
		return "", nil
	}
	first, err := f.deletedBelow(ctx, p, end)
	if first = max(first, old.Start); err != nil || first == end {
		return "", err
	}
	return corruptOffsets(p.id, [2]int64{first, end - 1}), nil
}

// lostSince describes the records of an earlier backup that a partition has lost, or returns "". The partition must have been copied.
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
	case last == nil || logmatch.Relate(last.Last+1, v) != logmatch.Undecided:
		return "", nil
	}
	v.Batch, err = f.compareLast(ctx, p, old, v, p.compacted || from.Compacted())
	if v.Batch == logmatch.Unknown && err == nil {
		v.EpochEnd, err = f.epochEnd(ctx, p, old, diverged)
	}
	if err != nil || !logmatch.Relate(min(old.End, last.Last+1), v).IsLoss() {
		return "", err
	}
	return fmt.Sprintf("the former records of %v before offset %d", p.id, old.End), nil
}

// compareLast compares the last batches of an earlier backup with the log. It reads that backup only if its digest does not match.
func (f *fetcher) compareLast(ctx context.Context, p *partition, old *archive.Partition, v logmatch.View, compacted bool) (logmatch.Likeness, error) {
	last, intact := old.Objects[len(old.Objects)-1], false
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
	likeness, err := tail.Compare(f.readable(ctx, p, max(tail[0].BaseOffset(), v.Start), last.Last, v.End), compacted)
	if likeness == logmatch.Different {
		return likeness, err
	}
	return logmatch.Unknown, err // the tail can end before the batch of the digest
}

// readable yields the batches for the offsets first to last of a log that ends at end. It leaves out offsets that are corrupt or have
// expired meanwhile, and continues with the last one.
func (f *fetcher) readable(ctx context.Context, p *partition, first, last, end int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		size := fetchSize
		if first == last {
			size = 1
		}
		for at := first; at <= last; {
			set, err := f.fetch(ctx, p, at, end, size)
			if err != nil && !errors.Is(err, commitlog.ErrOffsetOutOfRange) && !isCorruption(err) {
				yield(nil, err)
				return
			}
			at = max(at+1, last)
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
	// Two restored clusters can use the same leader epochs. If the batch has an epoch that both began to use only after their
	// restores, the earlier cluster wrote it, and this one cannot have inherited it.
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

// addVanished names the topics that the previous backup has and m lacks. After a restore, they count as lost instead of deleted.
func (r *run) addVanished(m *archive.Manifest) {
	previous, same := r.writer.Previous, m.Index()
	if previous == nil {
		return
	}
	var gone []string
	for _, old := range previous.Topics {
		reported := m.Topic(old.Name) == nil && slices.ContainsFunc(m.Gaps, func(g archive.Gap) bool { return g.Topic == old.Name })
		if r.selects(old.Name) && same(old) == nil && !reported {
			gone = append(gone, old.Name)
		}
	}
	names := strings.Join(gone[:min(len(gone), namesMax)], ", ")
	switch {
	case len(gone) == 0:
	case hasDiverged(previous, m.HistoryID):
		m.Gaps = append(m.Gaps, heldGap(previous.ID, "", fmt.Sprintf("%s, such as %s", human.Count(len(gone), "topic"), names),
			"but the cluster has been restored since and lacks them"))
	default:
		m.Notes = append(m.Notes, fmt.Sprintf(archive.DeletedSince+"%s that were deleted since: %d, such as %s",
			previous.ID, len(gone), names))
	}
}

// addSurprises names changes since the previous backup that are more often mistakes than intended.
func (r *run) addSurprises(m *archive.Manifest) {
	previous := r.previous()
	if len(previous.ACLs) > 0 && len(m.ACLs) == 0 && !r.SkipACLs {
		m.Notes = append(m.Notes, fmt.Sprintf(archive.NoACLs+", but backup %s has %d", previous.ID, len(previous.ACLs)))
	}
}

// findRestoring returns, for each topic that gregor backup restore --topics has not completed, the reason why it lacks records.
// It adds a note if it cannot tell.
func (r *run) findRestoring(ctx context.Context, names []string) map[string]error {
	if len(names) == 0 {
		return nil
	}
	request := func(action mirroring.Action) (resp *mirroring.Response, _ error) {
		err := r.retry(ctx, func() (err error) {
			if resp, err = r.Cluster.Mirrors(ctx, mirroring.Request{Action: action}); resp != nil && resp.Error != "" {
				return errors.New(resp.Error)
			}
			return err
		})
		return cmp.Or(resp, new(mirroring.Response)), err // Kafka has no mirrors
	}
	readOnly, err := request(mirroring.Copies)
	listed := new(mirroring.Response)
	if err == nil && slices.ContainsFunc(names, func(name string) bool { return readOnly.Copies[name] != "" }) {
		listed, err = request(mirroring.List)
	}
	if err != nil {
		r.addNote("cannot check for topics whose restore is not complete: " + reasonOf(err))
		return nil
	}
	reasons := map[string]error{}
	for _, m := range listed.Mirrors {
		for _, name := range names {
			if readOnly.Copies[name] == m.Name && m.Definition.Backup != "" {
				reasons[name] = fmt.Errorf("its restore from backup %.100q is not complete; see gregor mirror describe %s", m.Definition.Backup, m.Name)
			}
		}
	}
	return reasons
}

// addOmissions names what a restore will lack although it affects the restored records.
func (r *run) addOmissions(m *archive.Manifest) {
	if r.latest().Topics[topic.Schemas] != nil && m.Topic(topic.Schemas) == nil {
		m.Notes = append(m.Notes, archive.NoSchemas)
	}
	if slices.ContainsFunc(m.Groups, func(g archive.Group) bool { return g.Share }) {
		m.Notes = append(m.Notes, "the backup has no group configs, such as share.isolation.level; set them again before the share groups of a restored cluster start")
	}
}

// addRescueProblems adds what a read-only broker lacks. It serves missing partitions of the coordinators as empty ones.
func (r *run) addRescueProblems(ctx context.Context, m *archive.Manifest) {
	if !r.latest().IsRescue() {
		return
	}
	list, err := r.Cluster.Problems(ctx, source.ReadOnlyBroker)
	if err != nil {
		m.Gaps = append(m.Gaps, newGap(archive.Incomplete, "", "the read-only broker's list of missing data", err))
	}
	r.addProblems(m, list)
}

// addProblems adds the problems of a read-only broker as gaps or notes.
func (r *run) addProblems(m *archive.Manifest, list []problem.Problem) {
	lacksGroups := false
	for _, p := range list {
		addMissingOffsets(m, p.Gaps)
		switch {
		case len(p.GroupLosses) > 0 && !r.SkipGroups && !lacksGroups:
			m.Gaps, lacksGroups = append(m.Gaps, archive.Gap{Missing: archive.Missing{Code: archive.GroupsUnread}, What: "some groups", Reason: p.Cause}), true
		case p.Kind == problem.TieredStorage && p.Severity != problem.Notice:
			m.Gaps = append(m.Gaps, archive.Gap{Missing: archive.Missing{Code: archive.Incomplete}, What: "records in tiered storage", Reason: p.Cause})
		case p.Severity != problem.Notice && len(p.Gaps) == 0:
			m.Notes = append(m.Notes, "the read-only broker reports: "+p.Cause)
		}
	}
}

// addMissingOffsets adds the gaps that a read-only broker has in the topics of the backup. Reading them does not fail.
func addMissingOffsets(m *archive.Manifest, gaps []problem.Gap) {
	for _, g := range gaps {
		if m.Topic(g.Topic) == nil {
			continue
		}
		id := topic.Partition{Topic: g.Topic, Partition: g.Partition}
		m.Gaps = append(m.Gaps, archive.Gap{
			Missing: archive.Corrupt(id, g.First, g.Last),
			What:    corruptOffsets(id, [2]int64{g.First, g.Last}),
			Reason:  "they are missing in the directories of the read-only broker; transactions that overlap them may be incomplete",
		})
	}
}

// isPlaceholder reports whether an ID is not that of a node which a restore could create again.
func isPlaceholder(id int32) bool {
	return id < 0 || id == source.ReadOnlyBroker || id == source.UnknownBroker
}
