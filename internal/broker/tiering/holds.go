package tiering

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Holds returns the problems of the tier that an operator can accept.
func (ts *Tier) Holds() (list []hold.Hold) {
	for _, p := range ts.Problems() {
		o := p.Override
		if o.Token == "" {
			continue
		}
		h, accept := hold.New(p.Code, p.Cause, o.Token), ts.Manager.Accept
		if p.Code == problem.TierFrozen { // each broker has its own token, and any of them ends the freeze
			h, accept = hold.New(p.Code, p.Cause, o.Cost), ts.Gate.Claim
		}
		h.Topic, h.Cost = o.Topic, o.Cost
		h.Blocks = map[problem.Code]string{
			problem.TierFrozen:       "uploads, remote deletion and the tier's backups",
			problem.TierGap:          "consumers at the gap, and retention",
			problem.TierDelaysLeader: "all requests for the partitions",
		}[p.Code]
		if o.Cost == "" {
			h.Remedy = p.Remedy
		} else {
			h.Accept = func(context.Context) error {
				accept(o.Token)
				return nil
			}
		}
		list = append(list, h)
	}
	return list
}
