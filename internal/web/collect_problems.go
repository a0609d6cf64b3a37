package web

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

var healthProblems = gauge("gregor_health_problems",
	"Problems that /health lists. With severity `error` the node is not ready, with `warning` it is ready but `gregor cluster health` fails, and `notice` fails no check.",
	"kind", "severity")

var problemsByCode = gauge("gregor_problems", "The same problems by their [code](problems.md). A series exists only while the node has that problem.",
	"code", "kind", "severity")

func writeProblemCodes(w *metrics.Writer, list []problem.Problem) {
	counts := map[[3]string]int64{}
	for _, p := range list {
		counts[[3]string{string(p.Code), string(p.Kind), string(p.Severity)}]++
	}
	w.Begin(problemsByCode)
	for _, labels := range slices.SortedFunc(maps.Keys(counts), func(a, b [3]string) int { return slices.Compare(a[:], b[:]) }) {
		w.Int(counts[labels], labels[:]...)
	}
}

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
	writeProblemCodes(w, list)
}
