package mirrors

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The copy has all records of the former leader, whose end does not move. Only the other brokers know of a later record.
func TestPlannedPromotionRejectsIsolatedSourceLeader(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		former, others, heal := source.IsolateLeader()
		others.Write("t", "b")
		target.MirrorFrom(former, nil) // for 15 seconds, a mirror takes its metadata from the broker that responded first
		target.AwaitCaughtUp()
		wantObstacle(target, "the source's brokers disagree about the leaders of topic t")

		reconnect := target.CutFrom(others)
		wantObstacle(target, "cannot reach broker")

		reconnect()
		heal()
		source.AwaitISR(others.Running(), "t", 3, time.Minute)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Promote)
		target.Want("the promoted topic", target.Committed("t"), "a b")
	})
}

// wantNoMirrorFailure checks for a minute that the mirror does not fail. In that time, it requests metadata from each broker.
func wantNoMirrorFailure(s *harness.Site) {
	s.Helper()
	for range 12 {
		time.Sleep(5 * time.Second)
		if m := s.Status(); m.State == mirroring.Failed {
			s.Fatalf("the mirror has failed: %s", m.Topics[0].Partitions[0].Reason)
		}
	}
}

// The former leader lacks the copy's last record, so its log looks truncated.
func TestMirrorIgnoresIsolatedSourceLeader(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		former, others, _ := source.IsolateLeader()
		reconnect := target.CutFrom(former)
		others.Write("t", "b")
		target.AwaitCaughtUp()
		target.Want("the copy", target.Committed("t"), "a b")
		reconnect()
		wantNoMirrorFailure(target)

		reconnect = target.CutFrom(others) // no broker can confirm or correct the former leader's metadata
		wantNoMirrorFailure(target)
		reconnect()
		others.Write("t", "c")
		target.AwaitCaughtUp()
		target.Want("the copy", target.Committed("t"), "a b c")
	})
}

// The mirror asks each broker for metadata in turn. It has copied no record of the new leader that would expose the former one.
func TestMirrorDoesNotReturnToIsolatedSourceLeader(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		_, others, _ := source.IsolateLeader()
		others.Write("t", "b")
		lacksOne := func(m mirroring.Mirror) bool { return m.Lag.Records != nil && *m.Lag.Records == 1 }
		target.AwaitStatus(lacksOne)
		for range 12 {
			time.Sleep(5 * time.Second)
			target.Want("the lag is one record", lacksOne(target.Status()), true)
		}
	})
}

// The former leader makes the copy look current, while the new one compacts records that the copy lacks.
func TestMirrorMissesTombstoneAtIsolatedSourceLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source, target := c.StartSite(11, 3, "log.cleaner.backoff.ms=1000"), c.StartSite(1, 1, "")
		source.Create("t", 1, "cleanup.policy=compact", "delete.retention.ms=5000", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		source.Write("t", "deleted=1", "kept=1")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		_, others := source.SplitAtLeader()
		reconnect := target.CutFrom(others)
		source.IsolateLeader()
		first, second := int32(others.Nodes[0]), int32(others.Nodes[1])
		others.Must(others.Reassign(first, "t", []int32{first, second})) // they would keep the tombstone for the isolated replica
		writeSlowly(others, "t", "deleted=", "a=1", "a=2", "b=1", "c=1", "d=1")
		awaitCommitted(others, "t", "kept=1 a=2 b=1 c=1 d=1")
		reconnect()
		awaitCommitted(target, "t", "kept=1 a=2 b=1 c=1 d=1")
	})
}

// All brokers confirm a leader epoch below that of the copy's last record.
func TestMirrorFailsIfAllSourceBrokersAreRestored(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		restore := snapshot(source)
		for _, node := range []int32{11, 12, 13, 11, 12, 13} { // more leader epochs than the restart after the restore adds
			source.LeadWith("t", node)
		}
		source.Write("t", "b")
		copied := source.FirstPartition(13, "t").LeaderEpoch
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()

		reconnect := target.CutFrom(source)
		restore()
		for _, node := range source.Nodes {
			source.AwaitISR(node, "t", 3, time.Minute)
			if epoch := source.FirstPartition(node, "t").LeaderEpoch; epoch >= copied {
				source.Fatalf("node %d has the leader epoch %d, want one below %d", node, epoch, copied)
			}
		}
		reconnect()
		target.AwaitFailure("restored")
		target.Want("the failed copy", target.Committed("t"), "a b")
	})
}

// The former leader of a copy has fetched records that the source deletes before the next leader can. That one fills their offsets
// in the same leader epoch.
func TestFormerMirrorLeaderFollowsSkippedOffsets(t *testing.T) {
	for _, policy := range []string{"delete", "compact,delete"} {
		for _, endsInGap := range []bool{false, true} {
			t.Run(fmt.Sprint(policy, " ends in the gap ", endsInGap), func(t *testing.T) {
				harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
					source.Create("t", 1, "cleanup.policy="+policy)
					source.Write("t", "a=1")
					producer := source.Transact("p", "t", nil, "open=1")
					target.MirrorFrom(source, nil)
					target.AwaitCaughtUp()
					former, others := target.SplitAtLeader()
					reconnect := others.CutFrom(source)
					_, _, heal := target.IsolateLeader()
					source.Must(producer.EndTransaction(source.Context(), kgo.TryCommit))
					time.Sleep(time.Second)
					source.Write("t", "b=1")
					time.Sleep(time.Second)
					resume := func() {}
					if endsInGap {
						resume = former.CutFrom(source)
					}
					source.Write("t", "c=1")
					source.Write("t", "d=1")
					time.Sleep(time.Second)
					source.Must(source.DeleteBefore("t", 5))
					reconnect()
					others.AwaitCaughtUp()
					heal()
					resume()
					target.AwaitISR(others.Running(), "t", 3, time.Minute)
					for _, node := range target.Nodes {
						target.LeadWith("t", int32(node))
						target.AwaitCaughtUp()
						target.Want("records", target.Committed("t"), "a=1 d=1")
					}
					target.Want("directories set aside", setAside(target), 1)
					target.WantHealth(1, true, "deleted the offsets 2 to 4 before they were copied")
				})
			})
		}
	}
}

// The new leader fills the offsets at some point while the former one, on a slow link, checks its log and sends its first fetch.
func TestFormerMirrorLeaderRejoinsWhileOffsetsAreSkipped(t *testing.T) {
	const latency = 200 * time.Millisecond
	for after := time.Duration(0); after < 4*latency; after += latency {
		t.Run(after.String(), func(t *testing.T) {
			harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
				source.Create("t", 1)
				source.Write("t", "a")
				target.MirrorFrom(source, nil)
				target.AwaitCaughtUp()
				former, others := target.SplitAtLeader()
				reconnect := others.CutFrom(source)
				_, _, heal := target.IsolateLeader()
				source.Write("t", "b")
				source.Write("t", "c")
				time.Sleep(time.Second)
				source.Must(source.DeleteBefore("t", 2))
				for _, node := range others.Nodes {
					target.Link(former.Nodes[0], node).SetDelay(func() time.Duration { return latency })
				}
				target.Kill(former.Nodes...) // it forgets its own leader epoch, which would cause a truncation
				heal()
				target.Start(former.Nodes...)
				time.Sleep(after)
				reconnect()
				target.AwaitISR(others.Running(), "t", 3, time.Minute)
				time.Sleep(5 * time.Second)
				target.Want("batches of the former leader", target.Batches(former.Nodes[0], harness.T0), target.Batches(others.Running(), harness.T0))
			})
		})
	}
}
