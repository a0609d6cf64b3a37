package render

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// ProbedHealth returns a table of the probed brokers, followed by the text of Health.
func ProbedHealth(h *admin.ProbedHealth) string {
	return table("BROKER,ADDRESS,PROBE", h.Probes, func(p admin.BrokerProbe) []any { return []any{p.Broker, p.Address, probeResult(p)} }) + Health(&h.Health)
}

func probeResult(p admin.BrokerProbe) string {
	switch p.Status {
	case admin.ProbeFailure:
		return "failed: " + string(p.Step)
	case admin.ProbeSkipped:
		return fmt.Sprintf("%s: cannot %s", p.Status, p.Step)
	}
	var ms int64
	for _, s := range p.Passed {
		ms += s.DurationMs
	}
	if !slices.ContainsFunc(p.Passed, func(s admin.PassedStep) bool { return s.Step == admin.StepCommit }) {
		return fmt.Sprintf("ok in %d ms, without a commit because it coordinates no groups", ms)
	}
	return fmt.Sprintf("ok in %d ms", ms)
}
