package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/history"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// wantHistoryLag checks the lag in the history of node 1 after a full interval has been sampled.
func (c *testCluster) wantHistoryLag(operator *admin.Client, want history.Lag) {
	c.Helper()
	time.Sleep(2 * history.Interval)
	source, err := operator.BrokerHistory(c.Context(), 1)
	c.Must(err)
	c.want("lag in the history", source.Samples[len(source.Samples)-1].Lag, want)
}

// A broker without a controller still has its groups and partitions, but cannot know whether others have taken them over.
func TestHistoryLagWithoutCurrentMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator, "gregor.fast.failover.enable=false") // an isolated broker keeps its clients
		c.createTopic("__consumer_offsets", 1)
		c.createTopic("t", 1)
		c.produce("t", "a", "b", "c")
		c.commit(c.client(), "g", 1)
		operator := c.operator(1)
		c.wantHistoryLag(operator, history.Lag{Records: 2})

		for _, other := range c.IDs()[1:] {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		c.wantHistoryLag(operator, history.Lag{Records: history.Unknown, Partial: true})

		c.Network.Heal()
		time.Sleep(time.Minute)
		c.wantHistoryLag(operator, history.Lag{Records: 2})
	})
}

// The history uses the high watermark of an in-sync follower, and counts groups that have no series. A scrape needs the
// leader's high watermark.
func TestHistoryLagFromFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		c.createTopic("__consumer_offsets", 1)
		c.createTopic("t", 2, 1)
		c.produce("t", "a", "b", "c")
		c.commit(c.client(), "g", 1)
		c.commit(c.client(), "invalid\xff", 2)
		c.commit(c.client(), "past the end", 9)
		c.wantHistoryLag(c.operator(1), history.Lag{Records: 3})
		const requests = `kafka_network_requestmetrics_requests_total{request="ListOffsets",version="7"}`
		c.want("requests for the history", c.series([]int{2}, requests)[requests], 0)
		c.Get(1, "/metrics")
		c.want("requests for a scrape", c.metric(2, requests), 1)
	})
}
