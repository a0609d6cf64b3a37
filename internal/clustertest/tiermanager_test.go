package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// A storeCluster has three nodes whose store is in memory and can fail.
type storeCluster struct {
	*testCluster
	store *storetest.Store
}

func withStore(t *testing.T, test func(storeCluster), settings ...string) {
	bubble.Test(t, func(t *testing.T) {
		c := storeCluster{new(testCluster), storetest.New()}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			parsed, _, err := config.Parse(nil, "", env.Settings)
			if err != nil {
				return nil, err
			}
			return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network, TierStore: c.store}})
		})
		c.Must(c.tryStart(threeVoters+" "+withHTTP+" gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1"+
			" remote.log.manager.task.interval.ms=1000 gregor.tier.upload.lag.max.ms=1000"+
			" log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 "+strings.Join(settings, " "), 1, 2, 3))
		test(c)
	})
}

// tieredTopic describes a topic that keeps nothing locally.
func tieredTopic(name string, replicas ...int32) kmsg.CreateTopicsRequestTopic {
	t := assigned(name, replicas...)
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.bytes", Value: new("0")}}
	return t
}

// createTiered creates topic t, which keeps nothing locally.
func (c storeCluster) createTiered(replicas ...int32) {
	client := c.clientOf(1)
	defer client.Close()
	c.Must(tryCreate(c.Context(), client, tieredTopic("t", replicas...)))
	c.awaitTopic("t", 1, 2, 3)
}

// awaitUploaded waits until the store has the objects of n segments of t, and no others.
func (c storeCluster) awaitUploaded(n int) {
	c.Helper()
	c.Await(2*time.Minute, func() error {
		if keys := c.store.Keys("t-"); len(keys) != 3*n {
			return fmt.Errorf("want %d segments, got the objects %q", n, keys)
		}
		return nil
	})
}

// awaitBody waits until a node responds to a GET request with status 200 and a body that contains text.
func (c *testCluster) awaitBody(node int, path, text string) {
	c.Helper()
	c.Poll(time.Second, 2*time.Minute, func() error {
		if status, body := c.Get(node, path); status != http.StatusOK || !strings.Contains(body, text) {
			return fmt.Errorf("%s: want %q, got status %d and %s", path, text, status, body)
		}
		return nil
	})
}

func TestTieringThroughOutageAndElection(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3, 1)
		c.produce("t", "a")
		c.awaitUploaded(1)
		c.awaitBody(3, "/tier?topic=t", `"localStart": 1`)

		c.store.Down()
		c.produce("t", "b")
		c.awaitBody(2, "/health", "object store is down")
		c.wantHealth(1, false, "broker 2: object store file:///tier has been failing")
		c.want("failing", c.metric(2, "gregor_tier_store_failing"), 1)
		// Another request can meet the outage before the segment is rolled.
		c.awaitBody(2, "/metrics", "\n"+`kafka_server_brokertopicmetrics_remotecopylagsegments{topic="t"} 1`+"\n")
		c.want("has upload lag", c.metric(2, `gregor_tier_upload_lag_seconds{topic="t"}`) > 0, true)

		c.Stop(2)
		c.store.Heal()
		c.awaitUploaded(2)
		c.wantValues("t", "a", "b")

		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
		c.awaitUploaded(0)
		c.want("the follower's log start", c.logStart("t", 1), 2)
	})
}

func TestTopicDeletedWhileItsOnlyReplicaIsDown(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(3)
		c.produce("t", "a")
		c.awaitUploaded(1)
		c.Stop(3)
		client := c.clientOf(1)
		defer client.Close()
		_, err := kadm.NewClient(client).DeleteTopic(c.Context(), "t")
		c.Must(err)
		c.awaitUploaded(0)
	})
}
