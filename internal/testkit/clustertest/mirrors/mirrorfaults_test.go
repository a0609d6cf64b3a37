package mirrors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file tests that no accident at the source erases a copy or mixes two histories in it.

// setAside returns the number of directories that the site has set aside.
func setAside(s *harness.Site) int {
	s.Helper()
	client := s.Operator(s.Running())
	defer client.Close()
	list, err := client.ListSetAside(s.Context())
	s.Must(err)
	return len(list)
}

// The restored source writes other records in the same leader epoch.
func TestMirrorOfRestoredSource(t *testing.T) {
	for name, after := range map[string][]string{"one shorter": {"x"}, "shorter": nil, "equal": {"x", "y"}, "longer": {"x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
				source.Create("t", 1)
				source.Write("t", "a", "b", "c")
				restore := snapshot(source)
				source.Write("t", "d", "e")
				target.MirrorFrom(source, delayOf(0))
				target.AwaitCaughtUp()
				heal := target.CutFrom(source)
				restore()
				source.Write("t", after...)
				heal()
				target.AwaitFailure("restored")
				target.Stop(target.Nodes...)
				target.Start(target.Nodes...)
				source.Write("t", "more", "more", "more")
				source.Must(source.DeleteBefore("t", 2))
				target.AwaitFailure("restored")
				target.Want("the failed copy", target.Committed("t"), "a b c d e")
				target.Want("promote", strings.Contains(target.TryMirror(mirroring.Request{Action: mirroring.Promote, Execute: true}).Error, "not being copied"), true)

				plan := target.TryMirror(mirroring.Request{Action: mirroring.Recover}).Recoveries[0]
				target.Want("plan", []any{plan.Keep, plan.End, plan.Whole, plan.Error, setAside(target)}, "[3 5 false  0]")
				target.Mirror(mirroring.Recover)
				target.AwaitCaughtUp()
				for _, node := range target.Nodes {
					target.LeadWith("t", int32(node))
					target.AwaitCaughtUp()
					target.WantCopyOf(source, "t")
				}
				target.Want("directories set aside", setAside(target), 3)
			})
		})
	}
}

// Leader epochs cannot tell the old records of a replica that is down from the new ones.
func TestMirrorRecoveryWaitsForAllReplicas(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		restore := snapshot(source)
		source.Write("t", "b")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Stop(3)
		restore()
		source.Write("t", "x", "y")
		target.AwaitFailure("restored")
		target.Want("recover", strings.Contains(target.TryMirror(mirroring.Request{Action: mirroring.Recover, Execute: true}).Error, "not complete"), true)
		target.AwaitFailure("waiting for the brokers [3]")
		target.Start(3)
		target.LeadWith("t", 3)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

// Kafka pull request 23091.
func TestMirrorOutlivesItsSourceTopic(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1, "retention.ms=60000")
		source.Write("t", "a", "b")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.Drop("t")
		target.AwaitFailure("the source has deleted the topic")
		target.WantProblem("undelete the topic at the source")
		source.Create("t", 1)
		source.Write("t", "x", "y", "z", "w")
		source.Must(source.DeleteBefore("t", 3))
		target.AwaitFailure("created it again")
		target.Want("recover", target.Mirror(mirroring.Recover).Recoveries[0].Error, "the source has deleted the topic and created it again")
		time.Sleep(5 * time.Minute)
		target.Want("the copy, after its retention.ms", target.Committed("t"), "a b")
		target.Want("expiring records", target.TryMirror(mirroring.Request{Action: mirroring.Failover}).Promotion.Topics[0].Partitions[0].Expiring, 2)

		target.Drop("t")
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

func TestMirrorRejectsAnotherCluster(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.Stop(11)
		original := source.Node(11).Disk
		source.Node(11).ReplaceDisk()
		source.Start(11)
		source.Create("t", 1)
		source.Create("u", 1)
		target.AwaitFailure("leads to cluster")
		target.Want("topics", target.Status().NumTopics, 1)
		source.Stop(11)
		source.Node(11).Disk = original
		source.Start(11)
		source.Write("t", "b")
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

func TestMirrorWithoutPermission(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source := c.StartSite(11, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true")
		target := c.StartSite(1, 1, "")
		source.Create("t", 1)
		source.Create("u", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, allowWiderAccess)
		target.AwaitCaughtUp()
		others := kadm.NewACLs().Topics("t").Allow("User:other").AllowHosts("*").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
		source.Admin(func(a *kadm.Client) {
			_, err := a.CreateACLs(t.Context(), others)
			c.Must(err)
		})
		source.Write("u", "flows")
		time.Sleep(time.Minute)
		m := target.Status()
		c.Want("status", []any{m.State, showProgress(m.Topics[0].Progress), target.Committed("t"), target.Committed("u")},
			"[mirroring lag unknown and unknown s, remaining unknown s a flows]")
		target.WantProblem("needs Read")
		source.Admin(func(a *kadm.Client) {
			_, err := a.DeleteACLs(t.Context(), others)
			c.Must(err)
		})
		source.Write("t", "b")
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

// Redpanda pull request 30996, and Kafka pull request 23091.
func TestSourceStartPassesMirror(t *testing.T) {
	for _, local := range []bool{false, true} {
		t.Run(fmt.Sprint("local retention ", local), func(t *testing.T) {
			harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
				source.Create("t", 1)
				source.Write("t", "a", "b")
				target.MirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = local })
				target.AwaitCaughtUp()
				target.Mirror(mirroring.Pause)
				source.Write("t", "c", "d", "e", "f")
				source.Must(source.DeleteBefore("t", 4))
				target.Mirror(mirroring.Resume)
				target.AwaitCaughtUp()
				missed := target.Status().Topics[0].Partitions[0].Missed
				target.Want("missed", []any{missed.First, missed.End, missed.Records}, "[2 4 2]")
				target.WantHealth(1, true, "deleted the offsets 2 to 3 before they were copied")
				source.Must(source.DeleteBefore("t", 5))
				for _, node := range target.Nodes {
					target.LeadWith("t", int32(node))
					target.AwaitCaughtUp()
					target.Want("records", target.Committed("t"), "a b e f")
				}
				target.Want("directories set aside", setAside(target), 0)
			})
		})
	}
}

func TestMirrorKeepsRecordsWhoseDeletionAnElectionUndoes(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		target.MirrorFrom(source, delayOf(30*time.Second))
		target.AwaitCaughtUp()
		former, others := source.SplitAtLeader()
		former.CutFrom(others)
		req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 2000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}},
		}}
		resp := source.Request(former.Nodes[0], 9092, 2, req).(*kmsg.DeleteRecordsResponse)
		source.Want("DeleteRecords", resp.Topics[0].Partitions[0].ErrorCode, kerr.RequestTimedOut.Code)
		source.Kill(former.Nodes...)
		others.Write("t", "d")
		target.AwaitCaughtUp()
		others.Want("records at the source", others.Committed("t"), "a b c d")
		target.Want("records", target.Committed("t"), "a b c d")

		others.Must(others.DeleteBefore("t", 2))
		target.AwaitStatus(func(m mirroring.Mirror) bool { return m.Topics[0].Partitions[0].LogStart == 2 })
	})
}

// The marker of the open transaction is among the missed offsets, and the producer's next marker is a commit.
func TestMirrorMissesMarker(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		producer := source.Transact("a", "t", nil, "aborted")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = true })
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.Must(producer.EndTransaction(source.Context(), kgo.TryAbort))
		source.Transact("a", "t", new(kgo.TryCommit), "committed")
		source.Must(source.DeleteBefore("t", 2))
		target.Mirror(mirroring.Resume)
		target.AwaitCaughtUp()
		target.Want("records", target.Committed("t"), "committed")
	})
}

func TestMirrorMissesTombstone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source, target := c.StartSite(11, 1, "log.cleaner.backoff.ms=1000"), c.StartSite(1, 3, "")
		configs := []string{"cleanup.policy=compact", "delete.retention.ms=60000", "segment.ms=1000", "min.cleanable.dirty.ratio=0"}
		source.Create("t", 1, configs...)
		source.Create("whole", 1, configs...)
		source.Write("t", "deleted=1", "kept=1")
		source.Write("whole", "a=1")
		target.MirrorFrom(source, nil)
		time.Sleep(5 * time.Minute) // an idle partition stays current, also across a restart
		target.Stop(target.Nodes...)
		source.Write("t", "twice=1", "twice=2")
		time.Sleep(5 * time.Second)
		source.Write("t", "roll=1")
		time.Sleep(5 * time.Second)
		target.Start(target.Nodes...)
		target.AwaitCaughtUp()

		target.Mirror(mirroring.Pause)
		source.Write("t", "deleted=")
		source.Write("whole", "b=1")
		time.Sleep(35 * time.Second)
		target.Want("risks", risks(target.Status()), "[mirror-paused]")
		for i := range 8 {
			source.Write("t", fmt.Sprint("other", i, "=1"))
			time.Sleep(20 * time.Second)
		}
		c.Want("the source has the tombstone", strings.Contains(source.Committed("t"), "  "), false)
		target.Mirror(mirroring.Resume)
		awaitCommitted(target, "t", source.Committed("t"))
		c.Want("a log without gaps", target.Committed("whole"), "a=1 b=1")
		for _, node := range target.Nodes {
			target.LeadWith("t", int32(node))
			target.AwaitCaughtUp()
			c.Want("the new copy", target.Committed("t"), source.Committed("t"))
		}
		for _, found := range target.Mirror(mirroring.Verify).Comparisons {
			c.Want("comparison", found.Difference+found.Error, "")
		}
	})
}

func withCompactingSource(t *testing.T, test func(source, target *harness.Site)) {
	withSettings(t, "log.cleaner.backoff.ms=1000", "", func(source, target *harness.Site) {
		source.Create("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		test(source, target)
	})
}

// writeSlowly gives each value its own segment, and the cleaner time for it.
func writeSlowly(s *harness.Site, name string, values ...string) {
	client := s.Kafka()
	for _, v := range values {
		s.Must(harness.WriteWith(s.Context(), client, name, v))
		time.Sleep(3 * time.Second)
	}
}

func TestMirrorNoticesLoweredTombstoneRetention(t *testing.T) {
	withCompactingSource(t, func(source, target *harness.Site) {
		source.Write("t", "deleted=1", "kept=1")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.SetTopicConfig("t", "delete.retention.ms", "1000")
		writeSlowly(source, "t", "deleted=", "a=1", "b=1", "c=1", "d=1")
		target.Mirror(mirroring.Resume)
		awaitCommitted(target, "t", "kept=1 a=1 b=1 c=1 d=1")
	})
}

// The restored source has compacted the offset at which the copy ends.
func TestMirrorOfRestoredCompactedSource(t *testing.T) {
	withCompactingSource(t, func(source, target *harness.Site) {
		source.Write("t", "base=1")
		restore := snapshot(source)
		source.Write("t", "lost=1", "lost2=1")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		restore()
		writeSlowly(source, "t", "other=1", "k=1", "k=2", "k=3", "k=4")
		target.Mirror(mirroring.Resume)
		target.AwaitFailure("offset 1 differ")
	})
}

// The source has deleted all of its records, first while the copy was empty and then after its end.
func TestMirrorMissesAllRecords(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1, "retention.bytes=1000000")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = true })
		for _, end := range []int64{2, 5} {
			target.AwaitCaughtUp()
			target.Mirror(mirroring.Pause)
			source.Write("t", "missed", "missed")
			source.Must(source.DeleteBefore("t", end))
			target.Stop(1)
			target.Start(1)
			target.Mirror(mirroring.Resume)
			target.AwaitCaughtUp()
			target.WantProblem(fmt.Sprintf("deleted the offsets %d to %d", end-2, end-1))
			if end == 2 {
				source.Write("t", "copied")
			}
		}
		target.Want("promoted at", *target.Mirror(mirroring.Promote).Promotion.Topics[0].Partitions[0].PromotedAt, 5)
	})
}

func TestMirrorWithLostDirectory(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Stop(1)
		target.Must(vfs.RemoveAll(target.Node(1).Disk, "/data/t-0"))
		target.Start(1)
		target.AwaitFailure("offsets 0 to 1 are corrupt or missing in the only replica")
		target.Mirror(mirroring.Recover)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

func TestFollowerOfCopyFallsBehindTheStart(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Stop(3)
		source.Write("t", "b", "c")
		target.AwaitCaughtUp()
		source.Must(source.DeleteBefore("t", 2))
		target.AwaitCaughtUp()
		target.Start(3)
		target.AwaitISR(1, "t", 3, time.Minute)
		target.Want("directories set aside", setAside(target), 0)
	})
}

// The last batches are equal, so only reading both logs shows the difference.
func TestVerifyFindsEarlierDifference(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		at := time.Now()
		write := func(values ...string) {
			client := source.Kafka(kgo.DisableIdempotentWrite())
			for _, v := range values {
				source.Must(client.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: []byte(v), Timestamp: at}).FirstErr())
			}
		}
		write("a")
		restore := snapshot(source)
		write("b", "c")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		restore()
		write("x", "c")
		time.Sleep(6 * time.Second)
		found := target.Mirror(mirroring.Verify).Comparisons[0]
		target.Want("comparison", []any{found.Batches, found.Difference}, "[1 the batches at offset 1 differ]")
	})
}

func TestMirrorWithHangingSourceBroker(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		for i, name := range []string{"hangs", "works"} {
			source.Create(name, 1)
			source.LeadWith(name, int32(11+i))
		}
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Link(1, 11).Cut()
		for i := range 40 {
			source.Write("works", "v")
			time.Sleep(time.Second)
			target.Want("end", target.LogEnd("works", 1), i+1)
		}
		m := target.Status()
		target.Want("lags", []string{show(m.Topics[0].Lag.Records), show(m.Topics[1].Lag.Records), show(m.Lag.Records)}, "[unknown 0 unknown]")
	})
}

// Redpanda pull request 28309: responses are under way while the leaders change on both sides.
func TestMirrorThroughElections(t *testing.T) {
	harness.WithSites(t, 3, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		for _, from := range source.Nodes {
			for _, to := range target.Nodes {
				source.Link(from, to).SetDelay(func() time.Duration { return 300 * time.Millisecond })
			}
		}
		target.MirrorFrom(source, nil)
		client := source.Kafka()
		for i := range 9 {
			for range 20 {
				client.Produce(source.Context(), &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}, nil)
				time.Sleep(20 * time.Millisecond)
			}
			target.LeadWith("t", int32(1+i%3))
			source.LeadWith("t", int32(11+i/3))
		}
		source.Must(client.Flush(source.Context()))
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
		_, batches, _ := target.Fetch(topic.Partition{Topic: "t"}, 0)
		target.Want("end", batches[len(batches)-1].NextOffset(), 180)
	})
}
