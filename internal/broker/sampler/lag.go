package sampler

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/web/lag"
)

const (
	// lagTimeout limits each step of a measurement: the wait for the group shards, the share coordinators and the leaders.
	lagTimeout = time.Second

	// A measurement costs one unit for each committed offset, and lagGroupCost for each group. Each lagCostPerInterval adds
	// one timeseries.Interval to the time until the next measurement, up to lagIntervalMax.
	lagGroupCost       = 10
	lagCostPerInterval = 20_000
	lagIntervalMax     = 5 * time.Minute
)

// unknownLag is recorded while the metadata is not current. The sum over all brokers would otherwise count a group twice
// if another broker has become its coordinator.
var unknownLag = timeseries.Lag{Records: timeseries.Unknown, Partial: true}

// updateLag measures the lag if that is due. The caller holds the token of s.idle.
func (s *Sampler) updateLag(ctx context.Context) {
	now := time.Now()
	switch {
	case !s.options.Lag.Current():
		s.samples.SetLag(unknownLag)
		s.lagDue = now
	case !now.Before(s.lagDue):
		total, interval := measureLag(ctx, &s.options.Lag)
		s.samples.SetLag(total)
		s.lagDue = now.Add(interval)
	}
}

// measureLag returns the total lag of the groups that this broker coordinates, and the time until the next measurement.
func measureLag(ctx context.Context, c *lag.Collector) (timeseries.Lag, time.Duration) {
	s := c.Collect(ctx)
	if !s.Current {
		return unknownLag, 0
	}
	records, partial := s.Total()
	intervals := 1 + (s.Stats.Offsets+lagGroupCost*s.Stats.NumGroups())/lagCostPerInterval
	return timeseries.Lag{Records: records, Partial: partial}, min(time.Duration(intervals)*timeseries.Interval, lagIntervalMax)
}
