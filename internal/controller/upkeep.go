package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// An upkeepStep brings one part of the metadata in line with the brokers that the cluster has. It returns no records
// when there is nothing to do, and finding that out must be cheap.
type upkeepStep struct {
	message string // logged when the step proposes records
	decide  func(*metadata.Image, *Rules) []metadata.Record
}

var upkeepSteps = []upkeepStep{
	{"setting the cluster-wide min.insync.replicas, which eligible leader replicas require", restoreClusterMinISR},
	{"adding replicas to internal topics because the cluster has grown", growInternalTopics},
	{"raising min.insync.replicas of internal topics because they have enough replicas now", raiseInternalMinISRs},
	{"setting configs on internal topics because the broker defaults would lose their records", addMissingOverrides},
}

// upkeep runs the upkeep steps on the active controller. It runs periodically, and directly after a broker is unfenced:
// a tool that sees the new broker should not plan with the old replication factors. It does not wait for the commit.
func (c *Controller) upkeep() {
	for _, step := range upkeepSteps {
		// Most calls have nothing to do, and should neither propose nor log.
		if len(step.decide(c.opts.Quorum.Tail().Image, &c.opts.Rules)) == 0 {
			continue
		}
		v := propose(context.Background(), c, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, int, error) {
				records := step.decide(img, &g.Rules)
				return records, len(records), nil
			})
		if v.err == nil {
			c.opts.Logger.Info(step.message, "records", v.response)
		}
	}
}

// unfences reports whether records unfence a broker.
func unfences(records []metadata.Record) bool {
	return slices.ContainsFunc(records, func(r metadata.Record) bool {
		change, ok := r.(*metadata.BrokerRegistrationChangeRecord)
		return ok && change.Fenced == -1
	})
}
