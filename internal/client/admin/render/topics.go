package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// TopicNames returns one name per line.
func TopicNames(names []string) string {
	return lines(names, func(name string) string { return name })
}

// CreatedTopics returns one line per topic.
func CreatedTopics(list []admin.CreatedTopic) string {
	return lines(list, func(t admin.CreatedTopic) string {
		switch {
		case t.Existed:
			return t.Topic + " already exists"
		case t.Partitions == admin.Unknown:
			return "created " + t.Topic
		}
		return fmt.Sprintf("created %s with %s", t.Topic, human.Count(t.Partitions, "partition"))
	})
}

// DeletedTopics returns one line per topic.
func DeletedTopics(names []string) string {
	return lines(names, func(name string) string { return "deleted " + name })
}

// TopicSummaries returns a table with one row per topic.
func TopicSummaries(list []admin.TopicSummary) string {
	return table("TOPIC,PARTITIONS,REPLICAS,SIZE,ON DISK,STATUS", list, func(t admin.TopicSummary) []any {
		var problems []string
		if t.Offline > 0 {
			problems = append(problems, fmt.Sprint(t.Offline, " ", admin.StatusOffline))
		}
		if t.UnderReplicated > 0 {
			problems = append(problems, fmt.Sprint(t.UnderReplicated, " ", admin.StatusUnderReplicated))
		}
		if t.Impaired > 0 {
			problems = append(problems, fmt.Sprint(t.Impaired, " ", admin.StatusImpaired))
		}
		if t.Unknown > 0 {
			problems = append(problems, fmt.Sprint(t.Unknown, " ", admin.StatusUnknown))
		}
		return []any{t.Name, t.Partitions, t.ReplicationFactor, sizeCell(t.Size), sizeCell(t.DiskSize), cmp.Or(strings.Join(problems, ", "), string(admin.StatusOK))}
	})
}

func sizeCell(size int64) string {
	if size == admin.Unknown {
		return "?"
	}
	return human.Bytes(size)
}

// AlterPlan returns the old and new values of each topic, followed by the moves.
func AlterPlan(plan *admin.AlterPlan) string {
	text := lines(plan.Topics, func(t admin.AlteredTopic) string {
		var changes []string
		if t.Replicas != nil {
			changes = append(changes, fmt.Sprintf("replication factor %d -> %d", t.Replicas.Old, t.Replicas.New))
		}
		if t.Partitions != nil {
			changes = append(changes, fmt.Sprintf("partitions %d -> %d", t.Partitions.Old, t.Partitions.New))
		}
		for _, c := range t.Configs {
			changes = append(changes, configChange(c, admin.TopicConfigs))
		}
		return t.Topic + ":\n" + strings.TrimSuffix(indent(strings.Join(changes, "\n")), "\n")
	})
	if len(plan.Moves) > 0 {
		text += moves(plan.Moves) + throttles(plan.Throttles)
	}
	return text + warnings(plan.Warnings)
}

// AlteredTopics returns a line for each change that was made.
func AlteredTopics(done *admin.AlterPlan) string {
	var b strings.Builder
	for _, t := range done.Topics {
		if r := t.Replicas; r != nil && r.Old == r.New && !slices.ContainsFunc(done.Moves, func(m admin.Move) bool { return m.Partition.Topic == t.Topic }) {
			fmt.Fprintf(&b, "%s already has replication factor %d\n", t.Topic, r.New)
		} else if r != nil {
			fmt.Fprintf(&b, "%s now has replication factor %d (was %d)\n", t.Topic, r.New, r.Old)
		}
		if t.Partitions != nil {
			fmt.Fprintf(&b, "%s now has %s (was %d)\n", t.Topic, human.Count(t.Partitions.New, "partition"), t.Partitions.Old)
		}
		if len(t.Configs) > 0 {
			b.WriteString(changedConfigs(&admin.ConfigPlan{Resource: admin.ConfigResource{Kind: admin.TopicConfigs}, Changes: t.Configs}, t.Topic))
		}
	}
	return b.String() + warnings(done.Warnings)
}

// DeletionPlan returns a table of the old and new log start offsets.
func DeletionPlan(plan *admin.DeletionPlan) string {
	return table("PARTITION,OLD START,NEW START,END,DELETED", plan.Partitions, func(d admin.RecordDeletion) []any {
		return []any{d.Partition, d.OldStart, d.NewStart, d.End, d.NewStart - d.OldStart}
	})
}

// DeletedRecords returns the table of DeletionPlan, followed by its total.
func DeletedRecords(done *admin.DeletionPlan) string {
	if done.Offsets() == 0 {
		return DeletionPlan(done) + "no records were deleted\n"
	}
	return DeletionPlan(done) + "deleted " + human.Count(done.Offsets(), "offset") + "\n"
}

// Producers returns a table with one row per producer and partition.
func Producers(list []admin.Producer) string {
	return table("PARTITION,PRODUCER,EPOCH,LAST SEQUENCE,LAST WRITE,TRANSACTION START", list, func(p admin.Producer) []any {
		lastWrite := ""
		if !p.LastWrite.IsZero() {
			lastWrite = human.Ago(time.Since(p.LastWrite))
		}
		return []any{p.Partition, p.ProducerID, p.ProducerEpoch, int64(p.LastSequence), lastWrite, p.TransactionStart}
	})
}

// Topics returns a summary line and a table of partitions for each topic.
func Topics(list []admin.Topic) string {
	var b strings.Builder
	for _, t := range list {
		fmt.Fprintf(&b, "%s  id %s, %s, replication factor %d", t.Name, t.ID, human.Count(t.PartitionCount, "partition"), t.ReplicationFactor)
		if t.Mirror != "" {
			b.WriteString(", read-only copy in mirror " + t.Mirror)
		}
		var configs []string
		for key, value := range t.Configs {
			configs = append(configs, key+"="+value)
		}
		slices.Sort(configs)
		if len(configs) > 0 {
			b.WriteString(", " + strings.Join(configs, " "))
		}
		b.WriteString("\n" + indent(table("PARTITION,LEADER,EPOCH,REPLICAS,ISR,START,END,SIZE,STATUS", t.Partitions, func(p admin.Partition) []any {
			return []any{p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, offsetCell(p.Start), offsetCell(p.End), sizeCell(p.Size), partitionStatus(&p)}
		})))
	}
	return b.String()
}

// partitionStatus returns the status, followed by the replicas that a reassignment is still copying.
func partitionStatus(p *admin.Partition) string {
	var text strings.Builder
	text.WriteString(string(p.Status))
	for _, id := range p.Replicas {
		switch {
		case !p.Joining(id):
		case p.IsOffline(id):
			fmt.Fprintf(&text, ", move to broker %d waits (offline)", id)
		default:
			fmt.Fprintf(&text, ", moving to broker %d", id)
		}
	}
	return text.String()
}

func offsetCell(offset int64) any {
	if offset == admin.Unknown {
		return "?"
	}
	return offset
}

// CorruptRange returns the warning for offsets that a consumer skipped. It starts with "damage:", like the corresponding
// findings of gregor check.
func CorruptRange(r records.CorruptRange) string {
	return fmt.Sprintf("damage: topic %s partition %d: offsets %d-%d cannot be read: %s\n", r.Topic, r.Partition, r.First, r.Last, kerr.CorruptMessage.Message)
}
