package render

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// LogDirs returns a table with one row per log directory.
func LogDirs(list []admin.LogDir) string {
	return table("BROKER,DIRECTORY,STATUS,REPLICAS,SIZE,FREE,TOTAL", list, func(d admin.LogDir) []any {
		status := string(d.Status)
		switch {
		case !d.Online:
			return []any{d.Broker, d.Path, status, "", "", "", ""}
		case d.Cordoned && d.Status == admin.DirOnline:
			status = "cordoned"
		case d.Cordoned:
			status += ", cordoned"
		}
		return []any{d.Broker, d.Path, status, d.Replicas, sizeCell(d.Size), sizeCell(d.Free), sizeCell(d.Total)}
	})
}

// Replicas returns a table with one row per log.
func Replicas(list []admin.Replica) string {
	return table("PARTITION,BROKER,DIRECTORY,SIZE,LAG,LOG", list, func(r admin.Replica) []any {
		log := "current"
		if r.Future {
			log = "future"
		}
		return []any{r.Partition, r.Broker, r.Path, sizeCell(r.Size), r.Lag, log}
	})
}

// DirMovePlan returns a table of the moves, followed by their totals.
func DirMovePlan(plan *admin.DirMovePlan) string {
	if len(plan.Moves) == 0 {
		return warnings(plan.Warnings) + "nothing to move\n"
	}
	var size int64
	for _, m := range plan.Moves {
		if m.From != m.To {
			size += m.Size
		}
	}
	return warnings(plan.Warnings) + indent(table("PARTITION,FROM,TO,SIZE", plan.Moves, func(m admin.DirMove) []any { return []any{m.Partition, m.From, m.To, sizeCell(m.Size)} })) +
		fmt.Sprintf("%s on broker %d, %s to copy\n", subject(len(plan.Moves), "replica", "moves", "move"), plan.Broker, human.Bytes(size)) + throttles(plan.Throttles)
}

// MovedReplicas returns the moves as DirMovePlan does, followed by a line that says that the moves are complete.
func MovedReplicas(done *admin.DirMovePlan) string {
	if len(done.Moves) == 0 {
		return DirMovePlan(done)
	}
	return DirMovePlan(&admin.DirMovePlan{Broker: done.Broker, Moves: done.Moves}) + "all moves are complete\n"
}
