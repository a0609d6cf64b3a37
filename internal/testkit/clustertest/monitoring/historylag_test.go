package monitoring

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// wantHistoryLag checks the lag in the history of node 1 after a full interval has been sampled.
func wantHistoryLag(c *harness.TestCluster, operator *admin.Client, want timeseries.Lag) {
	c.Helper()
	time.Sleep(2 * timeseries.Interval)
	source, err := operator.BrokerTimeSeries(c.Context(), 1)
	c.Must(err)
	c.Want("lag in the history", source.Samples[len(source.Samples)-1].Lag, want)
}

// A broker without a controller still has its groups and partitions, but cannot know whether others have taken them over.
func TestHistoryLagWithoutCurrentMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator, "gregor.fast.failover.enable=false") // an isolated broker keeps its clients
		c.CreateTopic("__consumer_offsets", 1)
		c.CreateTopic("t", 1)
		c.Produce("t", "a", "b", "c")
		c.Commit(c.FastClient(), "g", 1)
		operator := c.Operator(1)
		wantHistoryLag(c, operator, timeseries.Lag{Records: 2})

		for _, other := range c.IDs()[1:] {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		wantHistoryLag(c, operator, timeseries.Lag{Records: timeseries.Unknown, Partial: true})

		c.Network.Heal()
		time.Sleep(time.Minute)
		wantHistoryLag(c, operator, timeseries.Lag{Records: 2})
	})
}

// The history uses the high watermark of an in-sync follower, and counts groups that have no series. A scrape needs the
// leader's high watermark.
func TestHistoryLagFromFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		c.CreateTopic("__consumer_offsets", 1)
		c.CreateTopic("t", 2, 1)
		c.Produce("t", "a", "b", "c")
		c.Commit(c.FastClient(), "g", 1)
		c.Commit(c.FastClient(), "invalid\xff", 2)
		c.Commit(c.FastClient(), "past the end", 9)
		wantHistoryLag(c, c.Operator(1), timeseries.Lag{Records: 3})
		const requests = `kafka_network_requestmetrics_requests_total{request="ListOffsets",version="7"}`
		c.Want("requests for the history", c.Series([]int{2}, requests)[requests], 0)
		c.Get(1, "/metrics")
		c.Want("requests for a scrape", c.Metric(2, requests), 2) // for the end and the start offsets
	})
}
