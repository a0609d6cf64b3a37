package disks

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/windisk"
	"github.com/gregor-kafka/gregor/vfs"
)

// A windowsCluster has three nodes whose disks have the rules of Windows.
type windowsCluster struct {
	*harness.TestCluster
	disks sync.Map // *vfs.Mem to *windisk.Disk
}

func startOnWindowsDisks(t *testing.T, settings string) *windowsCluster {
	c := &windowsCluster{TestCluster: new(harness.TestCluster)}
	c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		disk := windisk.On(env.FS.(*vfs.Mem))
		c.disks.Store(disk.Mem, disk)
		return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: disk.Process(), Network: env.Network, Logger: env.Logger})
	})
	c.StartWith(harness.TwoDirs+" log.segment.delete.delay.ms=1000 "+settings, 1, 2, 3)
	return c
}

func (c *windowsCluster) disk(node int) *windisk.Disk {
	disk, _ := c.disks.Load(c.Node(node).Disk)
	return disk.(*windisk.Disk)
}

// stopClean stops the nodes, and checks that none has left a file open or a deleted file behind.
func (c *windowsCluster) stopClean() {
	c.Helper()
	time.Sleep(10 * time.Second)
	c.Stop(1, 2, 3)
	for node := 1; node <= 3; node++ {
		c.Want("open files", c.disk(node).OpenFiles(), 0)
		for _, dir := range []string{"/a", "/b"} {
			entries, err := c.disk(node).ReadDir(dir)
			c.Must(err)
			c.Want("deleted files in "+fmt.Sprint(entries), strings.Contains(fmt.Sprint(entries), "delete"), false)
		}
		c.Want("a directory went offline", strings.Contains(c.Node(node).Logged(), "directory is offline"), false)
	}
}

func TestWindowsDeletesAndMovesOpenLogs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startOnWindowsDisks(t, "")
		c.CreateFilled(1, 2, 3)
		c.WantCode("a name that differs in case", c.CreateSpread("T", 1, 1), kerr.InvalidTopicException)

		// Another program has a segment open, which delays the end of a move. The fault skips the retries of package
		// winfs, because virtual time stands still while a goroutine waits for the mutex of the log that retries.
		from, to := dirsOf(c.TestCluster, 2)
		c.Node(2).FailDisk(syscall.EAGAIN, func(op vfs.Op) bool { return op.Kind == vfs.OpRename && op.Name == from+"/t-0" })
		moved := harness.Request[*kmsg.AlterReplicaLogDirsResponse](c.TestCluster, 2, 9092, 2, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
			Dir: to, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}},
		}}})
		c.WantCode("the move", moved.Topics[0].Partitions[0].ErrorCode, nil)
		time.Sleep(5 * time.Second)
		c.WantCode("acks=all during the delay", c.ProduceBatch(1, 0), nil)
		c.Node(2).RepairDisk()
		c.Await(time.Minute, func() error {
			if _, err := c.disk(2).Stat(from + "/t-0"); err == nil {
				return fmt.Errorf("the replica is still in %s", from)
			}
			return nil
		})
		c.WantCode("acks=all", c.ProduceBatch(1, 0), nil)
		time.Sleep(5 * time.Second)
		c.Want("the follower has every batch", reflect.DeepEqual(c.Batches(2, harness.T0), c.Batches(1, harness.T0)), true)

		_, err := kadm.NewClient(c.FastClient()).DeleteTopic(t.Context(), "t")
		c.Must(err)
		c.CreateTopic("T", 1, 2, 3)
		c.Produce("T", "new")
		c.WantValues("T", "new")
		c.stopClean()
	})
}

func TestWindowsTruncatesAndCompactsOpenLogs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startOnWindowsDisks(t, "log.cleanup.policy=compact log.roll.ms=500 log.cleaner.min.cleanable.ratio=0.001 log.cleaner.backoff.ms=500")
		c.CreateTopic("t", 1, 2, 3)
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		put := func(value string) {
			c.Must(client.ProduceSync(t.Context(), kgo.KeyStringRecord("k", value)).FirstErr())
			time.Sleep(600 * time.Millisecond)
		}
		put("first")

		// The leader writes two segments that no follower gets, and truncates them when it returns as a follower.
		for _, other := range []int{2, 3} {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		put("lost")
		put("lost")
		c.AwaitLeader(2, "t", 2, time.Minute)
		c.Network.Heal()
		c.AwaitISR(2, "t", 3, time.Minute)
		c.Want("log end after the truncation", c.LogEnd("t", 1), 1)

		for i := range 5 {
			put(fmt.Sprint(i))
		}
		time.Sleep(5 * time.Second)
		c.WantValues("t", "3", "4") // the last record of the compacted segments, and the active segment
		c.stopClean()
	})
}
