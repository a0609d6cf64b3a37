package disks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const slowMetric = `gregor_log_directory_slow{logdirectory="/data"}`

// A pacedCluster has three nodes whose syncs take a time that the test can change, and a topic t on all of them.
type pacedCluster struct {
	*harness.TestCluster
	producer *kgo.Client
	delays   [4]atomic.Pointer[func() time.Duration] // by node
	written  []string
}

func withPacedCluster(t *testing.T, settings string, test func(*pacedCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &pacedCluster{TestCluster: harness.Start(t, 3, harness.WithHTTP, "min.insync.replicas=2", settings)}
		c.CreateTopic("t", 1, 2, 3)
		c.producer = c.FastClient(kgo.DefaultProduceTopic("t"))
		c.write()
		c.setDelay(0, 1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Node(id).Disk.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpSync && cluster.IsLogData(op.Name) {
					time.Sleep((*c.delays[id].Load())())
				}
				return nil
			})
		}
		test(c)
		c.setDelay(0, 1, 2, 3)
		time.Sleep(15 * time.Second) // the running syncs end
		c.WantValues("t", c.written...)
	})
}

func (c *pacedCluster) setDelay(d time.Duration, nodes ...int) {
	for _, id := range nodes {
		c.delays[id].Store(new(func() time.Duration { return d }))
	}
}

// write returns how long a write with acks=all takes.
func (c *pacedCluster) write() time.Duration {
	c.Helper()
	began, value := time.Now(), fmt.Sprint(len(c.written))
	c.Must(c.producer.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr())
	c.written = append(c.written, value)
	return time.Since(began)
}

// isr returns the sorted ISR of t.
func (c *pacedCluster) isr() string {
	return fmt.Sprint(slices.Sorted(slices.Values(c.FirstPartition(2, "t").ISR)))
}

// load writes a few times a second for a while, and returns the ISRs that t goes through.
func (c *pacedCluster) load(d time.Duration) string {
	c.Helper()
	seen := []string{c.isr()}
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(400 * time.Millisecond) {
		c.write()
		seen = slices.Compact(append(seen, c.isr()))
	}
	return strings.Join(seen, " ")
}

func (c *pacedCluster) wantSlow(want ...int) {
	c.Helper()
	var got []int
	for id := 1; id <= 3; id++ {
		if c.Metric(id, slowMetric) == 1 {
			got = append(got, id)
		}
	}
	c.Want("the nodes with a slow disk", fmt.Sprint(got), fmt.Sprint(want))
}

func TestSlowDiskHandsOverUntilItIsFast(t *testing.T) {
	f := func(name string, slow int, delay time.Duration, others string) {
		t.Run(name, func(t *testing.T) {
			withPacedCluster(t, flushEach, func(c *pacedCluster) {
				c.setDelay(delay, slow)
				c.Want("the ISRs at first", c.load(10*time.Second), "[1 2 3]")
				c.Want("the ISRs of a slow disk", c.load(80*time.Second), "[1 2 3] "+others)
				if took := c.write(); took > 50*time.Millisecond {
					c.Errorf("a write takes %v after the handover", took)
				}
				c.wantSlow(slow)
				c.WantHealth(2, false, fmt.Sprintf("broker %d: the disk of log directory /data is slow: a sync takes about %v", slow, delay))
				end := `kafka_log_log_logendoffset{topic="t",partition="0"}`
				if lag := c.Metric(2, end) - c.Metric(slow, end); lag > 20 {
					c.Errorf("the withdrawn replica lags by %v records, so it does not fetch", lag)
				}

				c.setDelay(0, slow)
				c.Want("the ISRs of a fast disk", c.load(45*time.Second), others+" [1 2 3]")
				c.wantSlow()
				c.WantHealth(2, true, "")
			})
		})
	}
	f("follower", 3, 3*time.Second, "[1 2]")
	f("leader", 1, 3*time.Second, "[2 3]")
	f("slightly slow follower", 3, 200*time.Millisecond, "[1 2]")
}

func TestSlowDisksThatAreOnlyNamed(t *testing.T) {
	f := func(name, settings string, delays ...time.Duration) {
		t.Run(name, func(t *testing.T) {
			withPacedCluster(t, flushEach+" "+settings, func(c *pacedCluster) {
				var slow []int
				for i, d := range delays {
					c.setDelay(d, i+1)
					if d > 0 {
						slow = append(slow, i+1)
					}
				}
				c.Want("the ISRs", c.load(time.Minute), "[1 2 3]")
				c.Want("the leader epoch", c.FirstPartition(2, "t").LeaderEpoch, int32(0))
				c.wantSlow(slow...)
				for _, id := range slow {
					c.WantHealth(2, true, fmt.Sprintf("broker %d: the disk of log directory /data is slow", id))
				}
			})
		})
	}
	f("all equal", "", 3*time.Second, 3*time.Second, 3*time.Second)
	f("all slow", "min.insync.replicas=1", 3*time.Second, 500*time.Millisecond, time.Second)
	f("one fast replica", "", time.Second, 0, time.Second)
	f("all replicas required", "min.insync.replicas=3", time.Second, 0, 0)
	f("handovers are off", "gregor.disk.stall.timeout.ms=0", 0, 0, time.Second)
}

// The other disks have had only fast syncs, because clients stopped using them before all became slow.
func TestIdleDisksDoNotCountAsFast(t *testing.T) {
	withPacedCluster(t, flushEach, func(c *pacedCluster) {
		c.CreateTopic("lone", 3)
		c.load(6 * time.Second)
		c.setDelay(time.Second, 1, 2, 3)
		c.Produce("lone", slices.Repeat([]string{"x"}, 40)...)
		c.Want("the ISR", c.isr(), "[1 2 3]")
		c.setDelay(0, 1, 2)
		c.Produce("lone", slices.Repeat([]string{"x"}, 20)...)
		c.Want("the ISR once the idle disks are fast", c.isr(), "[1 2]")
	})
}

func TestSlowReplicaReturnsWhenItIsNeeded(t *testing.T) {
	withPacedCluster(t, flushEach, func(c *pacedCluster) {
		c.setDelay(time.Second, 3)
		c.Want("the ISRs", c.load(30*time.Second), "[1 2 3] [1 2]")
		c.Stop(1)
		c.ProduceWithin("t", "without node 1", 5*time.Second)
		c.written = append(c.written, "without node 1")
		c.Want("the ISRs without node 1", c.load(40*time.Second), "[2 3]")
		c.Start(1)
		c.load(20 * time.Second)
		c.Want("the ISR with node 1", c.isr(), "[1 2]")
	})
}

func TestNoiseIsNoSlowDisk(t *testing.T) {
	withPacedCluster(t, flushEach, func(c *pacedCluster) {
		c.setDelay(12*time.Second, 3)
		time.AfterFunc(time.Second, func() { c.setDelay(0, 3) })
		c.Want("the ISRs after one long sync", c.load(20*time.Second), "[1 2 3]")

		var mu sync.Mutex
		rng := rand.New(rand.NewPCG(1, 2))
		c.delays[3].Store(new(func() time.Duration {
			mu.Lock()
			defer mu.Unlock()
			if rng.IntN(5) == 0 {
				return time.Duration(rng.IntN(1000)) * time.Millisecond
			}
			return time.Duration(rng.IntN(60)) * time.Millisecond
		}))
		c.Want("the ISRs with uneven syncs", c.load(90*time.Second), "[1 2 3]")
		c.Want("warnings", len(c.Logged(0, "syncs are")), 0)
	})
}

// The disk is slow only while its replica is in the ISR, so each return is a relapse.
func TestRelapsesBecomeRare(t *testing.T) {
	withPacedCluster(t, flushEach, func(c *pacedCluster) {
		var absences []time.Duration
		for range 3 {
			c.setDelay(time.Second, 3)
			for c.isr() != "[1 2]" {
				c.write()
			}
			c.setDelay(0, 3)
			left := time.Now()
			c.Poll(time.Second, 5*time.Minute, func() error {
				if c.isr() != "[1 2 3]" {
					return fmt.Errorf("the ISR is %s", c.isr())
				}
				return nil
			})
			absences = append(absences, time.Since(left).Truncate(30*time.Second))
		}
		c.Want("the times outside the ISR", fmt.Sprint(absences), "[30s 1m0s 2m0s]")
	})
}

// Writes to a topic that does not sync do not wait for the disk, so its replica keeps its roles.
func TestSlowDiskKeepsReplicasThatDoNotSync(t *testing.T) {
	withPacedCluster(t, "log.flush.interval.ms=1000", func(c *pacedCluster) {
		c.CreateFlushed("synced", 3)
		c.setDelay(time.Second, 3)
		c.Produce("synced", slices.Repeat([]string{"x"}, 20)...)
		c.Want("the ISRs", c.load(20*time.Second), "[1 2 3]")
		c.wantSlow(3)
	})
}

// One write is enough, because probes continue the measurement.
func TestSlowDiskOfSingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, harness.WithHTTP, flushEach)
		c.CreateFlushed("t", 1)
		c.Produce("t", "first")
		c.Node(1).Disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && cluster.IsLogData(op.Name) {
				time.Sleep(time.Second)
			}
			return nil
		})
		c.Produce("t", "slow")
		time.Sleep(25 * time.Second)
		c.WantHealth(1, true, "broker 1: the disk of log directory /data is slow: a sync takes about 1s")
		c.Node(1).RepairDisk()
		time.Sleep(12 * time.Second)
		c.Want("the metric of a fast disk", c.Metric(1, slowMetric), 0.0)
	})
}
