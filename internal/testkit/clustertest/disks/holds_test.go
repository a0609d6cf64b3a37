package disks

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func corruptEverywhere(c *harness.TestCluster) {
	time.Sleep(time.Second)
	c.Stop(c.IDs()...)
	for _, id := range c.IDs() {
		c.CorruptSecondBatch(id, "t")
	}
	c.Start(c.IDs()...)
	time.Sleep(10 * time.Second)
	c.Values(c.FastClient(), "t")
	time.Sleep(15 * time.Second)
}

func TestAcceptLostRange(t *testing.T) {
	f := func(name, policy string, replicas []int32, values ...string) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, len(replicas))
				c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", replicas...)))
				for _, v := range values {
					c.Produce("t", v)
				}
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.compaction.lag.ms", "3600000")
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", policy)
				corruptEverywhere(c)
				c.Stop(c.IDs()...)
				c.Start(c.IDs()...)
				time.Sleep(25 * time.Second)
				c.WantHealth(1, false, "gregor holds accept")
				c.Must(c.TryAccept("records-corrupt t-0"))
				c.Want("the principal is logged", len(c.Logged(0, "accepted a loss", "User:ANONYMOUS")) > 0, true)
				c.WantHealth(1, true, "")

				c.Stop(c.IDs()...)
				c.Start(c.IDs()...)
				time.Sleep(15 * time.Second)
				c.WantValues("t", slices.Delete(values, 1, 2)...)
				c.WantHolds()
				for _, id := range c.IDs() {
					c.Want("batches, of which one is empty", len(c.Batches(id, harness.T0)), len(values))
					_, err := c.Node(id).Disk.Stat("/data/t-0/00000000000000000001-1.corrupt.aside")
					c.Must(err)
				}
			})
		})
	}
	t.Parallel()
	f("one replica", "delete", []int32{1}, "first", "second", "third")
	f("at the log end", "delete", []int32{1}, "first", "second")
	f("three compacted replicas", "compact", []int32{2, 1, 3}, "first", "second", "third")
}

// Without the loss, the producer's next marker would decide the first record.
func TestLostMarkerIsNotAccepted(t *testing.T) {
	t.Parallel()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			s := c.StartSite(1, 1, "")
			s.Create("t", 1)
			s.Transact("x", "t", &end, "first")
			s.Transact("x", "t", new(!end), "second")
			corruptEverywhere(c)
			s.WantOne([]string{fmt.Sprint(c.TryAccept("records-corrupt t-0"))}, "a transaction may have ended")
			c.WantHolds("records-corrupt t-0")
		})
	}
}

func TestLostRecordOfATransactionIsAccepted(t *testing.T) {
	t.Parallel()
	for end, want := range map[kgo.TransactionEndTry][]string{kgo.TryAbort: {"next"}, kgo.TryCommit: {"first", "next"}} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			s := c.StartSite(1, 1, "")
			s.Create("t", 1)
			producer := s.Transact("x", "t", nil, "first")
			c.Must(harness.WriteWith(c.Context(), producer, "t", "lost"))
			c.Must(producer.EndTransaction(c.Context(), end))
			s.Transact("x", "t", new(kgo.TryCommit), "next")
			corruptEverywhere(c)
			c.Must(c.TryAccept("records-corrupt t-0"))
			var got []string
			consumer := s.Kafka(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for ctx := c.Context(); !slices.Contains(got, "next"); {
				fetches := consumer.PollFetches(ctx)
				c.Must(fetches.Err())
				fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			c.Want("committed records", got, want)
		})
	}
}

func TestAcceptMissingDirectory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1)))
		c.Produce("t", "lost")
		c.Stop(1)
		c.Must(vfs.RemoveAll(c.Node(1).Disk, "/data/t-0"))
		c.Start(1)
		c.Produce("t", "new")
		c.Must(c.TryAccept("oldest-missing t-0"))
		c.WantValues("t", "new")
	})
}

func TestAcceptingNeedsAlter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		s := c.StartSite(1, 1, harness.WithSuperUser)
		s.ChangeACLs(true, "Allow ANONYMOUS Describe Cluster kafka-cluster", "Allow ANONYMOUS ClusterAction Cluster kafka-cluster")
		s.RestartWith(harness.WithACLs)
		c.WantHolds()
		_, err := c.Operator(1).AcceptHolds(c.Context(), []hold.Hold{{ID: "any", Nodes: []int32{1}}})
		c.Want(fmt.Sprint(err, " is a denial"), errors.Is(err, kerr.ClusterAuthorizationFailed), true)
	})
}

func TestOnlyReplicaOnAReplacedDisk(t *testing.T) {
	t.Parallel()
	for _, unclean := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, fmt.Sprint("unclean.leader.election.enable=", unclean))
			c.CreateTopic("t", 3)
			c.Produce("t", "lost")
			c.Node(3).ReplaceDisk()
			c.Start(3)
			time.Sleep(15 * time.Second)
			if !unclean {
				c.WantHealth(1, false, "[disk-lost]")
				c.Must(c.TryAccept("disk-lost t-0"))
				time.Sleep(10 * time.Second)
			}
			c.Produce("t", "new")
			c.WantValues("t", "new")
			c.WantHealth(1, true, "")
		})
	}
}

func TestDiskReturnsAfterItWasGivenUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		mount := func(disk *vfs.Mem) {
			c.Stop(3)
			c.Node(3).Disk = disk
			c.Start(3)
			time.Sleep(20 * time.Second)
		}
		c.CreateTopic("t", 3)
		c.Produce("t", "old")
		first, second := c.Node(3).Disk, vfs.NewMem()
		mount(second)
		mount(first) // nothing was given up
		c.WantValues("t", "old")
		mount(second)
		c.Must(c.TryAccept("disk-lost t-0"))
		c.Produce("t", "new")

		for range 2 {
			mount(first)
			c.WantHealth(1, false, "may have newer records")
			c.Want("leader", c.FirstPartition(1, "t").Leader, -1)
		}
		mount(second)
		c.WantHolds()
		c.WantValues("t", "new")

		mount(first)
		c.Must(c.TryAccept("disk-lost t-0"))
		c.Produce("t", "later")
		mount(first)
		c.WantValues("t", "old", "later")
		c.WantHolds()
	})
}

func TestNewDirectoryIDIsNoLostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.dirs=/other metadata.log.dir=/data")
		c.CreateTopic("t", 3)
		c.Produce("t", "kept")
		c.Stop(3)
		c.Start(3) // begins a leader epoch without records
		c.WantValues("t", "kept")
		c.Stop(3)
		c.Must(c.Node(3).Disk.Remove("/other/meta.properties")) // as if only the partitions were copied to a new disk
		c.Start(3)
		time.Sleep(20 * time.Second)
		c.WantHolds()
		c.WantValues("t", "kept")
	})
}

func TestLostRangeOutlastsAnElection(t *testing.T) {
	t.Parallel()
	for _, replicated := range [][]string{nil, {"replicated"}} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3)
			c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 2, 3)))
			for _, v := range replicated {
				c.Produce("t", v)
			}
			const file = "/data/t-0/00000000000000000000.log"
			time.Sleep(time.Second)
			before, err := vfs.ReadFile(c.Node(2).Disk, file, 1<<20)
			c.Must(err)
			c.Stop(3)
			c.Produce("t", "lost")
			c.Stop(2)
			c.Must(vfs.WriteFileAtomic(c.Node(2).Disk, file, before))
			c.Start(3)
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
			c.Produce("t", "new")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "false")
			for range 2 {
				c.Start(2)
				time.Sleep(20 * time.Second)
				c.WantHealth(1, true, "that the leader lacks too")
				c.Stop(2)
			}
			c.Start(2)
			time.Sleep(5 * time.Second)
			c.Must(c.TryAccept("records-kept t-0"))
			c.WantHolds()
			c.WantValues("t", append(replicated, "new")...)
		})
	}
}

func TestSingleNodeLosesOneOfTwoDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith("log.dirs=/data,/other", 1)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("a", 1)))
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("b", 1)))
		name := "a"
		if _, err := c.Node(1).Disk.Stat("/other/b-0"); err == nil {
			name = "b"
		}
		c.Produce(name, "lost")
		time.Sleep(5 * time.Second)
		c.Stop(1)
		c.Must(vfs.RemoveAll(c.Node(1).Disk, "/other"))
		c.Start(1)
		c.Must(c.TryAccept("disk-lost " + name + "-0"))
		c.Produce(name, "new")
		c.WantValues(name, "new")
	})
}

// The empty batch that replaces the offsets is larger than what is left of theirs.
func TestAcceptTruncatedCompactedLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1)))
		c.Produce("t", "one")
		c.Produce("t", "two")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.compaction.lag.ms", "3600000")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "compact")
		c.Stop(1)
		const path = "/data/t-0/00000000000000000000.log"
		data, err := vfs.ReadFile(c.Node(1).Disk, path, 1<<20)
		c.Must(err)
		c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, path, data[:len(data)/2+45]))
		c.Start(1)
		c.Values(c.FastClient(), "t")
		c.Must(c.TryAccept("records-corrupt t-0"))
		c.WantValues("t", "one")
		c.WantHolds()
	})
}

func TestFollowerReturnsWithPartOfAnAcceptedRange(t *testing.T) {
	withTwoBrokers(t, "log.roll.ms=10000 min.insync.replicas=1", func(c *harness.TestCluster) {
		time.Sleep(11 * time.Second)
		c.Produce("t", "last copy")
		c.Stop(5)
		c.Produce("t", "lost")
		time.Sleep(11 * time.Second)
		c.Produce("t", "later")
		c.Stop(4)
		c.Must(c.Node(4).Disk.Remove("/data/t-0/00000000000000000001.log"))
		c.Start(4)
		time.Sleep(25 * time.Second)
		holds, _ := c.Operator(1).ListHolds(c.Context()) // those of broker 5 are unknown
		accepted, err := c.Operator(1).AcceptHolds(c.Context(), holds)
		c.Must(err)
		c.Want("accepted holds", len(accepted), 1)
		c.WantChanges(1, "loss accepted: topic t, broker 4")

		c.Start(5)
		c.AwaitISR(1, "t", 2, time.Minute)
		wantInSegments(c, 5, wantSetAside(c, "5 t diverged")[0].Path, "last copy")
		c.Want("the follower's batches", fmt.Sprint(c.Batches(5, harness.T0)), fmt.Sprint(c.Batches(4, harness.T0)))
	})
}
