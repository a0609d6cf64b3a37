package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Moves returns a table for each kind of running move and for the throttles, followed by the summary of self-repair.
func Moves(m *admin.Moves) string {
	size := func(n int64) string {
		if n == admin.Unknown {
			return ""
		}
		return human.Bytes(n)
	}
	var text strings.Builder
	if len(m.Reassignments) > 0 {
		text.WriteString("reassignments:\n" + indent(table("PARTITION,FROM,TO,SIZE,COPIED", m.Reassignments, func(r admin.RunningMove) []any {
			return []any{r.Partition, r.From, r.To, size(r.Size), size(leastCopied(r))}
		})))
		for _, r := range m.Reassignments {
			for _, a := range r.Adding {
				if a.Obstacle != "" {
					text.WriteString(indent(fmt.Sprintf("%v waits: %s\n", r.Partition, human.Printable(a.Obstacle))))
				}
			}
		}
	}
	if len(m.DirMoves) > 0 {
		text.WriteString("moves between log directories:\n" + indent(table("PARTITION,BROKER,FROM,TO,SIZE,COPIED", m.DirMoves, func(d admin.RunningDirMove) []any {
			return []any{d.Partition, d.Broker, d.From, d.To, size(d.Size), size(d.Copied)}
		})))
	}
	if len(m.Throttles) > 0 {
		text.WriteString("throttles, per second:\n" + indent(table("BROKER,AS LEADER,AS FOLLOWER,LOG DIRS", m.Throttles, func(t admin.Throttle) []any {
			return []any{t.Broker, size(t.Leader), size(t.Follower), size(t.LogDirs)}
		})))
	}
	for _, id := range m.Drained {
		fmt.Fprintf(&text, "broker %d is drained, and gets no new replicas\n", id)
	}
	if m.Repair != nil && m.Repair.Enabled {
		text.WriteString(repairSummary(m.Repair))
	}
	return text.String()
}

// leastCopied returns the size of the smallest new replica, or Unknown if there is none or one has not reported its size.
func leastCopied(r admin.RunningMove) int64 {
	least := int64(admin.Unknown)
	for i, a := range r.Adding {
		if i == 0 || a.Copied < least {
			least = a.Copied
		}
	}
	return least
}

// CancellationPlan lists the reassignments that would be cancelled.
func CancellationPlan(plan *admin.Cancellation) string { return cancellation(plan, "would cancel") }

// Cancelled lists the reassignments that were cancelled.
func Cancelled(done *admin.Cancellation) string { return cancellation(done, "cancelled") }

func cancellation(c *admin.Cancellation, verb string) string {
	if len(c.Moves) == 0 {
		return "no reassignment to cancel\n"
	}
	rows := table("PARTITION,TARGET,STAYS ON", c.Moves, func(m admin.Move) []any { return []any{m.Partition, m.To, m.From} })
	return indent(rows) + fmt.Sprintf("%s %s\n", verb, human.Count(len(c.Moves), "reassignment"))
}

// reassignmentCount returns the line that mentions running reassignments, or "" if there are none.
func reassignmentCount(n int) string {
	if n == 0 {
		return ""
	}
	return subject(n, "partition", "is", "are") + " being reassigned; see `gregor cluster moves`\n"
}
