package admin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A TrafficProbe measures what any Kafka cluster reveals to a client: records per second from the end offsets, the lag of all
// groups and the round-trip time. The zero value is ready for use. It is not safe for concurrent use.
type TrafficProbe struct {
	ends map[topic.Partition]int64
	at   time.Time // of ends
}

// Measure returns the point for the time since the previous call. The first point has no rate. The figures cover the topics
// and groups that the user may describe. End offsets count transaction markers too.
func (t *TrafficProbe) Measure(ctx context.Context, c *Client) timeseries.Point {
	p := timeseries.UnknownPoint(time.Now(), 0)
	if !t.at.IsZero() {
		p.Seconds = timeseries.Round(time.Since(t.at).Seconds())
	}
	before, since := t.ends, t.at
	t.ends, t.at = nil, time.Now()
	source, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return p
	}
	m, err := topicMetadata(ctx, source)
	if err != nil {
		return p
	}
	s := stateOf(m)
	limited, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	online, _ := s.withLeader()
	t.at = time.Now()
	t.ends, err = c.offsetsAt(limited, online, LatestTimestamp)
	if before != nil && t.at.After(since) && (err == nil || len(t.ends) > 0) {
		var records int64
		for id, end := range t.ends {
			if old, known := before[id]; known && end >= old {
				records += end - old
			} else if end > 0 { // the partition is new, was recreated or was unavailable
				p.Partial = true
			}
		}
		p.RecordsIn, p.Partial = timeseries.Round(float64(records)/t.at.Sub(since).Seconds()), p.Partial || len(t.ends) < len(s.partitions)
	}
	p.RoundTrip = c.slowestRoundTrip(ctx, s.brokerIDs())
	p.Lag, p.LagPartial = c.totalLag(ctx)
	return p
}

// slowestRoundTrip returns the longest time in milliseconds that a broker takes for a small request. A broker that does not
// respond counts with the time until the request has failed.
func (c *Client) slowestRoundTrip(ctx context.Context, ids []int32) float64 {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout)
	defer cancel()
	times := slices.Repeat([]float64{timeseries.Unknown}, len(ids)+1)
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		for range 2 { // the first request may have to connect
			start := time.Now()
			_, err := ping(ctx, broker)
			times[i] = timeseries.Round(time.Since(start).Seconds() * 1000)
			if err != nil {
				return
			}
		}
	})
	return slices.Max(times)
}

// totalLag returns the lag of all groups, or Unknown.
func (c *Client) totalLag(ctx context.Context) (lag int64, partial bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*logDirsTimeout)
	defer cancel()
	groups, incomplete, err := c.SummarizeGroups(ctx, LagOptions{})
	if err != nil {
		return Unknown, false
	}
	partial = incomplete != nil
	for _, g := range groups {
		partial = partial || g.Totals == nil || g.Totals.LagAccuracy != Exact
		if g.Totals != nil {
			lag += g.Totals.Lag
		}
	}
	return lag, partial
}
