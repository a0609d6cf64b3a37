package create

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// This file reports what the cluster itself has lost, because a prune may next delete the last backup that has it.

// namesMax limits the topics that a note names.
const namesMax = 20

// compareWithPrevious adds what the previous backup has and m lacks. A log that has become shorter makes m partial.
func (r *run) compareWithPrevious(m, previous *archive.Manifest) {
	var gone []string
	for _, old := range previous.Topics {
		now := m.Topic(old.Name)
		reported := slices.ContainsFunc(m.Gaps, func(g archive.Gap) bool { return g.Topic == old.Name })
		switch {
		case !r.selects(old.Name) || reported:
		case now == nil || now.ID != old.ID:
			gone = append(gone, old.Name)
		default:
			for n, p := range now.Partitions[:min(len(now.Partitions), len(old.Partitions))] {
				end := old.Partitions[n].End
				if p.End < end && r.logEnd(old.Name, n) < end {
					what := fmt.Sprintf("offsets %d to %d of %s-%d", p.End, end-1, old.Name, n)
					m.Gaps = append(m.Gaps, newGap(old.Name, what, fmt.Errorf("backup %s has them, but the cluster no longer does", previous.ID)))
				}
			}
		}
	}
	if len(gone) > 0 {
		m.Notes = append(m.Notes, fmt.Sprintf("topics of backup %s that were deleted since, or that the backup's principal may no longer describe: %d, such as %s",
			previous.ID, len(gone), strings.Join(gone[:min(len(gone), namesMax)], ", ")))
	}
}

// logEnd returns the offset up to which a partition is known to exist. The cut can be lower, to keep a transaction whole.
func (r *run) logEnd(name string, index int) int64 { return r.topics[name].partitions[index].log.End }

// addRescueProblems adds what a read-only broker lacks. It serves missing partitions of the coordinators as empty ones.
func (r *run) addRescueProblems(ctx context.Context, m *archive.Manifest) {
	_, isReadOnly := r.latest().Brokers[source.ReadOnlyBroker]
	if !isReadOnly {
		return
	}
	list, err := r.Cluster.Problems(ctx, source.ReadOnlyBroker)
	if err != nil {
		m.Gaps = append(m.Gaps, newGap("", "the read-only broker's list of missing data", err))
	}
	ofGroups := func(name string) bool {
		p, _ := topic.ParsePartition(name) // the zero value matches nothing
		return p.Topic == topic.ConsumerOffsets || p.Topic == topic.ShareGroupState
	}
	for _, p := range list {
		if p.Kind == problem.OfflineReplicas && slices.ContainsFunc(p.Partitions, ofGroups) && !r.SkipGroups {
			m.Gaps = append(m.Gaps, archive.Gap{What: "some groups", Reason: p.Cause})
		} else if p.Severity != problem.Notice {
			m.Notes = append(m.Notes, "the read-only broker reports: "+p.Cause)
		}
	}
}

// isPlaceholder reports whether an ID is not that of a node which a restore could create again.
func isPlaceholder(id int32) bool {
	return id < 0 || id == source.ReadOnlyBroker || id == source.UnknownBroker
}
