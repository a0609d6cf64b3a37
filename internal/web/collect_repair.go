package web

import (
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	repairRemaining = gauge("gregor_self_repair_remaining_moves", "Replicas that the current self-repair plan has yet to move; 0 unless this is the active controller.")
	repairBlocked   = gauge("gregor_self_repair_blocked", "1 if self-repair has work that it cannot do; gregor cluster repair status shows why.")
	repairCompleted = counter("gregor_self_repair_completed_moves_total", "Replicas that self-repair has moved while this was the active controller.")
	repairGivenUp   = counter("gregor_self_repair_abandoned_moves_total", "Moves that self-repair has started and then abandoned, for example because the target failed.")
)

// SelfRepair collects the metrics of a controller's self-repair.
func SelfRepair(r *controller.Repairer) Collector {
	return func(w *metrics.Writer) {
		s, blocked := r.Stats(), int64(0)
		if s.Blocked {
			blocked = 1
		}
		w.Single(repairRemaining, int64(s.Remaining))
		w.Single(repairBlocked, blocked)
		w.Single(repairCompleted, s.Completed)
		w.Single(repairGivenUp, s.GivenUp)
	}
}
