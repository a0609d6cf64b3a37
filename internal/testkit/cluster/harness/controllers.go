package harness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// BackUp copies the disks of nodes. The result puts the copies back, and requires that the nodes are down.
func (c *TestCluster) BackUp(nodes ...int) (restore func()) {
	disks := map[int]*vfs.Mem{}
	for _, id := range nodes {
		disks[id] = c.Node(id).Disk.CrashClone(nil)
	}
	return func() {
		for id, disk := range disks {
			c.Node(id).Disk = disk
		}
	}
}

// byName configures nodes as in Kubernetes: they listen on all addresses, and advertise names that only resolve after
// publish.
const (
	byName        = "listeners=PLAINTEXT://:9092,C://:9093 advertised.listeners=PLAINTEXT://pod{id}:9092,C://pod{id}:9093 "
	ThreeByName   = byName + "controller.quorum.bootstrap.servers=pod1:9093,pod2:9093,pod3:9093"
	OneByName     = byName + "controller.quorum.bootstrap.servers=pod1:9093"
	BrokerByName  = " process.roles=broker listeners=PLAINTEXT://:9092 advertised.listeners=PLAINTEXT://pod{id}:9092"
	NoticeMovedIn = 5 * time.Second // far below the request timeouts of 30 s
)

// Publish makes the names of nodes resolve to their current addresses.
func (c *TestCluster) Publish(ids ...int) {
	for _, id := range ids {
		c.Resolve(id, id)
	}
}

// Resolve makes the name of one node resolve to the address of another.
func (c *TestCluster) Resolve(name, to int) {
	c.Network.SetName(fmt.Sprint("pod", name), c.Node(to).Host)
}

// WithFixedClusterID runs a test in which every cluster that forms gets the same cluster ID.
func WithFixedClusterID(t *testing.T, test func(*TestCluster)) {
	bubble.Test(t, func(t *testing.T) {
		test(&TestCluster{Cluster: cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: env.FS, Network: env.Network, Logger: env.Logger, ClusterID: "NWExY2E0YjcxODM2MjIwZA"})
		})})
	})
}

// A Supervised is a node that starts in the background and restarts for a recovery, as under gregor serve.
type Supervised struct {
	cluster.Broker // nil; the tests do not call its other methods
	cancel         context.CancelFunc
	ended          chan struct{}
}

func (s *Supervised) Close(context.Context) error {
	s.cancel()
	<-s.ended
	return nil
}

func supervise(_ context.Context, env cluster.Env) (cluster.Broker, error) {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Supervised{cancel: cancel, ended: make(chan struct{})}
	run := func() error {
		o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
		schemaregistry.Listen("")(&o) // it runs only with gregor.registry.listener
		b, err := gregor.Start(ctx, o)
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-b.Done():
		}
		closing, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		return b.Close(closing)
	}
	go func() {
		defer close(s.ended)
		err := run()
		for errors.Is(err, broker.ErrRestart) && ctx.Err() == nil {
			err = run()
		}
		if ctx.Err() == nil {
			env.Logger.Log(ctx, slog.LevelError, "exited", "err", err)
		}
	}()
	return s, nil
}

const (
	RecoveryCommon     = " min.insync.replicas=2 initial.broker.registration.timeout.ms=3600000 "
	recoveryVoters     = "controller.quorum.voters=4@n4:9093,5@n5:9093,6@n6:9093" + RecoveryCommon
	RecoveryController = recoveryVoters + ControllerOnly
	RecoveryBroker     = recoveryVoters + BrokerOnly
	WithTakeOver       = " gregor.take.over.as.only.voter=true"
	FrequentSnapshots  = " metadata.log.max.record.bytes.between.snapshots=300"
	StoppedForRecovery = "has stopped to keep its metadata"
)

func RunSupervised(t *testing.T, test func(c *TestCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(&TestCluster{Cluster: cluster.New(t, supervise)}) })
}

// StartSeparate starts the brokers 1 to 3 and the controllers 4 to 6, and writes "a" to the topic t.
func (c *TestCluster) StartSeparate(settings string) {
	c.StartWith(RecoveryController+settings, 4, 5, 6)
	c.StartWith(RecoveryBroker+settings, 1, 2, 3)
	c.CreateTopic("t", 1, 2, 3)
	c.Produce("t", "a")
}

func (c *TestCluster) TryRecover(node int, r recoveryplan.Request) (*recoveryplan.Plan, error) {
	return admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial}.Recover(c.Context(), r)
}

// WantRecovery sends a request. refusal is part of the expected refusal, or "" for none.
func (c *TestCluster) WantRecovery(node int, r recoveryplan.Request, refusal string) *recoveryplan.Plan {
	c.Helper()
	p, err := c.TryRecover(node, r)
	c.Must(err)
	if !strings.Contains(p.Refusal, refusal) || (p.Refusal == "") != (refusal == "") || p.Executed != (r.Execute && refusal == "") {
		c.Fatalf("got %+v, want the refusal %q", p, refusal)
	}
	return p
}

var ExecuteRecovery = recoveryplan.Request{Execute: true}

// WantNoCorruption runs "gregor check" on the disk of a stopped node, and fails the test if it finds corruption.
func WantNoCorruption(t *testing.T, n *cluster.Node) {
	t.Helper()
	report, err := check.Dirs(t.Context(), []string{"/data"}, check.Options{FS: n.Disk})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.Findings {
		if f.Severity == check.Damage {
			t.Error(f)
		}
	}
}

const (
	FrequentRetention = " log.retention.check.interval.ms=5000 "
	SawNewerMetadata  = "were used with newer metadata"
	AppliedPath       = "/data/" + ownership.AppliedFile
)

// BackUpMetadataLogs copies the metadata logs of all running nodes. restore kills the nodes and puts the copies back.
func (c *TestCluster) BackUpMetadataLogs() (restore func()) {
	const dir = "/data/__cluster_metadata-0"
	time.Sleep(2 * time.Second)
	backups := map[int]*vfs.Mem{}
	for _, id := range c.IDs() {
		backups[id] = c.Node(id).Disk.CrashClone(nil)
	}
	return func() {
		time.Sleep(time.Second)
		c.Kill(c.IDs()...)
		for id, backup := range backups {
			disk := c.Node(id).Disk
			c.Must(vfs.RemoveAll(disk, dir))
			c.Must(vfs.MkdirAll(disk, dir, 0o755))
			files, err := backup.ReadDir(dir)
			c.Must(err)
			for _, f := range files {
				data, err := vfs.ReadFile(backup, dir+"/"+f.Name(), 1<<24)
				c.Must(err)
				c.Must(vfs.WriteFileAtomic(disk, dir+"/"+f.Name(), data))
			}
		}
	}
}

func (c *TestCluster) RecoverAndSettle() {
	c.WantRecovery(1, recoveryplan.Request{Execute: true}, "")
	time.Sleep(90 * time.Second)
}

func (c *TestCluster) WantLogStarts(want int64, nodes ...int32) {
	c.Helper()
	for _, node := range nodes {
		got := c.LogStart("t", node)
		if got != want {
			c.Errorf("the log of broker %d starts at %d, want %d", node, got, want)
		}
	}
}
