package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// MirrorPlan returns the source, a table of the selected topics with their total, and the warnings and problems.
func MirrorPlan(p *admin.MirrorPlan) string {
	source := strings.Join(p.Definition.Bootstrap, ",")
	if p.SourceBrokers > 0 {
		source += fmt.Sprintf(" (cluster %s, %s)", p.SourceClusterID, human.Count(p.SourceBrokers, "broker"))
	}
	text := Align(append([][]string{{"source:", human.Printable(source)}}, definitionRows(p.Definition)...))
	if len(p.Topics) > 0 {
		text += "\n" + table("TOPIC,PARTITIONS,RECORDS,SIZE,REUSES-LOCAL-TOPIC,SKIPPED-CONFIGS", p.Topics, func(t mirroring.PlannedTopic) []any {
			local := "no"
			if t.Existing {
				local = "yes"
			}
			return []any{t.Name, t.Partitions, known(t.Records, integer), known(t.Bytes, human.Bytes), local, strings.Join(t.SkippedConfigs, ",")}
		}) + "\n" + plannedTotal(p) + plannedSpace(p)
	}
	return text + labelled("warning", p.Warnings) + labelled("problem", p.Problems)
}

func plannedTotal(p *admin.MirrorPlan) string {
	partitions, size := 0, new(int64)
	for _, t := range p.Topics {
		partitions += t.Partitions
		if size != nil && t.Bytes != nil {
			*size += *t.Bytes
		} else {
			size = nil
		}
	}
	return fmt.Sprintf("total: %s, %s; size of one replica: %s; groups: %s\n", human.Count(len(p.Topics), "topic"), human.Count(partitions, "partition"),
		known(size, human.Bytes), known(p.Groups, func(n int) string { return fmt.Sprint(n) }))
}

func plannedSpace(p *admin.MirrorPlan) string {
	if p.FreeBytes == nil && p.NeededBytes == nil {
		return ""
	}
	return fmt.Sprintf("disk space for the new replicas: %s; free: %s\n", known(p.NeededBytes, human.Bytes), known(p.FreeBytes, human.Bytes))
}

func offsetRange(first, end int64) string {
	if first < 0 || end <= first {
		return "none"
	}
	return fmt.Sprintf("%d to %d", first, end-1)
}

// MirrorVerification returns a table of the compared partitions and a summary line.
func MirrorVerification(v *admin.MirrorVerification) string {
	if len(v.Partitions) == 0 {
		return "no partition was compared\n"
	}
	var equal int
	text := table("PARTITION,OFFSETS,EQUAL-BATCHES,COMPACTED,RESULT", v.Partitions, func(c mirroring.Comparison) []any {
		result := "equal"
		switch {
		case c.Difference != "":
			result = "differs: " + c.Difference
		case c.Error != "":
			result = "unknown: " + c.Error
		case !c.Complete:
			result = "unknown: the comparison was interrupted"
		default:
			equal++
		}
		return []any{topic.Partition{Topic: c.Topic, Partition: c.Partition}, offsetRange(c.First, c.Next), c.Batches, c.Compacted, result}
	})
	return text + fmt.Sprintf("\nequal to the source in the compared offsets: %d of %s\n", equal, human.Count(len(v.Partitions), "partition"))
}

// MirrorVerificationProgress returns one line about a verification that has not finished.
func MirrorVerificationProgress(v *admin.MirrorVerification) string {
	var complete int
	var offsets int64
	for _, c := range v.Partitions {
		offsets += max(c.Next-c.First, 0)
		if c.Complete {
			complete++
		}
	}
	return fmt.Sprintf("compared %s; %d of %s complete", human.Count(offsets, "offset"), complete, human.Count(len(v.Partitions), "partition"))
}

// MirrorRecovery returns why each partition has failed, and how it continues.
func MirrorRecovery(r *admin.MirrorRecovery) string {
	if len(r.Partitions) == 0 {
		return "no partition has failed\n"
	}
	return lines(r.Partitions, func(p mirroring.Recovery) string {
		step := fmt.Sprintf("sets nothing aside, and continues at offset %d", p.Keep)
		switch {
		case p.Error != "":
			step = "cannot be recovered: " + p.Error
		case p.Whole:
			step = "sets the whole log aside, and copies it again"
		case p.Keep < p.End:
			step = fmt.Sprintf("sets offsets %s aside, and continues at offset %d", offsetRange(p.Keep, p.End), p.Keep)
		}
		return fmt.Sprintf("%s-%d: %s\n  %s", p.Topic, p.Partition, human.Printable(p.Failure), human.Printable(step))
	})
}

// MirrorDeletion returns what happens to the topics of a mirror that is deleted.
func MirrorDeletion(d *admin.MirrorDeletion) string {
	remove, keep := "delete", "keep"
	if d.Executed {
		remove, keep = "deleted", "kept"
	}
	return lines(d.Kept, func(name string) string { return keep + " the promoted topic " + name }) +
		lines(d.Deleted, func(name string) string { return remove + " topic " + name + " with its records" }) + remove + " mirror " + d.Name + "\n"
}
