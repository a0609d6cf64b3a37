package disks

import (
	"fmt"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// dirsOf returns the log directory of a node that holds topic t, and the node's other log directory.
func dirsOf(c *harness.TestCluster, node int) (has, other string) {
	if _, err := c.Node(node).Disk.Stat("/a/t-0"); err == nil {
		return "/a", "/b"
	}
	return "/b", "/a"
}

func TestFollowerMovesBetweenDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs+" min.insync.replicas=3", 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		for range 3 {
			_, to := dirsOf(c, 2)
			moved := harness.Request[*kmsg.AlterReplicaLogDirsResponse](c, 2, 9092, 2, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Dir: to, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}},
			}}})
			c.WantCode("the move", moved.Topics[0].Partitions[0].ErrorCode, nil)
			c.Poll(50*time.Millisecond, time.Minute, func() error {
				c.WantCode("acks=all", c.ProduceBatch(1, 0), nil)
				if has, _ := dirsOf(c, 2); has != to {
					return fmt.Errorf("the replica is still in %s", has)
				}
				return nil
			})
		}
		c.WantCode("acks=all", c.ProduceBatch(1, 0), nil)
		time.Sleep(5 * time.Second)
		c.Want("the follower has every batch", reflect.DeepEqual(c.Batches(2, harness.T0), c.Batches(1, harness.T0)), true)

		// The controller has learned the replica's new directory.
		has, _ := dirsOf(c, 2)
		failDir(c, 2, has)
		c.Want("offline replicas after that directory has failed", c.FirstPartition(1, "t").OfflineReplicas, "[2]")
	})
}

// failDir makes every operation of a node in a directory fail with EIO, and gives the node time to notice.
func failDir(c *harness.TestCluster, node int, dir string) {
	c.Node(node).FailDisk(syscall.EIO, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, dir) })
	c.ProduceBatch(1, 0)
	time.Sleep(2 * time.Minute)
}

func TestLeaderLosesADirectory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		has, _ := dirsOf(c, 1)
		failDir(c, 1, has)
		p := c.FirstPartition(3, "t")
		c.Want("leader, in sync, offline", fmt.Sprint(p.Leader, p.ISR, p.OfflineReplicas), "2 [2 3] [1]")
		c.WantCode("acks=all", c.ProduceBatch(2, 0), nil)
		c.Want("live brokers", c.LiveBrokers(1), 3)
	})
}

func TestCordonedDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs, 1, 2, 3)
		cordon := func(node int, dirs string) {
			c.WantCode("cordoned.log.dirs", c.AlterConfig(node, 9092, kmsg.ConfigResourceTypeBroker, fmt.Sprint(node), "cordoned.log.dirs", dirs), nil)
			time.Sleep(5 * time.Second)
		}
		replicasIn := func(node int, dir string) (n int) {
			for p := range 6 {
				if _, err := c.Node(node).Disk.Stat(fmt.Sprintf("%s/t-%d", dir, p)); err == nil {
					n++
				}
			}
			return n
		}
		cordon(2, "/a")
		cordon(3, "*")
		c.WantCode("creation", c.CreateSpread("t", 6, 2), nil)
		c.Want("replicas of node 2", fmt.Sprint(replicasIn(2, "/a"), replicasIn(2, "/b")), "0 6")
		c.Want("replicas of node 3", replicasIn(3, "/a")+replicasIn(3, "/b"), 0)
		cordon(3, "")
		c.WantCode("three replicas", c.CreateSpread("u", 1, 3), nil)
	})
}
