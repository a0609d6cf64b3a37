package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// addLostGroups adds a gap if group offsets of an earlier backup are gone or lower, and the cluster has been restored
// or has lost records of its coordinators. A coordinator skips such records, so their offsets look expired or reset.
// Each loss is reported once, because ordinary deletions of groups would otherwise hold one backup after another.
func (r *run) addLostGroups(ctx context.Context, m *archive.Manifest, baselines []*archive.Manifest) {
	if r.writer.Previous == nil {
		return
	}
	reported := r.writer.Previous.GroupLosses
	m.GroupLosses = reported
	// The brokers are only asked if some group is behind, and only once for all baselines.
	check := sync.OnceValues(func() ([]string, error) { return r.groupLosses(ctx) })
	for _, earlier := range baselines {
		behind := groupsBehind(earlier, m)
		if len(behind) == 0 {
			continue
		}
		what := fmt.Sprintf("the offsets of %s, such as %q", human.Count(len(behind), "group"), behind[0])
		addLoss := func(why string) { m.Gaps = append(m.Gaps, heldGap(earlier.ID, "", what, "and "+why)) }
		addNote := func(doubt string) {
			note := fmt.Sprintf("%s, are gone or lower than in backup %s; %s", what, earlier.ID, doubt)
			m.Notes = append(m.Notes, note)
		}
		losses, err := check()
		truncated, truncationErr := r.truncatedSince(ctx, earlier)
		err = cmp.Or(truncationErr, err)
		unreported := slices.IndexFunc(losses, func(loss string) bool { return !slices.Contains(reported, loss) })
		// A known loss comes before an error, so that the earlier backup is held even if a request has failed.
		switch {
		case hasDiverged(earlier, m.HistoryID):
			addLoss("the cluster has been restored since")
		case truncated != "":
			addLoss(truncated + " has been truncated since")
		case unreported >= 0:
			addLoss("a broker reports a possible loss: " + losses[unreported])
			m.GroupLosses = losses
		case errors.Is(err, source.ErrDenied):
			addNote("the principal lacks the permissions to tell whether they were lost")
		case err != nil:
			m.Gaps = append(m.Gaps, archive.Gap{
				Code:   archive.GroupsUnread, // so the next backup compares them again
				What:   what,
				Reason: fmt.Sprintf("backup %s has them, and %s", earlier.ID, reasonOf(err)),
			})
		case len(losses) > 0:
			addNote("an earlier backup has already reported this possible loss: " + losses[0])
		}
	}
}

// groupBaselines returns the previous backup. If that has left groups unread, it also returns the last one that has
// not.
func (r *run) groupBaselines(ctx context.Context) ([]*archive.Manifest, error) {
	previous := r.writer.Previous
	if previous == nil || r.SkipGroups {
		return nil, nil
	}
	list := []*archive.Manifest{previous}
	if hasReadGroups(previous) {
		return list, nil
	}
	last, err := r.lastBackup(ctx, hasReadGroups)
	if last != nil {
		list = append(list, last)
	}
	return list, err
}

func hasReadGroups(m *archive.Manifest) bool {
	return !slices.ContainsFunc(m.Gaps, func(g archive.Gap) bool { return g.Code == archive.GroupsUnread })
}

// groupsBehind returns the groups that have an offset in an earlier backup, and none or a lower one in m although m has
// its topic.
func groupsBehind(earlier, m *archive.Manifest) (ids []string) {
	type key struct {
		group, topic string
		partition    int32
	}
	current := map[key]int64{}
	for _, g := range m.Groups {
		for _, o := range g.Offsets {
			current[key{g.ID, o.Topic, o.Partition}] = o.Offset
		}
	}
	same := m.Index()
	names := map[string]string{} // an undelete can change a topic's name
	for _, old := range earlier.Topics {
		t := same(old)
		if t != nil {
			names[old.Name] = t.Name
		}
	}
	for _, g := range earlier.Groups {
		isBehind := func(o archive.Offset) bool {
			name := names[o.Topic]
			if name == "" {
				return false // the offsets of a topic go with that topic
			}
			offset, found := current[key{g.ID, name, o.Partition}]
			return !found || offset < o.Offset
		}
		if slices.ContainsFunc(g.Offsets, isBehind) {
			ids = append(ids, g.ID)
		}
	}
	return ids
}

// positions returns how far the coordinators' logs were committed. md must be newer than g.stable, so that no offset
// has a later epoch.
func (g *groupOffsets) positions(md *source.Metadata) (list []archive.LogPosition) {
	t := md.Topics[topic.ConsumerOffsets]
	if t == nil {
		return nil
	}
	for p, end := range g.stable {
		index := p.id.Partition
		if int(index) >= len(t.Partitions) {
			continue
		}
		// truncatedSince needs the epoch, and an empty log has nothing to lose.
		if epoch := t.Partitions[index].Epoch; epoch >= 0 && end > 0 {
			list = append(list, archive.LogPosition{Partition: index, End: end, LeaderEpoch: epoch})
		}
	}
	slices.SortFunc(list, func(a, b archive.LogPosition) int { return cmp.Compare(a.Partition, b.Partition) })
	return list
}

// truncatedSince returns a partition of __consumer_offsets that has lost records since a backup, as after an unclean
// election, or "".
func (r *run) truncatedSince(ctx context.Context, earlier *archive.Manifest) (string, error) {
	t := r.latest().Topics[topic.ConsumerOffsets]
	f := &fetcher{r: r, leaders: map[int32]replica.Leader{}}
	defer f.close()
	for _, was := range earlier.GroupLogs {
		exists := t != nil && was.Partition >= 0 && int(was.Partition) < len(t.Partitions)
		if !exists {
			continue
		}
		p := &partition{id: topic.Partition{Topic: t.Name, Partition: was.Partition}, topicID: t.ID, groupsLog: true}
		var found replica.EpochEnd
		err := f.request(ctx, p, func(l replica.Leader) (err error) {
			found, err = l.EpochEnd(ctx, t.Name, was.Partition, -1, was.LeaderEpoch)
			return err
		})
		if err != nil {
			return "", fmt.Errorf("%v cannot be checked for a loss: %w", p.id, err)
		}
		if logmatch.EpochEndsBefore(found.End, was.End) {
			return p.id.String(), nil
		}
	}
	return "", nil
}

// possibleGroupLosses returns where a broker's problem may have cost the offsets of groups. Corruption that names no
// partition, such as that of a read-only broker's journal, may be anywhere.
func possibleGroupLosses(p problem.Problem) []string {
	if p.Kind == problem.CorruptData && len(p.Partitions) == 0 {
		return []string{p.Cause}
	}
	return p.GroupLosses
}

// groupLosses returns the possibleGroupLosses of all brokers, sorted.
func (r *run) groupLosses(ctx context.Context) (losses []string, _ error) {
	err := r.retry(ctx, func() error {
		md, err := r.refresh(ctx)
		if err != nil {
			return err
		}
		for _, broker := range slices.Sorted(maps.Keys(md.Brokers)) {
			list, err := r.Cluster.Problems(ctx, broker)
			if err != nil {
				return fmt.Errorf("broker %d did not report whether it has lost them: %w", broker, err)
			}
			for _, p := range list {
				losses = append(losses, possibleGroupLosses(p)...)
			}
		}
		return nil
	})
	slices.Sort(losses)
	return slices.Compact(losses), err
}
