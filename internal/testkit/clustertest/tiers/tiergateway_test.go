package tiers

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A gateway forwards requests to a store, or responds with its own 404 page.
type gateway struct {
	store        http.Handler
	noRoute      atomic.Bool
	failManifest atomic.Bool // once
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.noRoute.Load() || strings.HasSuffix(r.URL.Path, "manifest") && g.failManifest.Swap(false) {
		http.NotFound(w, r)
		return
	}
	g.store.ServeHTTP(w, r)
}

// While a gateway has no route to the store, consumers wait, a broker starts, and deletions and a restore are retried.
func TestGateway404IsAnOutage(t *testing.T) {
	t.Setenv("AWS_CA_BUNDLE", "")
	bubble.Test(t, func(t *testing.T) {
		const settings = quickTiering + "gregor.tier=s3://logs/prod?region=us-east-1&endpoint=http://" + s3Address +
			" rsm.config.storage.aws.access.key.id=static-id rsm.config.storage.aws.secret.access.key=static-secret "
		c, objects := new(harness.TestCluster), s3mem.New()
		var env broker.Env // of the latest startup
		c.Cluster = cluster.New(t, func(ctx context.Context, node cluster.Env) (cluster.Broker, error) {
			parsed, _, err := config.Parse(nil, "", node.Settings)
			if err != nil {
				return nil, err
			}
			env = broker.Env{FS: node.FS, Network: s3Network{node.Network}}
			return broker.Start(ctx, broker.Options{Config: parsed, Logger: node.Logger, Env: env})
		})
		c.Must(objects.CreateBucket("logs"))
		listener, err := c.Network.AddHost("store").Listen(t.Context(), "tcp", "store:9000")
		c.Must(err)
		front := &gateway{store: gofakes3.New(objects).Server()}
		server := &http.Server{Handler: front}
		go server.Serve(listener)
		defer server.Close()
		defer c.Stop(1)
		private := func() int {
			found, err := objects.ListBucket("logs", &gofakes3.Prefix{HasPrefix: true, Prefix: "prod/private-"}, gofakes3.ListBucketPage{})
			c.Must(err)
			return len(found.Contents)
		}
		c.Configure(strings.Fields(settings+harness.Standalone), 1)
		c.Start(1)
		client := c.FastClient()
		c.Must(harness.TryCreate(t.Context(), client, harness.TieredTopic("private", 1)))
		c.ProduceWithin("private", "p", time.Minute)
		fillTier(c, 1)
		c.Want("objects before the deletion", private(), 3)

		front.noRoute.Store(true)
		_, err = kadm.NewClient(client).DeleteTopic(t.Context(), "private")
		c.Must(err)
		for range 30 {
			response, err := client.Broker(1).Request(t.Context(), harness.FetchRequest(topic.Partition{Topic: "t"}, 0))
			c.Must(err)
			if code := response.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
				c.WantCode("fetch", code, kerr.KafkaStorageError)
			}
			time.Sleep(3 * time.Second)
		}
		client.Close()
		c.WantHealth(1, false, "404 page not found")
		c.Stop(1)
		c.Start(1)

		front.noRoute.Store(false)
		time.Sleep(5 * time.Minute)
		c.Want("objects of the deleted topic", private(), 0)
		c.WantHealth(1, true, "")
		c.Stop(1)

		front.failManifest.Store(true)
		c.Want("missing", c.RestoreTier(env, tierOf(c, settings), nil).Missing, "[]")
		c.Want("the restore got the page", !front.failManifest.Load(), true)
		c.Configure(strings.Fields(settings+"log.dirs=/restored "+harness.Standalone), 1)
		c.Start(1)
		wantResumed(c, 1, "c", "a", "b", "c")
	})
}
