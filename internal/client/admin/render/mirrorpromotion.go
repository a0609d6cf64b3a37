package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// MirrorPromotion returns what a promotion or a failover loses, aborts and deletes, followed by its obstacles or the next steps.
func MirrorPromotion(p *admin.MirrorPromotion) string {
	partitions := mirroredPartitions(p.Topics)
	var text string
	if p.Failover {
		text = failoverLosses(partitions)
	} else {
		text = table("TOPIC,STATE,PARTITIONS,LAG", p.Topics, func(t mirroring.Topic) []any {
			return []any{t.Name, string(t.State), len(t.Partitions), MirrorFiguresOf(t.State, t.Progress).Lag}
		}) + "\n"
	}
	text += partitionRemarks(p.Topics) + promotionTransactions(p, partitions) + expiringRecords(p.Topics)
	groups := p.Groups
	groups.Problems = slices.DeleteFunc(slices.Clone(groups.Problems), func(found mirroring.GroupProblem) bool {
		return slices.Contains(p.Warnings, found.String()) || slices.Contains(p.Obstacles, found.String())
	})
	text += "group offsets: " + groupSync(groups) + "\n" + groupRemarks(groups)
	warnings := p.Warnings
	if p.Done { // the promotion has ended the mirror's problems, so their remedies would mislead
		warnings = slices.DeleteFunc(slices.Clone(warnings), func(w string) bool { return strings.HasPrefix(w, "mirror "+p.Name+": ") })
	}
	return text + labelled("warning", withoutMirrorName(p.Name, warnings)) + labelled("obstacle", p.Obstacles) + promotionSteps(p)
}

// copiedEnd returns the end of the copied records, which excludes the markers and records that follow a promotion.
func (p mirroredPartition) copiedEnd() int64 {
	if p.PromotedAt != nil {
		return *p.PromotedAt
	}
	return p.LogEnd
}

// missing returns how many records the source was known to have beyond the copy, or nil.
func (p mirroredPartition) missing() *int64 {
	if p.State == mirroring.Deleted {
		return p.Lag.Records
	}
	if p.SourceEnd < 0 || p.copiedEnd() < 0 {
		return nil
	}
	return new(max(p.SourceEnd-p.copiedEnd(), 0))
}

func failoverLosses(partitions []mirroredPartition) string {
	var missing, unknown int64
	text := table("PARTITION,COPIED-END,SOURCE-END,KNOWN-MISSING,LAST-CONTACT", partitions, func(p mirroredPartition) []any {
		contact := timestamp(p.LastContact)
		if p.LastContact != 0 {
			contact += " (" + timeSince(p.LastContact) + ")"
		}
		if n := p.missing(); n != nil {
			missing += *n
		} else {
			unknown++
		}
		return []any{p.name, knownOffset(p.copiedEnd()), knownOffset(p.SourceEnd), known(p.missing(), integer), contact}
	})
	summary := human.Count(missing, "record")
	switch {
	case unknown > 0 && missing == 0:
		summary = "unknown for " + human.Count(unknown, "partition")
	case unknown > 0:
		summary += ", and an unknown number in " + human.Count(unknown, "partition")
	}
	return text + "\nmissing at the last contact: " + summary + "\nrecords that the source accepted after the last contact are missing too\n"
}

func promotionTransactions(p *admin.MirrorPromotion, partitions []mirroredPartition) (text string) {
	for _, partition := range partitions {
		label := "open transaction"
		switch {
		case partition.State == mirroring.Promoted:
			label = "aborted transaction"
		case p.Failover:
			label = "transaction to abort"
		}
		text += lines(partition.Transactions, func(t mirroring.Transaction) string {
			return fmt.Sprintf("%s: producer %d in %v, from offset %d", label, t.ProducerID, partition.name, t.FirstOffset)
		})
	}
	if p.Failover && text != "" {
		text += "a transaction that is aborted in one partition may be committed in another\n"
	}
	return text
}

func expiringRecords(topics []mirroring.Topic) (text string) {
	for _, t := range topics {
		var n int64
		for _, p := range t.Partitions {
			n += p.Expiring
		}
		if n > 0 {
			text += fmt.Sprintf("local retention deletes %s of %s after the promotion; raise retention.ms or retention.bytes to keep them\n", human.Count(n, "record"), t.Name)
		}
	}
	return text
}

func promotionSteps(p *admin.MirrorPromotion) string {
	if !p.Done {
		return ""
	}
	text := "writable on this cluster: " + human.Count(len(p.Topics), "topic") + "\nnext steps:\n"
	if p.Drill {
		return text + "  1. Run test clients against this cluster. What they write will be discarded.\n" +
			"  2. Stop them, and run `gregor mirror drill " + p.Name + " --end --execute`. Until then, these topics are not copied.\n"
	}
	if p.Failover {
		return text + "  1. Keep clients from writing to the source if it comes back.\n" +
			"  2. Point consumers and producers at this cluster, and restart transactional producers.\n" +
			"  3. To go back later, run `gregor mirror create --failback` on the former source.\n"
	}
	return text + "  1. Point the remaining consumers and the producers at this cluster, and restart transactional producers.\n" +
		"  2. Check with `gregor mirror describe " + p.Name + "` that the source receives no more records.\n" +
		"  3. When all topics are promoted, run `gregor mirror delete " + p.Name + "`. It keeps them.\n"
}

// MirrorPromotionProgress returns one line about a promotion that has not finished.
func MirrorPromotionProgress(p *admin.MirrorPromotion) string {
	var promoted int
	var waiting string
	partitions := mirroredPartitions(p.Topics)
	for _, partition := range partitions {
		if partition.State == mirroring.Promoted {
			promoted++
		} else if waiting == "" && partition.Reason != "" {
			waiting = fmt.Sprintf("; %v: %s", partition.name, partition.Reason)
		}
	}
	return fmt.Sprintf("promoted %d of %s%s", promoted, human.Count(len(partitions), "partition"), waiting)
}
