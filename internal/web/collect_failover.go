package web

import (
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var failoverTime = histogram("gregor_failover_seconds",
	"Time from the first evidence that a broker has failed until all active brokers know the new leaders, on the controller that fenced it. "+
		"The reason is stopped (its process ended), silent (no node heard from it) or expired (its session expired).", "reason")

// Failovers collects the failovers that this node's controller has made.
func Failovers(times *controller.FailoverTimes) Collector {
	return func(w *metrics.Writer) {
		w.Begin(failoverTime)
		w.Histogram(&times.Stopped, string(liveness.Stopped))
		w.Histogram(&times.Silent, string(liveness.Silent))
		w.Histogram(&times.Expired, string(liveness.Expired))
	}
}
