package web

import (
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/problem"
)

var healthProblems = gauge("gregor_health_problems",
	"Problems that /health lists. With severity `error` the node is not ready, with `warning` it is ready but `gregor cluster health` fails, and `notice` fails no check.",
	"kind", "severity")

// writeProblems writes a sample for each kind and severity, so that a series does not appear only with its first problem.
func writeProblems(w *metrics.Writer, list []problem.Problem) {
	w.Begin(healthProblems)
	for _, kind := range problem.Kinds() {
		for _, severity := range []problem.Severity{problem.Error, problem.Warning, problem.Notice} {
			var n int64
			for _, p := range list {
				n += number(p.Kind == kind && p.Severity == severity)
			}
			w.Int(n, string(kind), string(severity))
		}
	}
}
