package clustertest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A testCluster adds the conventions of this package to the harness: it starts nodes through the public API, and has
// helpers for Kafka requests.
type testCluster struct {
	*cluster.Cluster
	random  func(purpose string) io.Reader // nil for the system's randomness
	brokers []string                       // settings of the brokers that addBroker starts

	adjustRestore func(*restore.Options) // may be nil
}

// Settings that many tests use.
const (
	threeVoters  = "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093"
	threeServers = "controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093"
	withHTTP     = "gregor.http.listener=:80"

	// A node has both roles unless its settings include brokerOnly or controllerOnly.
	bothRoles      = "process.roles=broker,controller controller.listener.names=C listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093"
	brokerOnly     = " process.roles=broker listeners=PLAINTEXT://n{id}:9092"
	controllerOnly = " process.roles=controller listeners=C://n{id}:9093"

	// standalone configures a node like a plain "gregor serve", which has no controller listener.
	standalone = "listeners=PLAINTEXT://n{id}:9092"
)

// newCluster returns a cluster without nodes. The test starts them with start, each with its own settings.
func newCluster(tb testing.TB) *testCluster {
	c := new(testCluster)
	c.Cluster = cluster.New(tb, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger, Random: c.random})
	})
	return c
}

// startCluster starts the nodes 1 to n as brokers and voters with the same settings. A single node is standalone.
func startCluster(tb testing.TB, n int, settings ...string) *testCluster {
	tb.Helper()
	c := newCluster(tb)
	var ids []int
	var voters []string
	for id := 1; id <= n; id++ {
		ids, voters = append(ids, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	roles := bothRoles + " controller.quorum.voters=" + strings.Join(voters, ",")
	if n == 1 {
		roles = standalone
	}
	all := strings.Fields(roles + " group.initial.rebalance.delay.ms=0 " + strings.Join(settings, " "))
	c.brokers = slices.Concat(all, strings.Fields(brokerOnly))
	c.Configure(all, ids...)
	c.Start(ids...)
	return c
}

// addBroker adds a broker without the controller role to a cluster from startCluster, or to the only site.
func (c *testCluster) addBroker() *cluster.Node {
	c.Helper()
	id := len(c.IDs()) + 1
	c.Configure(c.brokers, id)
	c.Start(id)
	return c.Node(id)
}

// tryStart starts nodes concurrently with bothRoles and the space-separated settings.
func (c *testCluster) tryStart(settings string, ids ...int) error {
	c.Configure(strings.Fields(bothRoles+" "+settings), ids...)
	return c.TryStart(ids...)
}

// start is like tryStart, but fails the test on an error, and then gives the cluster time to settle.
func (c *testCluster) start(settings string, ids ...int) {
	c.Helper()
	c.Must(c.tryStart(settings, ids...))
	time.Sleep(15 * time.Second)
}

// loseDisks stops nodes and gives them empty disks. With controlled.shutdown.enable=false, the other nodes get no notice.
func (c *testCluster) loseDisks(ids ...int) {
	c.Stop(ids...)
	for _, id := range ids {
		c.Node(id).ReplaceDisk()
	}
}

// directoryID returns the ID of a node's log directory.
func (c *testCluster) directoryID(node int) uuid.UUID {
	meta, err := checkpoint.ReadMetaProperties(c.Node(node).Disk, "/data/meta.properties")
	c.Must(err)
	return meta.DirectoryID
}

// want fails the test unless got and want print the same.
func (c *testCluster) want(what string, got, want any) {
	c.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// wantCode fails the test unless a Kafka error code is the given error, or 0 if want is nil.
func (c *testCluster) wantCode(what string, code int16, want error) {
	c.Helper()
	c.want(what, kerr.ErrorForCode(code), want)
}

// request is Cluster.Request with a typed response.
func request[R kmsg.Response](c *testCluster, node, port int, version int16, req kmsg.Request) R {
	c.Helper()
	return c.Request(node, port, version, req).(R)
}

// skipInShortUnless chooses the rows of a slow table that -short runs. CI's race run uses -short, so those rows must
// cover all concurrent code that the table reaches.
func skipInShortUnless(t *testing.T, chosen bool) {
	t.Helper()
	if testing.Short() && !chosen {
		t.Skip("-short runs other rows of this table")
	}
}
