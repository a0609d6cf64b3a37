package controller

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A chore is what the active controller does every now and then without being asked.
type chore struct {
	every  time.Duration
	last   time.Time // when it was done, or this controller was not the active one
	decide func(*metadata.Image, *Rules) []metadata.Record
}

// chores are those that the options ask for.
func (o *Options) chores() (list []*chore) {
	if every := o.BalanceInterval; every > 0 {
		list = append(list, &chore{every: every, decide: balanceLeaders})
	}
	if every := o.UncleanInterval; every > 0 {
		list = append(list, &chore{every: every, decide: electUncleanly})
	}
	return list
}

// lookAround does what is due. Nobody waits for the commit.
func (c *Controller) lookAround() {
	now, leads := c.opts.Now(), c.opts.Leads()
	if leads {
		c.fenceSilent()
		c.upkeep()
	}
	for _, d := range c.chores {
		switch {
		case !leads || d.last.IsZero():
			d.last = now
		case now.Sub(d.last) >= d.every && !c.do(d):
			d.last = now
		}
	}
}

// do does a chore, and reports whether there may be more of it to do at once.
func (c *Controller) do(d *chore) (more bool) {
	v := take(context.Background(), c, false, func(img *metadata.Image, g given) ([]metadata.Record, struct{}, error) {
		records := d.decide(img, &g.Rules)
		more = len(records) >= electionsMax
		return records, struct{}{}, nil
	})
	return more && v.err == nil
}
