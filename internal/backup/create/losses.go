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

// compareWithPrevious adds what the previous backup has and m lacks. A log that has lost records makes m partial.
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
				what := r.topics[old.Name].partitions[n].lostSince(old.Partitions[n], p.End)
				if what != "" {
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

// lostSince describes the records of an earlier backup that the cluster has lost, or returns "". The cut can be below the objects' end,
// to keep a transaction whole.
func (p *partition) lostSince(old *archive.Partition, cut int64) string {
	switch {
	case max(cut, p.log.End) < old.End:
		return fmt.Sprintf("offsets %d to %d of %v", cut, old.End-1, p.id)
	case p.replaced && !p.compacted:
		return fmt.Sprintf("the former records of %v before offset %d", p.id, old.End)
	}
	return ""
}

// addOmissions names what a restore will lack although it affects the restored records.
func (r *run) addOmissions(m *archive.Manifest) {
	if r.latest().Topics[topic.Schemas] != nil && m.Topic(topic.Schemas) == nil {
		m.Notes = append(m.Notes, "the backup has no schemas; copy them with their IDs before a restored cluster registers any, or its records may be decoded wrongly")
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
		m.Gaps = append(m.Gaps, newGap("", "the read-only broker's list of missing data", err))
	}
	ofGroups := func(name string) bool {
		p, _ := topic.ParsePartition(name) // the zero value matches nothing
		return p.Topic == topic.ConsumerOffsets || p.Topic == topic.ShareGroupState
	}
	for _, p := range list {
		switch {
		case p.Kind == problem.OfflineReplicas && slices.ContainsFunc(p.Partitions, ofGroups) && !r.SkipGroups:
			m.Gaps = append(m.Gaps, archive.Gap{What: "some groups", Reason: p.Cause})
		case p.Kind == problem.TieredStorage && p.Severity != problem.Notice:
			m.Gaps = append(m.Gaps, archive.Gap{What: "records in tiered storage", Reason: p.Cause})
		case p.Severity != problem.Notice:
			m.Notes = append(m.Notes, "the read-only broker reports: "+p.Cause)
		}
	}
}

// isPlaceholder reports whether an ID is not that of a node which a restore could create again.
func isPlaceholder(id int32) bool {
	return id < 0 || id == source.ReadOnlyBroker || id == source.UnknownBroker
}
