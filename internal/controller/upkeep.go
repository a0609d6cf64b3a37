package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// An upkeepStep brings one part of the metadata in line with the brokers that the cluster has. It returns no records
// when there is nothing to do. Finding that out may take one pass over the topics, which is repeated only after the
// metadata has changed.
type upkeepStep struct {
	message string // logged when the step proposes records
	decide  func(*metadata.Image, *Rules) []metadata.Record
}

var upkeepSteps = []upkeepStep{
	{"enabling eligible leader replicas because the cluster has grown", enableELRAfterGrowth},
	{"updating the default min.insync.replicas because the brokers' files or the replicas have changed", updateDefaultMinISRs},
	{"adding replicas to internal topics because the cluster has grown", growInternalTopics},
	{"raising the default replication factor of topics because the cluster has grown", growDefaultTopics},
	{"raising min.insync.replicas of internal topics because they have enough replicas now", raiseInternalMinISRs},
	{"setting configs on internal topics because the broker defaults would lose their records", addMissingOverrides},
}

// A position identifies the metadata that a decision sees.
type position struct {
	nextOffset int64
	epoch      int32
}

// upkeep runs the upkeep steps on the active controller. It runs periodically, and directly after a broker is unfenced:
// a tool that sees the new broker should not plan with the old replication factors. It does not wait for the commit.
func (c *Controller) upkeep() {
	tail := c.opts.Quorum.Tail()
	at := position{tail.NextOffset, tail.Epoch}
	if at == c.settled {
		return
	}
	c.settled = at
	for _, step := range upkeepSteps {
		// Most calls have nothing to do, and should neither propose nor log.
		if len(step.decide(c.opts.Quorum.Tail().Image, &c.opts.Rules)) == 0 {
			continue
		}
		c.settled = position{} // the proposal may fail
		v := propose(context.Background(), c, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, int, error) {
				records := step.decide(img, &g.Rules)
				return records, len(records), nil
			})
		if v.err == nil && v.response > 0 {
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
