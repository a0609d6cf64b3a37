package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// This file has the cases that the simulator has found (make sim PROFILE=mirror).

// The former source has been behind since the promotion, and not only since the failback began.
func TestLateFailbackMissesTombstone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		a, b := c.startSite(11, 1, ""), c.startSite(1, 1, "log.cleaner.backoff.ms=1000")
		for name, kept := range map[string]string{"late": "10000", "timely": "3600000"} {
			a.create(name, 1, "cleanup.policy=compact", "delete.retention.ms="+kept, "segment.ms=1000", "min.cleanable.dirty.ratio=0")
			a.write(name, "deleted=1", "kept=1")
		}
		b.mirrorFrom(a, nil)
		b.awaitCaughtUp()
		b.mirror(mirroring.Promote)
		for _, value := range []string{"deleted=", "twice=1", "twice=2", "c=1", "d=1", "e=1"} {
			b.write("late", value)
			b.write("timely", value)
			time.Sleep(6 * time.Second)
		}
		a.mirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		a.awaitFailure("tombstones or transaction markers may be missing")
		recoveries := a.mirror(mirroring.Recover).Recoveries
		a.want("recoveries", fmt.Sprint(len(recoveries), recoveries[0].Topic, recoveries[0].Whole), fmt.Sprint(1, "late", true))
		a.awaitCaughtUp()
		a.want("the new copy", a.committed("late"), "kept=1 twice=2 c=1 d=1 e=1")
	})
}

func TestMirrorWithCorruptOnlyReplica(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b", "c", "d")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Kill(1)
		target.corruptSecondBatch(1, "t")
		target.Start(1)
		target.awaitFailure("offsets 1 to 1 are corrupt")
		target.want("promotion", strings.Contains(target.promotionError(), "corrupt"), true)
		target.mirror(mirroring.Recover)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

// The fetches of other partitions succeed while one finds out where the source's log starts. That one is not current meanwhile.
func TestMirrorIsNotCurrentWhileItSkips(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 2)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Link(1, 11).Cut()
		time.Sleep(time.Second) // the source responds to the last fetch
		source.write("t", "b", "c", "d")
		source.Must(source.deleteBefore("t", 3))
		target.Link(1, 11).Heal()
		target.Link(1, 11).SetDelay(func() time.Duration { return time.Second })
		time.Sleep(time.Second / 2)
		p := target.status().Topics[0].Partitions[0]
		target.want("verified, and the log end", []any{p.Verified, p.LogEnd}, "[false 1]")
		target.Link(1, 11).SetDelay(nil)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")
	})
}

// A leader that is cut off from its cluster has a shorter log and old metadata. That is no truncation of the source.
func TestMirrorReachesDeposedLeader(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.leadWith("t", 13)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.Stop(1)
		for _, other := range []int{11, 12} {
			source.Link(13, other).Cut()
			source.Link(other, 13).Cut()
		}
		time.Sleep(10 * time.Second)
		majority := &site{source.testCluster, []int{11, 12}}
		majority.write("t", "b", "c")
		target.Link(1, 13).SetRefusing(true)
		target.Start(1)
		target.awaitStatus(func(m mirroring.Mirror) bool { return m.Records == 3 })
		target.Stop(1)
		for _, node := range source.nodes {
			target.Link(1, node).SetRefusing(node != 13)
		}
		target.Start(1)
		time.Sleep(10 * time.Second)
		m := target.status()
		target.want("state, and an unknown lag", []any{m.State, m.Lag.Records == nil}, "[mirroring true]")
		target.Link(1, 11).SetRefusing(false)
		target.Link(1, 12).SetRefusing(false)
		majority.write("t", "d")
		target.awaitStatus(func(m mirroring.Mirror) bool { return m.Records == 4 })
		target.Network.Heal()
	})
}

// The source may be lost right after a recovery, so the groups must not wait for the next periodic copy.
func TestMirrorRecoveryMovesGroupsBack(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		restore := source.snapshot()
		source.write("t", "b", "c")
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 3, -1)
		source.admin(func(a *kadm.Client) { source.Must(a.CommitAllOffsets(source.Context(), "g", offsets)) })
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		restore()
		target.awaitFailure("truncated or restored")
		target.mirror(mirroring.Recover)
		source.Kill(11)
		target.mirror(mirroring.Failover)
		target.admin(func(a *kadm.Client) {
			fetched, err := a.FetchOffsets(target.Context(), "g")
			target.Must(err)
			target.want("offset", fetched["t"][0].At, 1)
		})
	})
}
