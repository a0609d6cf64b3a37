package clustertest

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

// A repairCluster has self-repair turned on, with an absence time of 10 s. Its topic t has 10 batches of 1,070 bytes in each
// partition, and a fetch copies one batch.
type repairCluster struct {
	*testCluster
	admin *admin.Client
	used  [10]atomic.Int64 // by node: the bytes on its disk that are not records
	seen  int              // a node that stays up
	mu    sync.Mutex
	lost  []string // the reassignments that have removed a replica from an ISR that was too small
}

const (
	diskSize = 1 << 20
	// slowRepair makes one move take about ten seconds, and stuckRepair for ever.
	slowRepair  = " gregor.self.repair.bytes.per.second=1000"
	stuckRepair = " gregor.self.repair.bytes.per.second=1"
)

// A sizedDisk has diskSize bytes. Its records and a number that the test sets count as used.
type sizedDisk struct {
	vfs.FS
	other *atomic.Int64
}

func (d sizedDisk) Space(dir string) (total, free int64, _ error) {
	free = diskSize - d.other.Load()
	entries, err := d.ReadDir(dir)
	for _, e := range entries {
		files, _ := d.ReadDir(dir + "/" + e.Name())
		for _, f := range files {
			if info, err := f.Info(); err == nil && strings.HasPrefix(e.Name(), "t-") && strings.HasSuffix(f.Name(), ".log") {
				free -= info.Size()
			}
		}
	}
	return diskSize, max(free, 0), err
}

// withRepair runs a test on the nodes 1 to n, of which the first are voters. If settings has
// controllerOnly, the voters are dedicated controllers, and only they have the settings.
func withRepair(t *testing.T, voters, n int, settings string, test func(*repairCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &repairCluster{testCluster: new(testCluster), seen: 1}
		c.Cluster = cluster.New(t, c.launch)
		common := bothRoles + " controller.quorum.voters=1@n1:9093 replica.fetch.max.bytes=1100 gregor.disk.reserve.bytes=0 " + withHTTP
		if voters == 3 {
			common += " " + threeVoters
		}
		all := common + " gregor.self.repair.enable=true gregor.self.repair.absence.ms=10000 " + settings
		c.brokers = strings.Fields(all + brokerOnly)
		if strings.Contains(settings, controllerOnly) {
			c.brokers, c.seen = strings.Fields(common+brokerOnly), voters+1
		}
		for id := 1; id <= n; id++ {
			c.Configure(c.brokers, id)
			if id <= voters {
				c.Configure(strings.Fields(all), id)
			}
		}
		c.Start(c.IDs()...)
		c.connect(c.seen)
		time.Sleep(3 * time.Second)
		test(c)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.want("in-sync replicas that a reassignment removed", c.lost, []string{})
	})
}

func (c *repairCluster) launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	settings, _, err := config.Parse(nil, "", env.Settings)
	if err != nil {
		return nil, err
	}
	b, err := broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: sizedDisk{env.FS, &c.used[env.ID]}, Network: env.Network}})
	if err != nil {
		return nil, err
	}
	b.Quorum().Subscribe(c.checkCopies)
	return b, nil
}

// checkCopies records the changes that drop a healthy in-sync replica although the partition then has too few.
func (c *repairCluster) checkCopies(img *metadata.Image, d *metadata.Delta) {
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

// connect makes the test look at the cluster through a node.
func (c *repairCluster) connect(node int) {
	client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial})
	c.Must(err)
	c.Cleanup(client.Close)
	c.seen, c.admin = node, client
}

// fill creates topic t with the given replicas for each partition, and writes to it.
func (c *repairCluster) fill(replicas ...[]int32) {
	c.Helper()
	t := assigned("t")
	t.ReplicaAssignment = nil
	for n, ids := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: ids})
	}
	c.wantCode("CreateTopics", request[*kmsg.CreateTopicsResponse](c.testCluster, c.seen, 9092, 7, createRequest(t)).Topics[0].ErrorCode, nil)
	time.Sleep(time.Second)
	for n, ids := range replicas {
		for range 10 {
			c.wantCode("Produce", c.produceBatch(int(ids[0]), int32(n)), nil)
		}
	}
	time.Sleep(selfrepair.ReportInterval)
}

func (c *repairCluster) image() *metadata.Image {
	return c.Node(c.seen).Broker().(*broker.Broker).Quorum().Image()
}

// replicas returns the replicas of each partition of t.
func (c *repairCluster) replicas() (all [][]int32) {
	for _, p := range c.image().Topic("t").Partitions {
		all = append(all, p.Replicas)
	}
	return all
}

// count returns how many replicas of t a broker has.
func (c *repairCluster) count(id int32) int {
	return len(slices.DeleteFunc(c.replicas(), func(ids []int32) bool { return !slices.Contains(ids, id) }))
}

// throttles returns all throttle configs of the cluster.
func (c *repairCluster) throttles() []string {
	list := []string{}
	for r, configs := range c.image().ConfigResources() {
		for key, value := range configs {
			if _, kind, ok := strings.Cut(key, ".replication.throttled."); ok {
				list = append(list, r.Name+" "+kind+"="+value)
			}
		}
	}
	slices.Sort(list)
	return list
}

func (c *repairCluster) status() *selfrepair.Status {
	c.Helper()
	s, err := c.admin.RepairStatus(c.Context())
	c.Must(err)
	return s
}

// await waits until the status satisfies done, and returns it.
func (c *repairCluster) await(what string, done func(*selfrepair.Status) bool) (s *selfrepair.Status) {
	c.Helper()
	c.Poll(500*time.Millisecond, 5*time.Minute, func() error {
		if s = c.status(); !done(s) {
			return fmt.Errorf("want %s, got %+v with plan %+v and replicas %v", what, s, s.Plan, c.replicas())
		}
		return nil
	})
	return s
}

func (c *repairCluster) awaitMoves() *selfrepair.Status {
	c.Helper()
	return c.await("running moves", func(s *selfrepair.Status) bool { return len(s.Moves) > 0 })
}

// awaitNote waits until self-repair is waiting or blocked for a reason that contains text.
func (c *repairCluster) awaitNote(text string) {
	c.Helper()
	c.await(text, func(s *selfrepair.Status) bool { return strings.Contains(fmt.Sprint(s.Waiting, s.Blocked), text) })
}

// awaitReplicas waits until no plan runs and t has the given replicas, all in sync.
func (c *repairCluster) awaitReplicas(want string) {
	c.Helper()
	c.awaitIdle(want, func() bool { return fmt.Sprint(c.replicas()) == want })
}

func (c *repairCluster) awaitIdle(what string, done func() bool) {
	c.Helper()
	c.await(what, func(s *selfrepair.Status) bool {
		lagging := slices.ContainsFunc(c.image().Topic("t").Partitions, func(p *metadata.Partition) bool { return len(p.ISR) < len(p.Replicas) })
		return s.Plan == nil && len(s.Moves) == 0 && !lagging && done()
	})
	time.Sleep(time.Second)
}

// stays checks that no partition of t changes its replicas for a while.
func (c *repairCluster) stays(d time.Duration) {
	c.Helper()
	for before, end := c.replicas(), time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		c.want("replicas", c.replicas(), before)
	}
}

func (c *repairCluster) set(key, value string) {
	c.Helper()
	c.wantCode(key, c.alterConfig(c.seen, 9092, kmsg.ConfigResourceTypeBroker, "", selfrepair.KeyPrefix+key, value), nil)
}

func (c *repairCluster) clusterConfigs() map[string]string {
	return c.image().Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})
}
