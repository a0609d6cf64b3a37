package render

import (
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// TierStatus returns the problems of the brokers, followed by a table with one row per tiered partition.
func TierStatus(s *admin.TierStatus) (text string) {
	for _, p := range s.Problems {
		text += "problem: " + human.Printable(withCode(p.Message, p)) + "\n"
		if p.Detail != "" {
			text += "  detail: " + human.Printable(p.Detail) + "\n"
		}
	}
	if len(s.Partitions) == 0 {
		return text + "no topic has remote.storage.enable=true\n"
	}
	return text + table("PARTITION,LEADER,START,LOCAL-START,LAST-TIERED,END,PENDING,STATUS", s.Partitions, func(p admin.TieredPartition) []any {
		status, tiered := "ok", offsetCell(p.TieredEnd)
		if p.CopyDisabled {
			status = "copying disabled"
		}
		if p.Problem != "" {
			status = p.Problem
		}
		if p.TieredEnd < 0 && p.Pending != admin.Unknown {
			tiered = "none"
		}
		return []any{
			topic.Partition{Topic: p.Topic, Partition: p.Partition}, p.Leader, offsetCell(p.LogStart), offsetCell(p.LocalStart), tiered,
			offsetCell(p.HighWatermark), offsetCell(p.Pending), status,
		}
	})
}
