package harness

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
	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// Main runs the tests of a package, and fails if they leave a goroutine behind.
func Main(m *testing.M) {
	collector.Relax()
	goleak.VerifyTestMain(m)
}

// A TestCluster adds conventions to a cluster.Cluster: it starts nodes through the public API, and has
// helpers for Kafka requests.
type TestCluster struct {
	*cluster.Cluster
	Random  func(purpose string) io.Reader // nil for the system's randomness
	Brokers []string                       // settings of the brokers that AddBroker starts

	AdjustRestore func(*restore.Options) // may be nil
}

// Settings that many tests use.
const (
	ThreeVoters  = "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093"
	ThreeServers = "controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093"
	WithHTTP     = "gregor.http.listener=:80"

	// LeaderAlone lets a test write with acks=all while both followers of a partition are out of sync.
	LeaderAlone = "min.insync.replicas=1"

	// BackgroundSyncs replaces the sync of each record by one a second.
	BackgroundSyncs = "log.flush.interval.ms=1000"
	// NoBackgroundSyncs lets a test decide which records a power loss takes.
	NoBackgroundSyncs = "log.flush.interval.ms=9223372036854775807"

	// A node has both roles unless its settings include BrokerOnly or ControllerOnly.
	BothRoles      = "process.roles=broker,controller controller.listener.names=C listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093"
	BrokerOnly     = " process.roles=broker listeners=PLAINTEXT://n{id}:9092"
	ControllerOnly = " process.roles=controller listeners=C://n{id}:9093"

	// Standalone configures a node like a plain "gregor serve", which has no controller listener.
	Standalone = "listeners=PLAINTEXT://n{id}:9092"
)

// Period is the interval of the tasks that run every five minutes by default, in a cluster that has PeriodicTasks in its
// settings. Idle nodes cost CPU time too, so only the long size waits for the default.
func Period() time.Duration { return testsize.Of(30*time.Second, 5*time.Minute) }

// PeriodicTasks returns the settings with which retention and the elections of preferred and unclean leaders run once
// in each Period.
func PeriodicTasks() string {
	return fmt.Sprintf(" log.retention.check.interval.ms=%d unclean.leader.election.interval.ms=%[1]d leader.imbalance.check.interval.seconds=%d ",
		Period().Milliseconds(), Period()/time.Second)
}

// New returns a cluster without nodes. The test starts them with StartWith, each with its own settings.
func New(tb testing.TB) *TestCluster {
	c := new(TestCluster)
	c.Cluster = cluster.New(tb, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger, Random: c.Random})
	})
	return c
}

// Start starts the nodes 1 to n as brokers and voters with the same settings. A single node is standalone.
func Start(tb testing.TB, n int, settings ...string) *TestCluster {
	tb.Helper()
	c := New(tb)
	var ids []int
	var voters []string
	for id := 1; id <= n; id++ {
		ids, voters = append(ids, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	roles := BothRoles + " controller.quorum.voters=" + strings.Join(voters, ",")
	if n == 1 {
		roles = Standalone
	}
	all := strings.Fields(roles + " group.initial.rebalance.delay.ms=0 " + strings.Join(settings, " "))
	c.Brokers = slices.Concat(all, strings.Fields(BrokerOnly))
	c.Configure(all, ids...)
	c.Start(ids...)
	return c
}

// AddBroker adds a broker without the controller role to a cluster from Start, or to the only site.
func (c *TestCluster) AddBroker() *cluster.Node {
	c.Helper()
	id := len(c.IDs()) + 1
	c.Configure(c.Brokers, id)
	c.Start(id)
	return c.Node(id)
}

// TryStartWith starts nodes concurrently with BothRoles and the space-separated settings.
func (c *TestCluster) TryStartWith(settings string, ids ...int) error {
	c.Configure(strings.Fields(BothRoles+" "+settings), ids...)
	return c.TryStart(ids...)
}

// StartWith is like TryStartWith, but fails the test on an error, and then gives the cluster time to settle.
func (c *TestCluster) StartWith(settings string, ids ...int) {
	c.Helper()
	c.Must(c.TryStartWith(settings, ids...))
	time.Sleep(15 * time.Second)
}

// LoseDisks stops nodes and gives them empty disks. With controlled.shutdown.enable=false, the other nodes get no notice.
func (c *TestCluster) LoseDisks(ids ...int) {
	c.Stop(ids...)
	for _, id := range ids {
		c.Node(id).ReplaceDisk()
	}
}

// Want fails the test unless got and want print the same.
func (c *TestCluster) Want(what string, got, want any) {
	c.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// WantCode fails the test unless a Kafka error code is the given error, or 0 if want is nil.
func (c *TestCluster) WantCode(what string, code int16, want error) {
	c.Helper()
	c.Want(what, kerr.ErrorForCode(code), want)
}

// Request is Cluster.Request with a typed response.
func Request[R kmsg.Response](c *TestCluster, node, port int, version int16, req kmsg.Request) R {
	c.Helper()
	return c.Request(node, port, version, req).(R)
}
