package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// splitAtLeader returns the leader of topic t, and the other nodes.
func (s *site) splitAtLeader() (leader, others *site) {
	id := int(s.partition(s.running(), "t").Leader)
	return &site{s.testCluster, []int{id}}, &site{s.testCluster, slices.DeleteFunc(slices.Clone(s.nodes), func(node int) bool { return node == id })}
}

// isolateLeader cuts the leader of topic t off from the other nodes of its site, and waits until they have replaced it. Clients and
// other sites can still reach it.
func (s *site) isolateLeader() (former, others *site, heal func()) {
	s.Helper()
	former, others = s.splitAtLeader()
	leader := int32(former.nodes[0])
	heal = former.cutFrom(others)
	s.Cleanup(heal)
	for _, id := range others.nodes {
		s.awaitISR(id, "t", len(others.nodes), time.Minute)
	}
	s.want("the leader according to the former leader", s.partition(int(leader), "t").Leader, leader)
	return former, others, heal
}

// The copy has all records of the former leader, whose end does not move. Only the other brokers know of a later record.
func TestPlannedPromotionRejectsIsolatedSourceLeader(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		former, others, heal := source.isolateLeader()
		others.write("t", "b")
		target.mirrorFrom(former, nil) // for 15 seconds, a mirror takes its metadata from the broker that responded first
		target.awaitCaughtUp()
		target.wantObstacle("the source's brokers disagree about the leaders of topic t")

		reconnect := target.cutFrom(others)
		target.wantObstacle("cannot reach broker")

		reconnect()
		heal()
		source.awaitISR(others.running(), "t", 3, time.Minute)
		target.awaitCaughtUp()
		target.mirror(mirroring.Promote)
		target.want("the promoted topic", target.committed("t"), "a b")
	})
}

// wantNoMirrorFailure checks for a minute that the mirror does not fail. In that time, it requests metadata from each broker.
func (s *site) wantNoMirrorFailure() {
	s.Helper()
	for range 12 {
		time.Sleep(5 * time.Second)
		if m := s.status(); m.State == mirroring.Failed {
			s.Fatalf("the mirror has failed: %s", m.Topics[0].Partitions[0].Reason)
		}
	}
}

// The former leader lacks the copy's last record, so its log looks truncated.
func TestMirrorIgnoresIsolatedSourceLeader(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		former, others, _ := source.isolateLeader()
		reconnect := target.cutFrom(former)
		others.write("t", "b")
		target.awaitCaughtUp()
		target.want("the copy", target.committed("t"), "a b")
		reconnect()
		target.wantNoMirrorFailure()

		reconnect = target.cutFrom(others) // no broker can confirm or correct the former leader's metadata
		target.wantNoMirrorFailure()
		reconnect()
		others.write("t", "c")
		target.awaitCaughtUp()
		target.want("the copy", target.committed("t"), "a b c")
	})
}

// The mirror asks each broker for metadata in turn. It has copied no record of the new leader that would expose the former one.
func TestMirrorDoesNotReturnToIsolatedSourceLeader(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		_, others, _ := source.isolateLeader()
		others.write("t", "b")
		lacksOne := func(m mirroring.Mirror) bool { return m.Lag.Records != nil && *m.Lag.Records == 1 }
		target.awaitStatus(lacksOne)
		for range 12 {
			time.Sleep(5 * time.Second)
			target.want("the lag is one record", lacksOne(target.status()), true)
		}
	})
}

// The former leader makes the copy look current, while the new one compacts records that the copy lacks.
func TestMirrorMissesTombstoneAtIsolatedSourceLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source, target := c.startSite(11, 3, "log.cleaner.backoff.ms=1000"), c.startSite(1, 1, "")
		source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms=5000", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		source.write("t", "deleted=1", "kept=1")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		_, others := source.splitAtLeader()
		reconnect := target.cutFrom(others)
		source.isolateLeader()
		others.writeSlowly("t", "deleted=", "a=1", "a=2", "b=1", "c=1", "d=1")
		reconnect()
		target.awaitFailure("tombstones")
	})
}

// All brokers confirm a leader epoch below that of the copy's last record.
func TestMirrorFailsIfAllSourceBrokersAreRestored(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		restore := source.snapshot()
		for _, node := range []int32{11, 12, 13, 11, 12, 13} { // more leader epochs than the restart after the restore adds
			source.leadWith("t", node)
		}
		source.write("t", "b")
		copied := source.partition(13, "t").LeaderEpoch
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()

		reconnect := target.cutFrom(source)
		restore()
		for _, node := range source.nodes {
			source.awaitISR(node, "t", 3, time.Minute)
			if epoch := source.partition(node, "t").LeaderEpoch; epoch >= copied {
				source.Fatalf("node %d has the leader epoch %d, want one below %d", node, epoch, copied)
			}
		}
		reconnect()
		target.awaitFailure("restored")
		target.want("the failed copy", target.committed("t"), "a b")
	})
}
