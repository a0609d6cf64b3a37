package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A failover is the fencing of a failed broker, until all active brokers have applied it.
type failover struct {
	broker *metadata.Broker
	reason liveness.Reason
	began  time.Time // of the first evidence
	offset int64     // of the last record
}

// FailoverTimes holds the times from the first evidence of a broker's failure until all active brokers had applied its
// fencing, for each reason.
type FailoverTimes struct{ Stopped, Silent, Expired metrics.Histogram }

// FailoverTimes returns the times of the failovers that this controller has made.
func (c *Controller) FailoverTimes() *FailoverTimes { return &c.failoverTimes }

// describe returns the log message and the histogram of a reason.
func (t *FailoverTimes) describe(r liveness.Reason) (string, *metrics.Histogram) {
	switch r {
	case liveness.Stopped:
		return "fencing a broker because its process has ended: its connections have closed, and it refuses new ones", &t.Stopped
	case liveness.Silent:
		return "fencing a broker because neither the controller nor another broker hears from it: it hangs, or its machine or network is down", &t.Silent
	}
	return "fencing a broker because its session expired: it has crashed or hangs, or cannot reach the controller", &t.Expired
}

// findFailed returns the failover of an unfenced broker that has failed, or nil.
func (c *Controller) findFailed(img *metadata.Image, rules *Rules, now time.Time) *failover {
	for _, b := range img.Brokers() {
		if b.Fenced {
			continue
		}
		// A verdict can be wrong, and an unclean election loses records. Such a broker is left to its session.
		if v, failed := c.opts.Liveness.Verdict(img, b); failed && !allowsUncleanElection(img, b.ID, rules) {
			return &failover{broker: b, reason: v.Reason, began: now.Add(-v.Age)}
		}
	}
	if b := c.findExpired(img, now); b != nil {
		return &failover{broker: b, reason: liveness.Expired, began: c.sessions.lastHeartbeat(b, now)}
	}
	return nil
}

// fenceFailed fences the brokers that have failed. It uses one decision per broker, so that each sees the elections of
// the previous one. It does not wait for the commit.
func (c *Controller) fenceFailed() {
	c.completeFencings()
	for {
		v := propose(context.Background(), c, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, *failover, error) {
				c.sessions.enterEpoch(img, g)
				f := c.findFailed(img, &g.Rules, g.now)
				if f == nil {
					return nil, nil, nil
				}
				var records []metadata.Record
				if f.reason == liveness.Expired {
					records = fence(img, f.broker, &g.Rules)
				} else {
					records = fenceEarly(img, f.broker, f.reason, &g.Rules)
				}
				f.offset = g.nextOffset + int64(len(records)) - 1
				return records, f, nil
			})
		f := v.response
		if f == nil || v.err != nil { // an error means that this is no longer the active controller
			return
		}
		c.opts.Liveness.Fenced(f.broker)
		c.sessions.beginFailover(f)
		message, _ := c.failoverTimes.describe(f.reason)
		c.opts.Logger.Warn(message,
			"broker", f.broker.ID,
			"reason", string(f.reason),
			"after", c.opts.Now().Sub(f.began).Round(time.Millisecond))
	}
}

// beginFailover remembers a failover. The session of a broker that has stopped ends at once, so that another process
// may register with its ID.
func (s *sessions) beginFailover(f *failover) {
	// fenceEarly may have left the broker in some ISRs and leaderships.
	if f.reason != liveness.Expired {
		s.scheduleRemoval(f.broker.ID, f.began)
	}
	if f.reason == liveness.Stopped {
		delete(s.known, f.broker.ID)
	}
	s.failovers = append(slices.DeleteFunc(s.failovers, func(old *failover) bool {
		return old.broker.ID == f.broker.ID
	}),
		f)
}

// completeFailovers reports the failovers that all active brokers have applied, according to their heartbeats.
func (c *Controller) completeFailovers(img *metadata.Image, now time.Time) {
	if c.sessions == nil || len(c.sessions.failovers) == 0 {
		return
	}
	// lowestOffset is math.MaxInt64 if no broker is active.
	applied := min(c.sessions.lowestOffset(img), img.Offset)
	c.sessions.failovers = slices.DeleteFunc(c.sessions.failovers, func(f *failover) bool {
		if applied < f.offset {
			return false
		}
		took := now.Sub(f.began)
		_, times := c.failoverTimes.describe(f.reason)
		times.Observe(took)
		c.opts.Logger.Info("failover complete: all active brokers know the new leaders",
			"broker", f.broker.ID,
			"took", took.Round(time.Millisecond))
		return true
	})
}

// needed reports whether a partition cannot take writes with acks=all while a broker is fenced, or whether no broker is
// active. Such a broker is unfenced even if it flaps.
func needed(img *metadata.Image, id int32, rules *Rules) bool {
	rulesOf := rules.Topics(img)
	for t, n := range img.PartitionsOf(id) {
		p := t.Partitions[n]
		rejectsWrites := p.Leader == metadata.NoLeader || len(p.ISR) < max(rulesOf(t.Name).MinISR, 1)
		if rejectsWrites && slices.Contains(p.Replicas, id) {
			return true
		}
	}
	return !slices.ContainsFunc(img.Brokers(), (*metadata.Broker).Active)
}
