package disks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestFullDiskGivesUpLeadership(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, "min.insync.replicas=2", "offsets.topic.num.partitions=3")
		c.CreateTopic("led", 3, 1, 2)
		c.CreateTopic("followed", 1, 2, 3)
		c.CreateTopic("lone", 3)
		for _, topic := range []string{"led", "followed", "lone"} {
			c.Produce(topic, "before")
		}
		adm := kadm.NewClient(c.FastClient())
		commit := func() {
			t.Helper()
			var offsets kadm.Offsets
			offsets.AddOffset("led", 0, 1, -1)
			for _, group := range []string{"a", "b", "c"} { // one in each partition of __consumer_offsets
				if err := adm.CommitAllOffsets(t.Context(), group, offsets); err != nil {
					t.Fatalf("after the disk filled, group %s: %v", group, err)
				}
			}
		}
		commit()

		c.Node(3).FillDisk()
		c.ProduceWithin("led", "full", 2*time.Second)
		c.ProduceWithin("followed", "full", time.Second)
		commit()
		c.AwaitHealth(3, "log directory /data is full", 0)
		c.WantHealth(1, false, "broker 3: the disk of log directory /data is full; free space")
		if err := c.ElectPreferred(1, "led"); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
			t.Errorf("preferred election of the full node: %v", err)
		}
		created, err := adm.CreateTopic(t.Context(), 6, 3, nil, "new")
		if err != nil {
			t.Fatal(created, err)
		}
		c.AwaitTopic("new", 1, 2, 3)
		topics, err := adm.ListTopics(t.Context(), "new")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range topics["new"].Partitions {
			if p.Leader == 3 || p.LeaderEpoch != 0 || slices.Contains(p.ISR, 3) {
				t.Errorf("after its creation new-%d has leader %d in epoch %d and ISR %v", p.Partition, p.Leader, p.LeaderEpoch, p.ISR)
			}
		}
		time.Sleep(5 * time.Second)
		c.AwaitISR(1, "led", 2, 0)
		if topics, err = adm.ListTopics(t.Context(), "lone"); err != nil {
			t.Fatal(err)
		}
		if p := topics["lone"].Partitions[0]; p.Leader != 3 || p.LeaderEpoch != 0 {
			t.Errorf("after 5 s lone is led by %d in epoch %d, want no change", p.Leader, p.LeaderEpoch)
		}
		c.WantValues("lone", "before")

		c.Node(3).RepairDisk()
		c.AwaitHealth(3, "", 2*time.Second)
		for _, topic := range []string{"led", "followed", "new"} {
			c.AwaitISR(1, topic, 3, 2*time.Second)
		}
		c.Must(c.ElectPreferred(1, "led"))
		c.AwaitLeader(3, "led", 3, time.Second)
		c.Produce("led", "after")
		c.WantValues("led", "before", "full", "after")
	})
}

// Replicas fill up at the same time, because they hold the same data. min.insync.replicas of them must stay in the ISR,
// even if that needs a withdrawn one. A restart must not leave a replica withdrawn.
// The log is created long after the last change of its partition, and the metadata still names the replaced disk.
func TestReplicaOnAReplacedDiskThatIsFullAtFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		c.Stop(3)
		c.Node(3).ReplaceDisk()
		c.Node(3).FailDisk(syscall.ENOSPC, func(op vfs.Op) bool { return op.Kind == vfs.OpMkdir && op.Name == "/data/t-0" })
		c.Start(3)
		time.Sleep(5 * time.Second)
		c.AwaitISR(1, "t", 2, time.Second)
		c.Node(3).RepairDisk()
		c.AwaitISR(1, "t", 3, 20*time.Second)
	})
}

func TestAllDisksFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "min.insync.replicas=2")
		for id := range int32(3) {
			c.CreateTopic(fmt.Sprint("lone", id+1), id+1)
		}
		c.CreateTopic("t", 1, 2)
		c.CreateTopic("wide", 3, 1, 2)
		c.Produce("t", "kept")
		time.Sleep(time.Second) // the follower learns the high watermark, which cannot move below min.insync.replicas
		for id := 1; id <= 3; id++ {
			c.Node(id).FillDisk()
			c.FastClient(kgo.DefaultProduceTopic(fmt.Sprint("lone", id))).Produce(t.Context(), kgo.StringRecord("x"), nil)
		}
		time.Sleep(3 * time.Second)
		c.AwaitISR(3, "t", 2, 0)
		c.AwaitISR(3, "wide", 2, 0)
		c.WantValues("t", "kept")

		leader := c.FirstPartition(3, "t").Leader
		c.Node(int(leader)).Stop()
		c.AwaitLeader(3, "t", 3-leader, 2*time.Second)
		c.AwaitISR(3, "wide", 2, 3*time.Second)
		c.WantValues("t", "kept")

		c.Node(int(leader)).RepairDisk()
		c.Node(int(leader)).Start()
		c.AwaitLeader(3, "t", leader, 5*time.Second)
		c.Node(int(3 - leader)).Kill()
		c.Node(int(3 - leader)).Start()
		c.AwaitISR(3, "t", 2, 5*time.Second)
		c.Node(3).RepairDisk()
		c.AwaitISR(3, "wide", 3, 5*time.Second)
	})
}

// A replica whose log cannot be created is withdrawn. The other replicas on its disk are not affected.
func TestOfflineReplicaGivesUpLeadership(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.CreateTopic("other", 3, 1, 2)
		c.Node(3).FailDisk(syscall.EMFILE, func(op vfs.Op) bool { return op.Kind == vfs.OpMkdir && strings.Contains(op.Name, "/t-0") })
		c.CreateTopic("t", 3, 1, 2)
		c.ProduceWithin("t", "x", 2*time.Second)
		c.AwaitHealth(3, "offline replicas: 1, the first is t-0", 0)
		c.AwaitLeader(1, "other", 3, 0)
		c.Node(3).RepairDisk()
		c.AwaitISR(1, "t", 3, 4*time.Second)
		c.AwaitHealth(3, "", 0)
	})
}

func TestStalledDiskGivesUpLeadership(t *testing.T) {
	t.Parallel()
	const timeout = 4 * time.Second
	// start returns a cluster, a faulty node that leads two topics, and a healthy node.
	start := func(t *testing.T, controller bool) (c *harness.TestCluster, faulty, healthy int32) {
		c = harness.Start(t, 3, harness.WithHTTP, "log.flush.interval.messages=1",
			fmt.Sprint("gregor.disk.stall.timeout.ms=", timeout.Milliseconds()))
		faulty = c.ActiveController(1)
		if !controller {
			faulty = faulty%3 + 1
		}
		healthy = faulty%3 + 1
		c.CreateTopic("t", faulty, healthy, healthy%3+1)
		c.CreateTopic("lone", faulty)
		c.Produce("t", "before")
		c.Produce("lone", "before")
		return c, faulty, healthy
	}
	// create does not wait for the faulty node to know the topic.
	create := func(t *testing.T, c *harness.TestCluster, node int32, topic string, replicas ...int32) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
		defer cancel()
		if err := harness.TryCreate(ctx, c.ClientOf(node).Broker(int(node)), harness.Assigned(topic, replicas...)); err != nil {
			t.Fatalf("after the disk stalled, creating %s: %v", topic, err)
		}
		c.AwaitTopic(topic, int(node))
	}
	finish := func(t *testing.T, c *harness.TestCluster, faulty, healthy int32, release func()) {
		t.Helper()
		c.AwaitHealth(int(faulty), "log directory /data has stalled", 0)
		if _, metrics := c.Get(int(faulty), "/metrics"); !strings.Contains(metrics, "gregor_ready 0") ||
			!strings.Contains(metrics, `gregor_log_directory_stalled{logdirectory="/data"} 1`) {
			t.Error("the metrics do not show the stall")
		}
		c.AwaitLeader(int(healthy), "lone", faulty, 0)
		if got := c.Values(c.ClientOf(healthy), "lone"); !slices.Equal(got, []string{"before"}) {
			t.Errorf("the only replica of lone serves %q", got)
		}
		release()
		c.AwaitHealth(int(faulty), "", 3*time.Second)
		c.AwaitISR(int(healthy), "t", 3, 3*time.Second)
		c.WantValues("t", "before", "stalled")
	}

	t.Run("sync of records", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c, faulty, healthy := start(t, false)
			release := c.Node(int(faulty)).HangDisk(func(op vfs.Op) bool { return op.Kind == vfs.OpSync && cluster.IsLogData(op.Name) })
			c.ProduceWithin("t", "stalled", timeout+3*time.Second)
			finish(t, c, faulty, healthy, release)
		})
	})
	// The active controller must not wait for its own broker.
	t.Run("creation of a log on the controller's node", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c, faulty, healthy := start(t, true)
			release := c.Node(int(faulty)).HangDisk(func(op vfs.Op) bool { return op.Kind == vfs.OpMkdir })
			create(t, c, healthy, "first", faulty, healthy)
			create(t, c, healthy, "second", faulty, healthy)
			for _, topic := range []string{"t", "first", "second"} {
				c.AwaitLeader(int(faulty), topic, healthy, time.Second)
			}
			c.ProduceWithin("t", "stalled", time.Second)
			finish(t, c, faulty, healthy, release)
			c.AwaitISR(int(healthy), "second", 2, time.Second)
		})
	})
	// The node learns nothing new, not even that it has been replaced as the leader.
	t.Run("metadata log too", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c, faulty, healthy := start(t, false)
			release := c.Node(int(faulty)).HangDisk(func(op vfs.Op) bool { return isRecordSync(op) || cluster.SyncOf(".log")(op) })
			create(t, c, healthy, "unknown", faulty, healthy)
			c.AwaitLeader(int(healthy), "unknown", healthy, timeout+time.Second)
			c.AwaitLeader(int(healthy), "t", healthy, 0)
			c.ProduceWithin("t", "stalled", 2*time.Second)
			if _, err := kadm.NewClient(c.ClientOf(faulty)).ListTopics(t.Context(), "t"); err == nil {
				t.Error("after its withdrawal the node still names itself as the leader")
			}
			finish(t, c, faulty, healthy, release)
		})
	})
}
