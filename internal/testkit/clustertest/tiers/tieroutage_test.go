package tiers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/vfs"
)

// crashAll kills all nodes. With powerLoss, their disks keep only what was synced.
func (c *owningCluster) crashAll(powerLoss bool) {
	synced := map[int]*vfs.Mem{}
	if powerLoss {
		for _, id := range c.nodes {
			synced[id] = c.Node(id).Disk.CrashClone(nil)
		}
	}
	c.Kill(c.nodes...)
	for id, disk := range synced {
		c.Node(id).Disk = disk
	}
}

func TestCrashOfAllBrokersDuringStoreOutage(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]storetest.Fault{"down": {Err: storetest.ErrDown}, "hanging": {Hang: true}} {
		for _, size := range []int{1, 3} {
			for _, powerLoss := range []bool{false, true} {
				runOwning(t, size, fmt.Sprint(name, ",powerLoss=", powerLoss), func(c *owningCluster) {
					testsize.SkipInShortUnless(c, size == 1 || powerLoss == fault.Hang)
					c.begin("", "a")
					c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("empty", []int32{1, 2, 3}[:size]...)))
					c.volume.SetFault(fault)
					c.add("b")
					c.crashAll(powerLoss)
					c.boot("")
					c.ProduceWithin("t", "c", 30*time.Second)
					c.ProduceWithin("empty", "a", 20*time.Second)
					c.volume.Heal()
					time.Sleep(time.Minute)
					c.wantSettled("a", "b", "c")
				})
			}
		}
	}
}

func TestLeaderThatLacksUploadWaitsForStore(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a")
		c.Stop(3)
		c.Produce("t", "b")
		c.AwaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(2)
		c.Store.Down()
		c.Start(3)
		time.Sleep(15 * time.Second)
		electUncleanly(c)
		time.Sleep(time.Minute)
		c.WantCode("produce", c.ProduceBatch(3, 0), kerr.NotLeaderForPartition)
		c.Store.Heal()
		c.ProduceWithin("t", "c", time.Minute)
		c.WantValues("t", "a", "b", "c")
	})
}

func TestUncleanLeaderWaitsWithoutStoreAndCatalog(t *testing.T) {
	runOwning(t, 3, "catalog on the lost leader", func(c *owningCluster) {
		c.boot("")
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("t", 2, 3)))
		time.Sleep(5 * time.Second)
		var moves kadm.AlterPartitionAssignmentsReq
		for _, p := range c.Topic(1, topic.RemoteLogMetadata).Partitions {
			moves.Assign(topic.RemoteLogMetadata, p.Partition, []int32{2})
		}
		c.SetConfig(kmsg.ConfigResourceTypeTopic, topic.RemoteLogMetadata, "min.insync.replicas", "1")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
		moved, err := kadm.NewClient(c.ClientOf(1)).AlterPartitionAssignments(c.Context(), moves)
		c.Must(errors.Join(err, moved.Error()))
		c.add("a")
		c.Stop(3)
		c.add("b")
		c.Stop(2)
		c.volume.Down()
		c.Start(3)
		time.Sleep(15 * time.Second)
		s := harness.StoreCluster{TestCluster: c.TestCluster}
		_, err = kadm.NewClient(c.ClientOf(1)).ElectLeaders(c.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.Must(err)
		time.Sleep(time.Minute)
		c.Want("leader", c.FirstPartition(1, "t").Leader, 3)
		c.WantCode("produce", s.ProduceBatch(3, 0), kerr.NotLeaderForPartition)
		c.volume.Heal()
		c.Start(2)
		c.ProduceWithin("t", "c", 2*time.Minute)
		c.WantValues("t", "a", "b", "c")
	})
}

func TestLeaderWaitsAlthoughAllReplicasAreUp(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.Produce("t", "a")
		c.AwaitUploaded(1)
		c.Produce("t", "b")
		c.AwaitUploaded(2)
		c.Stop(1, 2, 3)
		c.Start(1, 2, 3)
		time.Sleep(time.Minute)
		c.KillNow(1, 2, 3)
		c.Kill(1, 2, 3)
		c.Node(2).ReplaceDisk()
		c.CorruptSecondBatch(1, topic.RemoteLogMetadata)
		c.CorruptSecondBatch(3, topic.RemoteLogMetadata)
		c.Store.Down()
		startWithoutCatalogSnapshots(c.TestCluster)
		c.Want("leader", c.FirstPartition(1, "t").Leader, 3)
		c.WantCode("produce", c.ProduceBatch(3, 0), kerr.NotLeaderForPartition)
		c.Store.Heal()
		c.ProduceWithin("t", "c", 2*time.Minute)
	})
}

func TestRetentionAfterRestartDuringStoreOutage(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]func(*owningCluster){
		"down":    func(c *owningCluster) { c.volume.Down(); c.boot("") },
		"hanging": func(c *owningCluster) { c.volume.Hang(); c.boot("") },
		"down soon after a crash": func(c *owningCluster) {
			c.Kill(1)
			c.boot("")
			time.Sleep(5 * time.Second)
			c.volume.Down()
		},
	} {
		runOwning(t, 1, name, func(c *owningCluster) {
			c.begin("", "a")
			restart(c)
			c.add("b")
			c.expireAll()
			time.Sleep(3 * time.Minute)
			c.wantLocalStart(1, 2)
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
			c.volume.Heal()
			time.Sleep(2 * time.Minute)
			c.add("c")
			c.wantSettled("c")
			c.wantRemote(1)
		})
	}
}

func TestKnownRollbackExpiresNothingDuringStoreOutage(t *testing.T) {
	runOwning(t, 1, "restart", func(c *owningCluster) {
		c.begin("log.flush.interval.messages=1", "a")
		rollBack := c.BackUp(1)
		c.add("discarded")
		c.Stop(1)
		rollBack()
		c.boot("")
		c.add("b")
		c.volume.Down()
		c.boot("")
		c.expireAll()
		time.Sleep(3 * time.Minute)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		c.volume.Heal()
		time.Sleep(time.Minute)
		c.claim()
		c.wantSettled("a", "b")
	})
}

func TestArchivedSegmentsDoNotFreezeTier(t *testing.T) {
	t.Parallel()
	for _, values := range [][]string{{"a"}, {"a", "b"}} {
		for _, adopted := range []bool{false, true} {
			runOwning(t, 1, fmt.Sprint("segments=", len(values), ",adopted=", adopted), func(c *owningCluster) {
				c.begin("", values...)
				c.Stop(1)
				if adopted {
					c.removeObjects(owner.Directory)
				}
				c.volume.SetHook(func(r storetest.Request) (f storetest.Fault) {
					if r.Op == storetest.Get && strings.HasPrefix(r.Key, "t-") && strings.Contains(r.Key, "/00000000000000000000-") {
						f.Err = errors.New("InvalidObjectState")
					}
					return f
				})
				c.boot("")
				c.add("c")
				time.Sleep(time.Minute)
				c.wantRemote(len(values) + 1)
				c.wantLocalStart(1, int64(len(values)+1))
			})
		}
	}
}

// The unreadable objects are the backup of a predecessor, and all records of ownership.
func TestArchivedStateDoesNotFreezeTier(t *testing.T) {
	runOwning(t, 1, "restart", func(c *owningCluster) {
		c.begin("", "a")
		c.Stop(1)
		archived := c.volume.Keys("gregor-state/")
		c = c.takeOver(time.Time{})
		c.wantSettled("a")
		c.Stop(1)
		archived = append(archived, c.volume.Keys(owner.Directory)...)
		var rewritten sync.Map
		c.volume.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Op == storetest.Put {
				rewritten.Store(r.Key, true)
			}
			_, fresh := rewritten.Load(r.Key)
			if r.Op == storetest.Get && !fresh && slices.Contains(archived, r.Key) {
				f.Err = errors.New("InvalidObjectState")
			}
			return f
		})
		c.boot("")
		c.add("b")
		c.wantRemote(1)
		time.Sleep(4 * time.Minute)
		c.wantSettled("a", "b")
	})
}
