package controller

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A periodicTask is a decision that the active controller makes at an interval, without a request.
type periodicTask struct {
	every  time.Duration
	last   time.Time // when it last ran, or when this controller was last inactive
	decide func(*metadata.Image, *Rules) []metadata.Record
}

// periodicTasks returns the tasks that the options enable.
func (o *Options) periodicTasks() (list []*periodicTask) {
	if every := o.BalanceInterval; every > 0 {
		list = append(list, &periodicTask{every: every, decide: balanceLeaders})
	}
	if every := o.UncleanInterval; every > 0 {
		list = append(list, &periodicTask{every: every, decide: electUncleanly})
	}
	return list
}

// runPeriodicTasks fences failed brokers and runs the tasks that are due. It does not wait for their records to
// commit.
func (c *Controller) runPeriodicTasks() {
	now := c.opts.Now()
	leads := c.opts.Leads()
	if leads {
		c.fenceFailed()
		c.electBestLogs()
		c.upkeep()
		c.sweepProbeTopics(now)
	}
	for _, d := range c.tasks {
		switch {
		case !leads || d.last.IsZero():
			// The first interval starts when this controller becomes active.
			d.last = now
		case now.Sub(d.last) >= d.every && !c.runTask(d):
			// A task that has more to do keeps its time, and so is due again at the next tick.
			d.last = now
		}
	}
}

// runTask runs a task once, and reports whether it reached its limit and should run again at the next tick.
func (c *Controller) runTask(d *periodicTask) (more bool) {
	v := propose(context.Background(), c, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, struct{}, error) {
			records := d.decide(img, &g.Rules)
			more = len(records) >= electionsMax
			return records, struct{}{}, nil
		})
	return more && v.err == nil
}
