package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// TierRebuild returns a table of the partitions that have unknown segments, followed by the totals and the problems.
func TierRebuild(r *admin.TierRebuild) string {
	var b strings.Builder
	if len(r.Corrupt) > 0 {
		fmt.Fprintf(&b, "found corrupt batches in the partitions %v of %s\n", r.Corrupt, topic.RemoteLogMetadata)
	}
	if len(r.Incomplete) > 0 {
		fmt.Fprintf(&b, "found lost or malformed records in the partitions %v of %s\n", r.Incomplete, topic.RemoteLogMetadata)
	}
	rows := slices.DeleteFunc(slices.Clone(r.Partitions), func(p extension.RebuiltPartition) bool { return p.Added+len(p.Skipped) == 0 })
	if len(rows) > 0 {
		b.WriteString(table("PARTITION,KNOWN,ADDED,SKIPPED", rows, rebuiltRow))
	}
	added, known, expired := 0, 0, 0
	for _, p := range r.Partitions {
		added, known, expired = added+p.Added, known+p.Known, expired+p.Expired
		if len(p.Missing) > 0 && p.Skipped["discarded"] > 0 {
			fmt.Fprintf(&b, "%s-%d lacks offsets and has discarded segments; see \"Discarded uploads\" in docs/rescue.md\n", human.Printable(p.Topic), p.Partition)
		}
		for _, c := range p.Conflicts {
			fmt.Fprintf(&b, "conflict in %s-%d: %s or %s\n", human.Printable(p.Topic), p.Partition, conflictingSegment(c[0]), conflictingSegment(c[1]))
		}
	}
	verb := "added"
	if r.DryRun {
		verb = "would add"
	}
	fmt.Fprintf(&b, "%s %s; %d already known\n", verb, human.Count(added, "segment"), known)
	if expired > 0 {
		fmt.Fprintf(&b, "retention.ms has expired for %d of the added segments; retention applies again after the rebuild\n", expired)
	}
	for _, p := range r.Problems {
		fmt.Fprintf(&b, "problem: %s\n", human.Printable(p))
	}
	return b.String()
}

func rebuiltRow(p extension.RebuiltPartition) []any {
	var skipped []string
	for _, reason := range slices.Sorted(maps.Keys(p.Skipped)) {
		skipped = append(skipped, fmt.Sprintf("%d %s", p.Skipped[reason], reason))
	}
	return []any{topic.Partition{Topic: p.Topic, Partition: p.Partition}, p.Known, p.Added, cmp.Or(strings.Join(skipped, ", "), "0")}
}

func conflictingSegment(s extension.ConflictingSegment) string {
	return fmt.Sprintf("%s (offsets %d to %d, uploaded %s)", human.Printable(s.ID), s.First, s.Last, s.Uploaded.Format(time.RFC3339))
}
