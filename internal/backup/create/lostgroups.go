package create

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// addLostGroups adds a gap if group offsets of the previous backup are gone, and the coordinators may have lost records. A
// coordinator skips corrupt and lost records, so their offsets look expired.
func (r *run) addLostGroups(ctx context.Context, m *archive.Manifest) {
	previous := r.writer.Previous
	if previous == nil || r.SkipGroups {
		return
	}
	gone := groupsWithoutOffsets(previous, m)
	if len(gone) == 0 {
		return
	}
	what := fmt.Sprintf("the offsets of %s, such as %q", human.Count(len(gone), "group"), gone[0])
	err := r.checkCoordinators(ctx)
	switch {
	case errors.Is(err, source.ErrDenied):
		m.Notes = append(m.Notes, fmt.Sprintf("backup %s has %s, but the cluster no longer does; only a principal with Describe on the cluster can tell whether they were lost", previous.ID, what))
	case err != nil:
		m.Gaps = append(m.Gaps, archive.Gap{What: what, Reason: fmt.Sprintf("backup %s has them, and %s", previous.ID, reasonOf(err))})
	}
}

// groupsWithoutOffsets returns the groups that have an offset in previous, but none in m although m has its partition.
func groupsWithoutOffsets(previous, m *archive.Manifest) (gone []string) {
	type key struct {
		group, topic string
		partition    int32
	}
	present := map[key]bool{}
	for _, g := range m.Groups {
		for _, o := range g.Offsets {
			present[key{g.ID, o.Topic, o.Partition}] = true
		}
	}
	same, names := m.Index(), map[string]string{} // an undelete can change a topic's name
	for _, old := range previous.Topics {
		t := same(old)
		if t != nil {
			names[old.Name] = t.Name
		}
	}
	for _, g := range previous.Groups {
		isGone := func(o archive.Offset) bool {
			return names[o.Topic] != "" && !present[key{g.ID, names[o.Topic], o.Partition}]
		}
		if slices.ContainsFunc(g.Offsets, isGone) {
			gone = append(gone, g.ID)
		}
	}
	return gone
}

// checkCoordinators returns an error unless every broker confirms that it knows of no corrupt or lost records of groups.
func (r *run) checkCoordinators(ctx context.Context) error {
	var found error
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
				found = fmt.Errorf("broker %d reports: %v", broker, list[i])
				return nil
			}
		}
		return nil
	})
	return errors.Join(found, err)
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
