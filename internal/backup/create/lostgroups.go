package create

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// addLostGroups adds a gap if group offsets of an earlier backup are gone or lower, and the coordinators may have lost records. A
// coordinator skips corrupt and lost records, so their offsets look expired or reset.
func (r *run) addLostGroups(ctx context.Context, m *archive.Manifest, baselines []*archive.Manifest) {
	check := sync.OnceValues(func() (string, error) { return r.coordinatorLoss(ctx) })
	for _, earlier := range baselines {
		gone := groupsBehind(earlier, m)
		if len(gone) == 0 {
			continue
		}
		what := fmt.Sprintf("the offsets of %s, such as %q", human.Count(len(gone), "group"), gone[0])
		loss, err := check()
		switch {
		case errors.Is(err, source.ErrDenied):
			m.Notes = append(m.Notes, fmt.Sprintf("%s, are gone or lower than in backup %s; it takes Describe on the cluster to tell whether they were lost", what, earlier.ID))
		case err != nil:
			m.Gaps = append(m.Gaps, archive.Gap{What: what, Reason: fmt.Sprintf("backup %s has them, and %s", earlier.ID, reasonOf(err))})
		case loss != "":
			m.Gaps = append(m.Gaps, archive.Gap{What: what, Reason: fmt.Sprintf("backup %s has them, and %s", earlier.ID, loss), HeldBy: earlier.ID})
		}
	}
}

// groupBaselines returns the previous backup. If that may have left groups unread, it also returns the last complete one.
func (r *run) groupBaselines(ctx context.Context) ([]*archive.Manifest, error) {
	previous := r.writer.Previous
	if previous == nil || r.SkipGroups {
		return nil, nil
	}
	list := []*archive.Manifest{previous}
	if !slices.ContainsFunc(previous.Gaps, func(g archive.Gap) bool { return g.Topic == "" && g.HeldBy == "" }) {
		return list, nil
	}
	complete, err := r.lastComplete(ctx)
	if complete != nil {
		list = append(list, complete)
	}
	return list, err
}

// groupsBehind returns the groups that have an offset in an earlier backup, and none or a lower one in m although m has its topic.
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
	same, names := m.Index(), map[string]string{} // an undelete can change a topic's name
	for _, old := range earlier.Topics {
		t := same(old)
		if t != nil {
			names[old.Name] = t.Name
		}
	}
	for _, g := range earlier.Groups {
		isBehind := func(o archive.Offset) bool {
			offset, found := current[key{g.ID, names[o.Topic], o.Partition}]
			return names[o.Topic] != "" && (!found || offset < o.Offset)
		}
		if slices.ContainsFunc(g.Offsets, isBehind) {
			ids = append(ids, g.ID)
		}
	}
	return ids
}

// coordinatorLoss asks every broker for corrupt or lost records of groups. It returns the first such report, or "".
func (r *run) coordinatorLoss(ctx context.Context) (report string, _ error) {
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
			i := slices.IndexFunc(list, mayLoseGroups)
			if i >= 0 {
				report = fmt.Sprintf("broker %d reports: %v", broker, list[i])
				return nil
			}
		}
		return nil
	})
	return report, err
}

func mayLoseGroups(p problem.Problem) bool {
	namesAll := len(p.Partitions) > 0 && !p.MorePartitions
	return p.Kind == problem.CorruptData && (!namesAll || slices.ContainsFunc(p.Partitions, storesGroups))
}

// storesGroups reports whether a partition, such as "orders-0", holds the offsets of groups.
func storesGroups(partition string) bool {
	p, _ := topic.ParsePartition(partition) // the zero value matches nothing
	return p.Topic == topic.ConsumerOffsets || p.Topic == topic.ShareGroupState
}
