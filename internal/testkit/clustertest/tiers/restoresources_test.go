package tiers

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
)

// quickTiering uploads each record and deletes it from the disk within seconds.
const quickTiering = harness.RestoreSettings + "gregor.tier.upload.lag.max.ms=1000 log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 "

// tierOf returns the tier of a node with the space-separated settings, as "gregor tier restore --config" does.
func tierOf(c *harness.TestCluster, settings string) *config.Tier {
	c.Helper()
	parsed, _, err := config.Parse(nil, "", strings.Fields("node.id=1 listeners=PLAINTEXT://n1:9092 log.dirs=/data "+settings))
	c.Must(err)
	return parsed.Tier()
}

// fillTier creates topic t with the values a and b and group g at offset 1, and waits for the uploads and the backup.
func fillTier(c *harness.TestCluster, replicas ...int32) {
	c.Helper()
	client := c.ClientOf(replicas[0])
	defer client.Close()
	c.Must(harness.TryCreate(c.Context(), client, harness.TieredTopic("t", replicas...)))
	c.ProduceWithin("t", "a", time.Minute)
	c.Produce("t", "b")
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 1, -1)
	c.Must(kadm.NewClient(client).CommitAllOffsets(c.Context(), "g", offsets))
	time.Sleep(10 * time.Second)
}

// wantResumed appends a value to t, waits for its upload, and checks all values and that group g is still at offset 1.
func wantResumed(c *harness.TestCluster, node int32, value string, want ...string) {
	c.Helper()
	c.ProduceWithin("t", value, time.Minute)
	time.Sleep(10 * time.Second)
	wantTierStatus(c, int(node), true, fmt.Sprintf("t-0 %d 0 %d %d %[2]d 0 ok", c.FirstPartition(int(node), "t").Leader, len(want), len(want)-1))
	c.WantValues("t", want...)
	client := c.ClientOf(node)
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(c.Context(), "g")
	c.Must(err)
	c.Want("offset of the group", offsets["t"][0].At, 1)
}

// s3Address is where the nodes find gofakes3. No connection leaves the in-memory network.
const s3Address = "127.0.0.1:9000"

// An s3Network sends the connections for s3Address to the host "store".
type s3Network struct{ *machine.Process }

func (n s3Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if address == s3Address {
		address = "store:9000"
	}
	return n.Process.Dial(ctx, network, address)
}

func TestRestoreFromS3(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	bubble.Test(t, func(t *testing.T) {
		c, objects := new(harness.TestCluster), s3mem.New()
		var env broker.Env // of the latest startup
		c.Cluster = cluster.New(t, func(ctx context.Context, node cluster.Env) (cluster.Broker, error) {
			settings, _, err := config.Parse(nil, "", node.Settings)
			if err != nil {
				return nil, err
			}
			env = broker.Env{FS: node.FS, Network: s3Network{node.Network}}
			return broker.Start(ctx, broker.Options{Config: settings, Logger: node.Logger, Env: env})
		})
		c.Must(objects.CreateBucket("logs"))
		c.Must(objects.CreateBucket("drill"))
		listener, err := c.Network.AddHost("store").Listen(t.Context(), "tcp", "store:9000")
		c.Must(err)
		server := &http.Server{Handler: gofakes3.New(objects).Server()}
		go server.Serve(listener)
		defer server.Close()
		defer c.Stop(1)
		source := func() (list []string) {
			found, err := objects.ListBucket("logs", nil, gofakes3.ListBucketPage{})
			c.Must(err)
			for _, o := range found.Contents {
				list = append(list, o.Key+o.ETag)
			}
			return list
		}
		settings := func(place string) string {
			return quickTiering + "gregor.tier=s3://" + place + "?region=us-east-1&endpoint=http://" + s3Address +
				" rsm.config.storage.aws.access.key.id=static-id rsm.config.storage.aws.secret.access.key=static-secret "
		}
		start := func(settings string) {
			c.Configure(strings.Fields(settings+harness.Standalone), 1)
			c.Start(1)
		}
		start(settings("logs/prod"))
		fillTier(c, 1)

		from := tierOf(c, settings("logs/prod"))
		to, err := from.MovedTo("s3://drill/copy")
		c.Must(err)
		c.Stop(1)
		before := source()
		c.Want("missing in the copy", c.RestoreTier(env, from, to).Missing, "[]")
		start(settings("drill/copy") + "log.dirs=/restored ")
		wantResumed(c, 1, "drill", "a", "b", "drill")
		c.Stop(1)
		c.Want("objects of the source", source(), before)

		c.Want("missing in the source", c.RestoreTier(env, from, nil).Missing, "[]")
		start(settings("logs/prod") + "log.dirs=/restored ")
		wantResumed(c, 1, "c", "a", "b", "c")
	})
}

func TestRestoreWithDedicatedControllers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		start := func(settings string) {
			settings = harness.BothRoles + " " + quickTiering + "controller.quorum.voters=3@n3:9093,4@n4:9093,5@n5:9093 " + settings
			c.Configure(strings.Fields(settings+harness.BrokerOnly+" gregor.tier=file:///tier"), 1, 2)
			c.Configure(strings.Fields(settings+harness.ControllerOnly+" remote.log.storage.system.enable=true"), 3, 4, 5)
			c.Start(1, 2, 3, 4, 5)
		}
		start("")
		fillTier(c, 1, 2)
		c.Kill(1, 2, 3, 4, 5)
		c.Want("nodes", c.RestoreFrom("file:///tier", "").Nodes, "[{1 /restored/1} {2 /restored/2} {3 /restored/3} {4 /restored/4} {5 /restored/5}]")
		start("log.dirs=/restored/{id}")
		wantResumed(c, 1, "c", "a", "b", "c")
		c.Want("voters", c.Voters(1), []int32{3, 4, 5})
		c.Want("fenced brokers", c.Fenced(1), map[int32]bool{1: false, 2: false})
		c.AwaitISR(1, "t", 2, time.Minute)
		c.Stop(1, 2)
	})
}

func TestRestoreFromLocalTieredStorage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const local = quickTiering + "remote.log.storage.system.enable=true rsm.config.dir=/remote " +
			"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage "
		c := harness.Start(t, 1, local)
		restart := func(from, to *config.Tier, settings string) {
			c.Kill(1)
			c.Want("missing", c.RestoreTier(broker.Env{TierFS: c.TierFS}, from, to).Missing, "[]")
			c.Configure(strings.Fields(settings+" log.dirs=/restored "+harness.Standalone), 1)
			c.Start(1)
		}
		fillTier(c, 1)
		from := tierOf(c, local)
		to, err := from.MovedTo("file:///copy")
		c.Must(err)
		restart(from, to, quickTiering+"gregor.tier=file:///copy")
		wantResumed(c, 1, "drill", "a", "b", "drill")
		restart(from, nil, local)
		wantResumed(c, 1, "c", "a", "b", "c")
	})
}
