package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file tests that no accident at the source erases a copy or mixes two histories in it.

// setAside returns the number of directories that the site has set aside.
func (s *site) setAside() int {
	s.Helper()
	client := s.operator(s.running())
	defer client.Close()
	list, err := client.ListSetAside(s.Context())
	s.Must(err)
	return len(list)
}

// leadWith moves the leadership of a topic's only partition.
func (s *site) leadWith(name string, node int32) {
	s.Helper()
	replicas := []int32{node}
	for _, id := range s.nodes {
		if int32(id) != node {
			replicas = append(replicas, int32(id))
		}
	}
	s.awaitISR(s.running(), name, len(s.nodes), time.Minute)
	s.Must(s.reassign(node, name, replicas))
	time.Sleep(time.Second)
	_ = s.electPreferred(int(node), name) // it may lead already
	s.awaitLeader(int(node), name, node, time.Minute)
}

// The restored source writes other records in the same leader epoch.
func TestMirrorOfRestoredSource(t *testing.T) {
	for name, after := range map[string][]string{"one shorter": {"x"}, "shorter": nil, "equal": {"x", "y"}, "longer": {"x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			withSites(t, 1, 3, func(source, target *site) {
				source.create("t", 1)
				source.write("t", "a", "b", "c")
				restore := source.snapshot()
				source.write("t", "d", "e")
				target.mirrorFrom(source, nil)
				target.awaitCaughtUp()
				heal := target.cutFrom(source)
				restore()
				source.write("t", after...)
				heal()
				target.awaitFailure("restored")
				target.Stop(target.nodes...)
				target.Start(target.nodes...)
				source.write("t", "more", "more", "more")
				source.Must(source.deleteBefore("t", 2))
				target.awaitFailure("restored")
				target.want("the failed copy", target.committed("t"), "a b c d e")
				target.want("promote", strings.Contains(target.tryMirror(mirroring.Request{Action: mirroring.Promote, Execute: true}).Error, "not being copied"), true)

				plan := target.tryMirror(mirroring.Request{Action: mirroring.Recover}).Recoveries[0]
				target.want("plan", []any{plan.Keep, plan.End, plan.Whole, plan.Error, target.setAside()}, "[3 5 false  0]")
				target.mirror(mirroring.Recover)
				target.awaitCaughtUp()
				for _, node := range target.nodes {
					target.leadWith("t", int32(node))
					target.awaitCaughtUp()
					target.wantCopyOf(source, "t")
				}
				target.want("directories set aside", target.setAside(), 3)
			})
		})
	}
}

// Leader epochs cannot tell the old records of a replica that is down from the new ones.
func TestMirrorRecoveryWaitsForAllReplicas(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		restore := source.snapshot()
		source.write("t", "b")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Stop(3)
		restore()
		source.write("t", "x", "y")
		target.awaitFailure("restored")
		target.want("recover", strings.Contains(target.tryMirror(mirroring.Request{Action: mirroring.Recover, Execute: true}).Error, "not complete"), true)
		target.awaitFailure("waiting for the brokers [3]")
		target.Start(3)
		target.leadWith("t", 3)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

// Kafka pull request 23091.
func TestMirrorOutlivesItsSourceTopic(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1, "retention.ms=60000")
		source.write("t", "a", "b")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		source.drop("t")
		target.awaitFailure("the source has deleted the topic")
		target.wantProblem("undelete the topic at the source")
		source.create("t", 1)
		source.write("t", "x", "y", "z", "w")
		source.Must(source.deleteBefore("t", 3))
		target.awaitFailure("created it again")
		target.want("recover", target.mirror(mirroring.Recover).Recoveries[0].Error, "the source has deleted the topic and created it again")
		time.Sleep(5 * time.Minute)
		target.want("the copy, after its retention.ms", target.committed("t"), "a b")
		target.want("expiring records", target.tryMirror(mirroring.Request{Action: mirroring.Failover}).Promotion.Topics[0].Partitions[0].Expiring, 2)

		target.drop("t")
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

func TestMirrorRejectsAnotherCluster(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		source.Stop(11)
		original := source.Node(11).Disk
		source.Node(11).ReplaceDisk()
		source.Start(11)
		source.create("t", 1)
		source.create("u", 1)
		target.awaitFailure("leads to cluster")
		target.want("topics", target.status().NumTopics, 1)
		source.Stop(11)
		source.Node(11).Disk = original
		source.Start(11)
		source.write("t", "b")
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

func TestMirrorWithoutPermission(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source := c.startSite(11, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true")
		target := c.startSite(1, 1, "")
		source.create("t", 1)
		source.create("u", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		others := kadm.NewACLs().Topics("t").Allow("User:other").AllowHosts("*").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
		source.admin(func(a *kadm.Client) {
			_, err := a.CreateACLs(t.Context(), others)
			c.Must(err)
		})
		source.write("u", "flows")
		time.Sleep(time.Minute)
		m := target.status()
		c.want("status", []any{m.State, showProgress(m.Topics[0].Progress), target.committed("t"), target.committed("u")},
			"[mirroring lag unknown and unknown s, remaining unknown s a flows]")
		target.wantProblem("needs Read")
		source.admin(func(a *kadm.Client) {
			_, err := a.DeleteACLs(t.Context(), others)
			c.Must(err)
		})
		source.write("t", "b")
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

// Redpanda pull request 30996, and Kafka pull request 23091.
func TestSourceStartPassesMirror(t *testing.T) {
	for _, local := range []bool{false, true} {
		t.Run(fmt.Sprint("local retention ", local), func(t *testing.T) {
			withSites(t, 1, 3, func(source, target *site) {
				source.create("t", 1)
				source.write("t", "a", "b")
				target.mirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = local })
				target.awaitCaughtUp()
				target.mirror(mirroring.Pause)
				source.write("t", "c", "d", "e", "f")
				source.Must(source.deleteBefore("t", 4))
				target.mirror(mirroring.Resume)
				target.awaitCaughtUp()
				missed := target.status().Topics[0].Partitions[0].Missed
				target.want("missed", []any{missed.First, missed.End, missed.Records}, "[2 4 2]")
				target.wantProblem("deleted the offsets 2 to 3 before they were copied")
				source.Must(source.deleteBefore("t", 5))
				for _, node := range target.nodes {
					target.leadWith("t", int32(node))
					target.awaitCaughtUp()
					target.want("records", target.committed("t"), map[bool]string{false: "f", true: "a b e f"}[local])
				}
				target.want("directories set aside", target.setAside(), map[bool]int{false: 1, true: 0}[local])
			})
		})
	}
}

// The marker of the open transaction is among the missed offsets, and the producer's next marker is a commit.
func TestMirrorMissesMarker(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		producer := source.transact("a", "t", nil, "aborted")
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = true })
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		source.Must(producer.EndTransaction(source.Context(), kgo.TryAbort))
		source.transact("a", "t", new(kgo.TryCommit), "committed")
		source.Must(source.deleteBefore("t", 2))
		target.mirror(mirroring.Resume)
		target.awaitFailure("transaction markers")
		target.want("records", target.committed("t"), "")
		target.want("whole", target.mirror(mirroring.Recover).Recoveries[0].Whole, true)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

func TestMirrorMissesTombstone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source, target := c.startSite(11, 1, "log.cleaner.backoff.ms=1000"), c.startSite(1, 3, "")
		configs := []string{"cleanup.policy=compact", "delete.retention.ms=60000", "segment.ms=1000", "min.cleanable.dirty.ratio=0"}
		source.create("t", 1, configs...)
		source.create("whole", 1, configs...)
		source.write("t", "deleted=1", "kept=1")
		source.write("whole", "a=1")
		target.mirrorFrom(source, nil)
		time.Sleep(5 * time.Minute) // an idle partition stays current, also across a restart
		target.Stop(target.nodes...)
		source.write("t", "twice=1", "twice=2")
		time.Sleep(5 * time.Second)
		source.write("t", "roll=1")
		time.Sleep(5 * time.Second)
		target.Start(target.nodes...)
		target.awaitCaughtUp()

		target.mirror(mirroring.Pause)
		source.write("t", "deleted=")
		source.write("whole", "b=1")
		time.Sleep(35 * time.Second)
		target.wantProblem("may miss tombstones")
		for i := range 8 {
			source.write("t", fmt.Sprint("other", i, "=1"))
			time.Sleep(20 * time.Second)
		}
		c.want("the source has the tombstone", strings.Contains(source.committed("t"), "  "), false)
		target.mirror(mirroring.Resume)
		target.awaitFailure("tombstones or transaction markers may be missing")
		c.want("the old copy", strings.HasPrefix(target.committed("t"), "deleted=1 kept=1"), true)
		c.want("a log without gaps", target.committed("whole"), "a=1 b=1")
		target.mirror(mirroring.Recover)
		for _, node := range target.nodes {
			target.leadWith("t", int32(node))
			target.awaitCaughtUp()
			c.want("the new copy", target.committed("t"), source.committed("t"))
		}
		for _, found := range target.mirror(mirroring.Verify).Comparisons {
			c.want("comparison", found.Difference+found.Error, "")
		}
	})
}

func withCompactingSource(t *testing.T, test func(source, target *site)) {
	withSettings(t, "log.cleaner.backoff.ms=1000", "", func(source, target *site) {
		source.create("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		test(source, target)
	})
}

// writeSlowly gives each value its own segment, and the cleaner time for it.
func (s *site) writeSlowly(name string, values ...string) {
	client := s.kafka()
	for _, v := range values {
		s.Must(writeWith(s.Context(), client, name, v))
		time.Sleep(3 * time.Second)
	}
}

func TestMirrorNoticesLoweredTombstoneRetention(t *testing.T) {
	withCompactingSource(t, func(source, target *site) {
		source.write("t", "deleted=1", "kept=1")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		source.setTopicConfig("t", "delete.retention.ms", "1000")
		source.writeSlowly("t", "deleted=", "a=1", "b=1", "c=1", "d=1")
		target.mirror(mirroring.Resume)
		target.awaitFailure("tombstones")
	})
}

// The restored source has compacted the offset at which the copy ends.
func TestMirrorOfRestoredCompactedSource(t *testing.T) {
	withCompactingSource(t, func(source, target *site) {
		source.write("t", "base=1")
		restore := source.snapshot()
		source.write("t", "lost=1", "lost2=1")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		restore()
		source.writeSlowly("t", "other=1", "k=1", "k=2", "k=3", "k=4")
		target.mirror(mirroring.Resume)
		target.awaitFailure("offset 1 differ")
	})
}

// The source has deleted all of its records, first while the copy was empty and then after its end.
func TestMirrorMissesAllRecords(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.LocalRetention = true })
		for _, end := range []int64{2, 5} {
			target.awaitCaughtUp()
			target.mirror(mirroring.Pause)
			source.write("t", "missed", "missed")
			source.Must(source.deleteBefore("t", end))
			target.Stop(1)
			target.Start(1)
			target.mirror(mirroring.Resume)
			target.awaitCaughtUp()
			target.wantProblem(fmt.Sprintf("deleted the offsets %d to %d", end-2, end-1))
			if end == 2 {
				source.write("t", "copied")
			}
		}
		target.wantObstacle("would use the offsets 3 to 4 again")
		source.write("t", "next")
		target.mirror(mirroring.Promote)
	})
}

func TestMirrorWithLostDirectory(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Stop(1)
		target.Must(vfs.RemoveAll(target.Node(1).Disk, "/data/t-0"))
		target.Start(1)
		target.awaitFailure("offsets 0 to 1 are corrupt or missing in the only replica")
		target.mirror(mirroring.Recover)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

func TestFollowerOfCopyFallsBehindTheStart(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Stop(3)
		source.write("t", "b", "c")
		target.awaitCaughtUp()
		source.Must(source.deleteBefore("t", 2))
		target.awaitCaughtUp()
		target.Start(3)
		target.awaitISR(1, "t", 3, time.Minute)
		target.want("directories set aside", target.setAside(), 0)
	})
}

// The last batches are equal, so only reading both logs shows the difference.
func TestVerifyFindsEarlierDifference(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		at := time.Now()
		write := func(values ...string) {
			client := source.kafka(kgo.DisableIdempotentWrite())
			for _, v := range values {
				source.Must(client.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: []byte(v), Timestamp: at}).FirstErr())
			}
		}
		write("a")
		restore := source.snapshot()
		write("b", "c")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		restore()
		write("x", "c")
		time.Sleep(6 * time.Second)
		found := target.mirror(mirroring.Verify).Comparisons[0]
		target.want("comparison", []any{found.Batches, found.Difference}, "[1 the batches at offset 1 differ]")
	})
}

func TestMirrorWithHangingSourceBroker(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		for i, name := range []string{"hangs", "works"} {
			source.create(name, 1)
			source.leadWith(name, int32(11+i))
		}
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Link(1, 11).Cut()
		for i := range 40 {
			source.write("works", "v")
			time.Sleep(time.Second)
			target.want("end", target.logEnd("works", 1), i+1)
		}
		m := target.status()
		target.want("lags", []string{show(m.Topics[0].Lag.Records), show(m.Topics[1].Lag.Records), show(m.Lag.Records)}, "[unknown 0 unknown]")
	})
}

// Redpanda pull request 28309: responses are under way while the leaders change on both sides.
func TestMirrorThroughElections(t *testing.T) {
	withSites(t, 3, 3, func(source, target *site) {
		source.create("t", 1)
		for _, from := range source.nodes {
			for _, to := range target.nodes {
				source.Link(from, to).SetDelay(func() time.Duration { return 300 * time.Millisecond })
			}
		}
		target.mirrorFrom(source, nil)
		client := source.kafka()
		for i := range 9 {
			for range 20 {
				client.Produce(source.Context(), &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}, nil)
				time.Sleep(20 * time.Millisecond)
			}
			target.leadWith("t", int32(1+i%3))
			source.leadWith("t", int32(11+i/3))
		}
		source.Must(client.Flush(source.Context()))
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
		_, batches, _ := target.fetch(topic.Partition{Topic: "t"}, 0)
		target.want("end", batches[len(batches)-1].NextOffset(), 180)
	})
}
