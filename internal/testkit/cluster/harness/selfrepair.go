package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/vfs"
)

// A RepairCluster has self-repair turned on, with an absence time of 10 s. Its topic t has 10 batches of 1,070 bytes in each
// partition, and a fetch copies one batch.
type RepairCluster struct {
	*TestCluster
	Admin *admin.Client
	Used  [10]atomic.Int64 // by node: the bytes on its disk that are not records
	seen  int              // a node that stays up
	mu    sync.Mutex
	lost  []string // the reassignments that have removed a replica from an ISR that was too small
}

const (
	DiskSize = 1 << 20
	// SlowRepair makes one move take about ten seconds, and StuckRepair for ever.
	SlowRepair  = " gregor.self.repair.bytes.per.second=1000"
	StuckRepair = " gregor.self.repair.bytes.per.second=1"
)

// A SizedDisk has DiskSize bytes. Its records and a number that the test sets count as used.
type SizedDisk struct {
	vfs.FS
	other *atomic.Int64
}

func (d SizedDisk) Space(dir string) (total, free int64, _ error) {
	free = DiskSize - d.other.Load()
	entries, err := d.ReadDir(dir)
	for _, e := range entries {
		files, _ := d.ReadDir(dir + "/" + e.Name())
		for _, f := range files {
			if info, err := f.Info(); err == nil && strings.HasPrefix(e.Name(), "t-") && strings.HasSuffix(f.Name(), ".log") {
				free -= info.Size()
			}
		}
	}
	return DiskSize, max(free, 0), err
}

// WithRepair runs a test on the nodes 1 to n, of which the first are voters. If settings has
// ControllerOnly, the voters are dedicated controllers, and only they have the settings.
func WithRepair(t *testing.T, voters, n int, settings string, test func(*RepairCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &RepairCluster{TestCluster: new(TestCluster), seen: 1}
		c.Cluster = cluster.New(t, c.launch)
		common := BothRoles + " controller.quorum.voters=1@n1:9093 replica.fetch.max.bytes=1100 gregor.disk.reserve.bytes=0 " + WithHTTP
		if voters == 3 {
			common += " " + ThreeVoters
		}
		all := common + " gregor.self.repair.enable=true gregor.self.repair.absence.ms=10000 " + settings
		c.Brokers = strings.Fields(all + BrokerOnly)
		if strings.Contains(settings, ControllerOnly) {
			c.Brokers, c.seen = strings.Fields(common+BrokerOnly), voters+1
		}
		for id := 1; id <= n; id++ {
			c.Configure(c.Brokers, id)
			if id <= voters {
				c.Configure(strings.Fields(all), id)
			}
		}
		c.Start(c.IDs()...)
		c.Use(c.seen)
		time.Sleep(3 * time.Second)
		test(c)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.Want("in-sync replicas that a reassignment removed", c.lost, []string{})
	})
}

func (c *RepairCluster) launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	settings, _, err := config.Parse(nil, "", env.Settings)
	if err != nil {
		return nil, err
	}
	b, err := broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: SizedDisk{env.FS, &c.Used[env.ID]}, Network: env.Network}})
	if err != nil {
		return nil, err
	}
	b.Quorum().Subscribe(c.checkCopies)
	return b, nil
}

// checkCopies records the changes that drop a healthy in-sync replica although the partition then has too few.
func (c *RepairCluster) checkCopies(img *metadata.Image, d *metadata.Delta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range d.ChangedTopics {
		for n, p := range t.Partitions() {
			dropped := func(id int32) bool { return img.Broker(id).Active() && !slices.Contains(p.New.Replicas, id) }
			if p.Old != nil && p.New.PartitionEpoch == p.Old.PartitionEpoch+1 && slices.ContainsFunc(p.Old.ISR, dropped) && len(p.New.ISR) < len(p.New.Replicas) {
				c.lost = append(c.lost, fmt.Sprintf("%s-%d: %+v to %+v", t.New.Name, n, p.Old, p.New))
			}
		}
	}
}

// Use makes the test look at the cluster through a node.
func (c *RepairCluster) Use(node int) {
	client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial})
	c.Must(err)
	c.Cleanup(client.Close)
	c.seen, c.Admin = node, client
}

// Fill creates topic t with the given replicas for each partition, and writes to it.
func (c *RepairCluster) Fill(replicas ...[]int32) {
	c.Helper()
	t := Assigned("t")
	t.ReplicaAssignment = nil
	for n, ids := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: ids})
	}
	c.WantCode("CreateTopics", Request[*kmsg.CreateTopicsResponse](c.TestCluster, c.seen, 9092, 7, CreateRequest(t)).Topics[0].ErrorCode, nil)
	time.Sleep(time.Second)
	for n, ids := range replicas {
		for range 10 {
			c.WantCode("Produce", c.ProduceBatch(int(ids[0]), int32(n)), nil)
		}
	}
	time.Sleep(selfrepair.ReportInterval)
}

func (c *RepairCluster) Image() *metadata.Image {
	return c.Node(c.seen).Broker().(*broker.Broker).Quorum().Image()
}

// Replicas returns the replicas of each partition of t.
func (c *RepairCluster) Replicas() (all [][]int32) {
	for _, p := range c.Image().Topic("t").Partitions {
		all = append(all, p.Replicas)
	}
	return all
}

// Throttles returns all throttle configs of the cluster.
func (c *RepairCluster) Throttles() []string {
	list := []string{}
	for r, configs := range c.Image().ConfigResources() {
		for key, value := range configs {
			if _, kind, ok := strings.Cut(key, ".replication.throttled."); ok {
				list = append(list, r.Name+" "+kind+"="+value)
			}
		}
	}
	slices.Sort(list)
	return list
}

func (c *RepairCluster) Status() *selfrepair.Status {
	c.Helper()
	s, err := c.Admin.RepairStatus(c.Context())
	c.Must(err)
	return s
}

// AwaitStatus waits until the status satisfies done, and returns it.
func (c *RepairCluster) AwaitStatus(what string, done func(*selfrepair.Status) bool) (s *selfrepair.Status) {
	c.Helper()
	c.Poll(500*time.Millisecond, 5*time.Minute, func() error {
		if s = c.Status(); !done(s) {
			return fmt.Errorf("want %s, got %+v with plan %+v and replicas %v", what, s, s.Plan, c.Replicas())
		}
		return nil
	})
	return s
}

func (c *RepairCluster) AwaitMoves() *selfrepair.Status {
	c.Helper()
	return c.AwaitStatus("running moves", func(s *selfrepair.Status) bool { return len(s.Moves) > 0 })
}

// AwaitReplicas waits until no plan runs and t has the given replicas, all in sync.
func (c *RepairCluster) AwaitReplicas(want string) {
	c.Helper()
	c.AwaitIdle(want, func() bool { return fmt.Sprint(c.Replicas()) == want })
}

func (c *RepairCluster) AwaitIdle(what string, done func() bool) {
	c.Helper()
	c.AwaitStatus(what, func(s *selfrepair.Status) bool {
		lagging := slices.ContainsFunc(c.Image().Topic("t").Partitions, func(p *metadata.Partition) bool { return len(p.ISR) < len(p.Replicas) })
		return s.Plan == nil && len(s.Moves) == 0 && !lagging && done()
	})
	time.Sleep(time.Second)
}

func (c *RepairCluster) Set(key, value string) {
	c.Helper()
	c.WantCode(key, c.AlterConfig(c.seen, 9092, kmsg.ConfigResourceTypeBroker, "", selfrepair.KeyPrefix+key, value), nil)
}
