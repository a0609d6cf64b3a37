package disks

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// withTwoBrokers runs a test on three voters and the brokers 4 and 5, which have topic t with the record "first".
func withTwoBrokers(t *testing.T, settings string, test func(*harness.TestCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, settings)
		c.AddBroker()
		c.AddBroker()
		c.CreateTopic("t", 4, 5)
		c.Produce("t", "first")
		test(c)
	})
}

// wantSetAside waits until the brokers have had time to remove redundant copies, and checks what remains.
func wantSetAside(c *harness.TestCluster, want ...string) []admin.SetAside {
	c.Helper()
	time.Sleep(time.Minute)
	list, err := c.Operator(1).ListSetAside(c.Context())
	c.Must(err)
	var got []string
	for _, s := range list {
		got = append(got, fmt.Sprint(s.Node, " ", s.Topic, " ", s.Reason))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("set aside: got %q, want %q", got, want)
	}
	return list
}

// wantInSegments checks that a directory of a node has a value in one of its segments.
func wantInSegments(c *harness.TestCluster, node int, dir, value string) {
	c.Helper()
	files, err := c.Node(node).Disk.ReadDir(dir)
	c.Must(err)
	for _, f := range files {
		data, err := vfs.ReadFile(c.Node(node).Disk, dir+"/"+f.Name(), 1<<20)
		if err == nil && strings.HasSuffix(f.Name(), ".log") && bytes.Contains(data, []byte(value)) {
			return
		}
	}
	c.Errorf("%s of node %d lacks %q", dir, node, value)
}

const uncleanElections = "unclean.leader.election.enable=true min.insync.replicas=1"

// electWithout4 commits "last copy" and another record on broker 4 alone, kills it before it checkpoints its high watermark, and
// has broker 5 elected.
func electWithout4(c *harness.TestCluster) {
	c.Stop(5)
	c.Produce("t", "last copy", "and more")
	c.Kill(4)
	c.Start(5)
	c.AwaitLeader(1, "t", 5, 10*time.Minute)
	c.Produce("t", "other")
}

func TestUncleanElectionSetsRecordsAside(t *testing.T) {
	withTwoBrokers(t, uncleanElections+" metadata.log.max.record.bytes.between.snapshots=2048", func(c *harness.TestCluster) {
		electWithout4(c)
		c.TrimMetadata("t") // broker 4 learns of the election only from a snapshot
		c.Start(4)
		c.AwaitISR(1, "t", 2, time.Minute)
		c.Stop(4)
		c.Start(4)
		kept := wantSetAside(c, "4 t diverged")[0]
		c.Want("offsets", []int64{kept.StartOffset, kept.EndOffset}, []int64{1, 3})
		wantInSegments(c, 4, kept.Path, "last copy")
		c.WantValues("t", "first", "other")
		c.WantHealth(1, true, "[records-kept]")
		c.Want("metric with unclean elections", c.Metric(4, "gregor_set_aside_unserved_directories"), 0)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "false")
		c.WantHealth(1, false, "gregor holds list")
		c.AwaitHealth(4, "", time.Second)
		c.Want("metric", c.Metric(4, "gregor_set_aside_unserved_directories"), 1)

		c.Must(c.Operator(1).RemoveSetAside(c.Context(), kept))
		wantSetAside(c)
		c.WantHealth(1, true, "")
	})
}

func TestSetAsideDataGoesWithItsTopic(t *testing.T) {
	f := func(name string, endGrace func(*harness.TestCluster)) {
		t.Run(name, func(t *testing.T) {
			withTwoBrokers(t, uncleanElections+" gregor.undelete.grace.ms=120000", func(c *harness.TestCluster) {
				electWithout4(c)
				c.Start(4)
				c.AwaitISR(1, "t", 2, time.Minute)
				_, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), "t")
				c.Must(err)
				c.Stop(4)
				c.Start(4)
				wantSetAside(c, "4 t diverged")
				endGrace(c)
				wantSetAside(c)
			})
		})
	}
	t.Parallel()
	f("running", func(*harness.TestCluster) { time.Sleep(3 * time.Minute) })
	f("down", func(c *harness.TestCluster) {
		c.Stop(4)
		time.Sleep(3 * time.Minute)
		c.Start(4)
	})
}

func TestUncommittedTailIsNotSetAside(t *testing.T) {
	withTwoBrokers(t, "metadata.log.max.record.bytes.between.snapshots=2048", func(c *harness.TestCluster) {
		c.Link(5, 4).Cut()
		c.Link(4, 5).Cut()
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		c.Kill(4)
		c.AwaitLeader(1, "t", 5, time.Minute)
		c.Link(5, 4).Heal()
		c.Link(4, 5).Heal()
		c.TrimMetadata("t")
		c.Start(4)
		wantSetAside(c)
		c.Want("log end", c.LogEnd("t", 4), 1)
	})
}

func TestReturningBrokerRemovesRedundantReplicas(t *testing.T) {
	withTwoBrokers(t, "", func(c *harness.TestCluster) {
		c.CreateTopic("deleted", 4, 5)
		c.Produce("deleted", "first")
		c.Stop(4)
		_, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), "deleted")
		c.Must(err)
		c.Must(c.Reassign(1, "t", []int32{5, 1}))
		c.AwaitReassigned(1, time.Minute)
		c.Stop(5)
		c.Start(4)
		time.Sleep(time.Minute)
		c.Want("copies while the partition is under-replicated", c.Metric(4, "gregor_set_aside_directories"), 1)
		c.Start(5)
		wantSetAside(c)
		c.WantHealth(1, true, "")
	})
}

// The broker has stored the deletion of a topic, but crashed before it removed the directory. When it catches up, a snapshot replaces
// that record. The directory is no sign of lost metadata.
func TestDeletionThatIsTrimmedDuringStartup(t *testing.T) {
	withTwoBrokers(t, "metadata.log.max.record.bytes.between.snapshots=2048", func(c *harness.TestCluster) {
		c.CreateTopic("deleted", 4, 5)
		c.Produce("deleted", "first")
		c.Stop(4)
		c.Must(c.Node(4).Disk.Rename("/data/deleted-0", "/saved"))
		_, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), "deleted")
		c.Must(err)
		c.StartWith(harness.ThreeVoters+harness.BrokerOnly+" "+harness.WithHTTP, 4) // with the default segment size, it does not trim that record itself
		c.Stop(4)
		c.Must(c.Node(4).Disk.Rename("/saved", "/data/deleted-0"))
		c.TrimMetadata("t")
		c.Start(4)
		wantInSegments(c, 4, wantSetAside(c, "4 deleted topic-absent")[0].Path, "first")
		c.WantHealth(1, true, "")
	})
}

func TestReassignedReplicaWithLastCopyIsKept(t *testing.T) {
	withTwoBrokers(t, uncleanElections, func(c *harness.TestCluster) {
		electWithout4(c)
		c.Must(c.Reassign(1, "t", []int32{5, 1}))
		c.AwaitReassigned(1, time.Minute)
		c.Start(4)
		wantInSegments(c, 4, wantSetAside(c, "4 t reassigned")[0].Path, "last copy")
		c.WantHealth(1, false, "set aside")
	})
}

func TestReplicaReassignedBeforeItMeetsTheLeaderIsKept(t *testing.T) {
	withTwoBrokers(t, uncleanElections, func(c *harness.TestCluster) {
		electWithout4(c)
		c.Link(4, 5).Cut()
		c.Start(4)
		c.Must(c.Reassign(1, "t", []int32{5, 1}))
		c.AwaitReassigned(1, time.Minute)
		c.Link(4, 5).Heal()
		wantInSegments(c, 4, wantSetAside(c, "4 t reassigned")[0].Path, "last copy")
	})
}

// The user deletes other records that have reused the offsets: some of them, exactly those, or more.
func TestDeletedOffsetsDoNotHideDivergedRecords(t *testing.T) {
	for before := int64(2); before <= 4; before++ {
		t.Run(fmt.Sprint(before), func(t *testing.T) {
			withTwoBrokers(t, uncleanElections, func(c *harness.TestCluster) {
				electWithout4(c)
				c.Produce("t", "2", "3", "4")
				deleted, err := kadm.NewClient(c.ClientOf(1)).DeleteRecords(c.Context(), kadm.OffsetsList{{Topic: "t", At: before}}.Offsets())
				c.Must(errors.Join(err, deleted.Error()))
				c.Start(4)
				wantInSegments(c, 4, wantSetAside(c, "4 t diverged")[0].Path, "last copy")
				c.AwaitISR(1, "t", 2, time.Second)
			})
		})
	}
}

// The copy is kept while the leader reports the loss, and also when its successor only has a gap there.
func TestReassignedReplicaIsKeptIfTheLeaderLostRecords(t *testing.T) {
	withTwoBrokers(t, "log.roll.ms=1000 min.insync.replicas=1", func(c *harness.TestCluster) {
		time.Sleep(2 * time.Second)
		c.Produce("t", "last copy")
		time.Sleep(2 * time.Second)
		c.Produce("t", "third")
		c.Stop(5)
		c.Must(c.Reassign(1, "t", []int32{4}))
		c.Stop(4)
		c.Must(c.Node(4).Disk.Remove("/data/t-0/00000000000000000001.log"))
		c.Start(4, 5)
		wantSetAside(c, "5 t reassigned")
		c.WantHealth(1, false, "offsets 1-1 of t-0")
		c.Must(c.Reassign(1, "t", []int32{1}))
		c.AwaitReassigned(1, time.Minute)
		wantInSegments(c, 5, wantSetAside(c, "5 t reassigned")[0].Path, "last copy")

		_, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), "t")
		c.Must(err)
		wantSetAside(c)
	})
}

// A leader that has lost its first segment must not make the followers delete theirs.
func TestMissingFirstSegmentIsNotRetention(t *testing.T) {
	withTwoBrokers(t, harness.PeriodicTasks()+"log.roll.ms=1000", func(c *harness.TestCluster) {
		time.Sleep(2 * time.Second)
		c.Produce("t", "second")
		c.Stop(5)
		c.Stop(4)
		for _, kind := range []string{".log", ".index", ".timeindex"} {
			c.Must(c.Node(4).Disk.Remove("/data/t-0/00000000000000000000" + kind))
		}
		c.Start(4, 5)
		time.Sleep(2 * harness.Period())
		c.WantValues("t", "first", "second")
	})
}

// Compaction leaves .deleted files with the name of the first segment, which do not explain why that segment is missing.
func TestMissingFirstSegmentSoonAfterCompaction(t *testing.T) {
	const segment = "/data/t-0/00000000000000000000"
	kinds := []string{".log", ".index", ".timeindex"}
	for _, lost := range [][]string{kinds, kinds[:1]} {
		t.Run(strings.Join(lost, ""), func(t *testing.T) {
			withTwoBrokers(t, harness.PeriodicTasks()+"log.roll.ms=1000", func(c *harness.TestCluster) {
				time.Sleep(2 * time.Second)
				c.Produce("t", "second")
				for _, kind := range kinds {
					c.Must(vfs.WriteFileAtomic(c.Node(4).Disk, segment+kind+".deleted", nil))
				}
				c.Stop(5)
				c.Stop(4)
				for _, kind := range lost {
					c.Must(c.Node(4).Disk.Remove(segment + kind))
				}
				c.Start(4, 5)
				time.Sleep(2 * harness.Period())
				c.WantValues("t", "first", "second")
			})
		})
	}
}

// rollBackMetadata leaves broker 4 with the records "first" and "last copy", the latter in a leader epoch that no node's
// metadata has. All nodes are stopped afterwards.
func rollBackMetadata(c *harness.TestCluster) {
	const log = "/data/__cluster_metadata-0"
	time.Sleep(time.Minute)
	old := map[int]*vfs.Mem{}
	for id := 1; id <= 3; id++ {
		old[id] = c.Node(id).Disk.CrashClone(rand.New(rand.NewPCG(1, 1)))
	}
	c.Stop(5)
	for range 4 {
		c.Stop(4)
		c.Start(4)
	}
	c.Produce("t", "last copy", "and more")
	c.Stop(4)
	c.Kill(1, 2, 3)
	for id, disk := range old {
		c.Node(id).Disk = disk
	}
	c.Must(vfs.RemoveAll(c.Node(4).Disk, log))
	c.Must(vfs.RemoveAll(c.Node(5).Disk, log))
}

func TestReplicaAheadOfMetadataStaysStopped(t *testing.T) {
	withTwoBrokers(t, uncleanElections, func(c *harness.TestCluster) {
		rollBackMetadata(c)
		c.Start(1, 2, 3, 5)
		c.Start(4)
		c.AwaitHealth(4, "gregor cluster recover", time.Minute)
		c.Kill(4)
		for range 6 { // until the metadata has overtaken the log
			c.Stop(5)
			c.Start(5)
			c.AwaitLeader(1, "t", 5, 10*time.Minute)
		}
		c.Produce("t", "other")
		c.Start(4)
		wantSetAside(c)
		c.WantHealth(1, false, "newer than the cluster metadata")
		wantInSegments(c, 4, "/data/t-0", "last copy")
	})
}

// Stale metadata may have a retention that a user has since raised.
func TestOutdatedRetentionDeletesNothing(t *testing.T) {
	for _, policy := range []string{"delete", "compact,delete"} {
		t.Run(policy, func(t *testing.T) {
			withTwoBrokers(t, fmt.Sprint(uncleanElections, harness.PeriodicTasks(), "log.retention.ms=", 2*harness.Period().Milliseconds()), func(c *harness.TestCluster) {
				rollBackMetadata(c)
				c.Start(1, 2, 3, 4, 5)
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", policy)
				time.Sleep(4 * harness.Period())
				wantInSegments(c, 4, "/data/t-0", "last copy")
			})
		})
	}
}

// Two brokers have written different records at the same offset and in the same leader epoch, because the controllers
// were restored in between. After the recovery, the epochs alone would make one log a prefix of the other.
func TestReusedLeaderEpochIsFoundAfterRecovery(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.RecoveryController+harness.PeriodicTasks()+uncleanElections, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker+harness.PeriodicTasks()+uncleanElections, 1, 2, 3)
		c.CreateTopic("t", 2, 3)
		c.Produce("t", "first")
		c.Stop(3)
		c.Stop(2)
		c.Kill(1, 4, 5, 6)
		old := map[int]*vfs.Mem{}
		for _, id := range []int{1, 4, 5, 6} {
			old[id] = c.Node(id).Disk
		}
		branch := func(leader int, values ...string) (epoch int32) {
			c.Kill(c.IDs()...)
			for id, disk := range old {
				c.Node(id).Disk = disk.CrashClone(nil)
			}
			c.Start(1, 4, 5, 6, leader)
			time.Sleep(2 * harness.Period())
			c.Produce("t", values...)
			return c.FirstPartition(1, "t").LeaderEpoch
		}
		c.Want("the epoch is reused", branch(2, "second", "third"), branch(3, "other"))
		c.Start(2)
		time.Sleep(time.Minute)
		c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(2))}, "")
		time.Sleep(time.Minute)
		c.AwaitISR(1, "t", 2, time.Minute)
		c.WantValues("t", "first", "other") // its unclean election has given this branch the higher offsets
		wantInSegments(c, 2, "/data/t-0", "other")
		wantInSegments(c, 2, wantSetAside(c, "1 __cluster_metadata diverged", "2 t diverged", "3 __cluster_metadata diverged")[1].Path, "second")
	})
}

// A follower that fetches its log again removes the old copy only if the leader had all of its intact batches.
func TestRebuiltFollowerKeepsWhatTheLeaderLacks(t *testing.T) {
	f := func(name string, leaderCorrupt bool, want ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, "replica.high.watermark.checkpoint.interval.ms=3600000 log.initial.task.delay.ms=3600000")
				c.CreateFilled(1, 2)
				c.Kill(2)
				c.AwaitISR(1, "t", 1, time.Minute)
				c.Node(2).EmptyJournal()
				c.CorruptBatch(2, 0)
				if leaderCorrupt {
					c.Stop(1)
					c.CorruptBatch(1, 1)
					c.Start(1, 2)
				} else {
					c.Start(2)
				}
				c.AwaitISR(1, "t", 2, time.Minute)
				c.Want("the old copy was set aside", strings.Contains(c.Node(2).Logged(), "data is set aside"), true)
				wantSetAside(c, want...)
			})
		})
	}
	f("intact leader", false)
	f("corrupt leader", true, "2 t rebuilt")
}
