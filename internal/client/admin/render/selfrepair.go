package render

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// RepairStatus returns the summary of self-repair, followed by a table of its running moves.
func RepairStatus(s *selfrepair.Status) string {
	text := repairSummary(s)
	if p := s.Plan; p != nil {
		limit := "not throttled"
		if p.BytesPerSecond > 0 {
			limit = "throttled to " + human.Bytes(p.BytesPerSecond) + "/s for each broker"
		}
		text += fmt.Sprintf("started at %s, %s\n", p.Started.UTC().Format(time.RFC3339), limit)
	}
	if len(s.Moves) > 0 {
		text += indent(table("PARTITION,FROM,TO,COPIED,SIZE", s.Moves, func(m selfrepair.Move) []any {
			return []any{m.Partition, m.From, m.To, human.Bytes(m.Copied), human.Bytes(m.Size)}
		}))
	}
	return text
}

// repairSummary returns one line for the plan, and one for each reason why other work has not started.
func repairSummary(s *selfrepair.Status) string {
	if s == nil {
		return ""
	}
	if !s.Enabled {
		return "self-repair is off; `gregor configs set cluster " + selfrepair.EnableKey + "=true` turns it on\n"
	}
	var text string
	if p := s.Plan; p != nil {
		copied := p.DoneBytes
		for _, m := range s.Moves {
			copied += min(m.Copied, m.Size)
		}
		text = fmt.Sprintf("self-repair is %v: %d of %s done, %s of %s copied\n", p.Cause, p.Done, human.Count(p.Total, "replica"), human.Bytes(copied), human.Bytes(p.TotalBytes))
	}
	text += lines(s.Blocked, func(why string) string { return "self-repair is blocked: " + why }) +
		lines(s.Waiting, func(why string) string { return "self-repair is waiting: " + why }) +
		cancelledCauses(s.Cancelled)
	if text == "" {
		return "self-repair is on and has nothing to do\n"
	}
	return text
}

// RepairCancelled returns one line for each cancelled cause.
func RepairCancelled(c *admin.RepairChange) string {
	if len(c.Causes) == 0 {
		return "no self-repair plan is running\n"
	}
	return cancelledCauses(c.Causes)
}

func cancelledCauses(list []selfrepair.Cause) string {
	return lines(list, func(c selfrepair.Cause) string {
		return fmt.Sprintf("self-repair was cancelled while %v; `gregor cluster repair resume` continues it", c)
	})
}

// RepairResumed returns one line for each resumed cause.
func RepairResumed(c *admin.RepairChange) string {
	if len(c.Causes) == 0 {
		return "nothing was cancelled\n"
	}
	return lines(c.Causes, func(c selfrepair.Cause) string { return fmt.Sprintf("self-repair resumes %v", c) })
}
