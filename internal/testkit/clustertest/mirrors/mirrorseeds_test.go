package mirrors

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file has the cases that the simulator has found (make sim PROFILE=mirror).

// The former source has been behind since the promotion, and not only since the failback began.
func TestLateFailbackMissesTombstone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		a, b := c.StartSite(11, 1, ""), c.StartSite(1, 1, "log.cleaner.backoff.ms=1000")
		for name, kept := range map[string]string{"late": "10000", "timely": "3600000"} {
			a.Create(name, 1, "cleanup.policy=compact", "delete.retention.ms="+kept, "segment.ms=1000", "min.cleanable.dirty.ratio=0")
			a.Write(name, "deleted=1", "kept=1")
		}
		b.MirrorFrom(a, nil)
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Promote)
		for _, value := range []string{"deleted=", "twice=1", "twice=2", "c=1", "d=1", "e=1"} {
			b.Write("late", value)
			b.Write("timely", value)
			time.Sleep(6 * time.Second)
		}
		a.MirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		awaitCommitted(a, "late", "kept=1 twice=2 c=1 d=1 e=1")
	})
}

func TestMirrorWithCorruptOnlyReplica(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c", "d")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Kill(1)
		target.Node(1).EmptyJournal()
		target.CorruptSecondBatch(1, "t")
		target.Start(1)
		target.AwaitFailure("offsets 1 to 1 are corrupt")
		target.Want("promotion", strings.Contains(promotionError(target), "corrupt"), true)
		target.Mirror(mirroring.Recover)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

// A power loss leaves a hole where the ABORT marker was, and the source is unreachable. The next COMMIT must not reveal the record.
func TestMirrorServesNothingPastAHole(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		const path = "/data/t-0/00000000000000000000.log"
		source.Create("t", 1)
		source.Write("t", "a")
		client := source.Transact("x", "t", new(kgo.TryAbort), "aborted")
		target.Must(client.BeginTransaction())
		target.Must(harness.WriteWith(target.Context(), client, "t", "committed"))
		target.Must(client.EndTransaction(target.Context(), kgo.TryCommit))
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		_, batches, _ := target.Fetch(topic.Partition{Topic: "t"}, 0)
		target.Kill(1)
		target.Node(1).EmptyJournal()
		clear(batches[2])
		disk := target.Node(1).Disk
		target.Must(disk.Remove("/data/gregor-clean-state")) // it says that every record was synced
		target.Must(vfs.WriteFileAtomic(disk, "/data/recovery-point-offset-checkpoint", []byte("0\n0\n")))
		target.Must(vfs.WriteFileAtomic(disk, path, slices.Concat(batches...)))
		target.Must(vfs.WriteFileAtomic(disk, strings.TrimSuffix(path, "log")+"txnindex", nil))
		heal := target.CutFrom(source)
		target.Start(1)
		target.Want("without the source", target.Committed("t"), "a")
		heal()
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

// The fetches of other partitions succeed while one finds out where the source's log starts. That one is not current meanwhile.
func TestMirrorIsNotCurrentWhileItSkips(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 2)
		source.Write("t", "a")
		target.MirrorFrom(source, delayOf(0))
		target.AwaitCaughtUp()
		target.Link(1, 11).Cut()
		time.Sleep(time.Second) // the source responds to the last fetch
		source.Write("t", "b", "c", "d")
		source.Must(source.DeleteBefore("t", 3))
		target.Link(1, 11).Heal()
		target.Link(1, 11).SetDelay(func() time.Duration { return time.Second })
		time.Sleep(time.Second / 2)
		p := target.Status().Topics[0].Partitions[0]
		target.Want("verified, and the log end", []any{p.Verified, p.LogEnd}, "[false 1]")
		target.Link(1, 11).SetDelay(nil)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")
	})
}

// A leader that is cut off from its cluster has a shorter log and old metadata. That is no truncation of the source.
func TestMirrorReachesDeposedLeader(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.LeadWith("t", 13)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Stop(1)
		for _, other := range []int{11, 12} {
			source.Link(13, other).Cut()
			source.Link(other, 13).Cut()
		}
		time.Sleep(10 * time.Second)
		majority := &harness.Site{TestCluster: source.TestCluster, Nodes: []int{11, 12}}
		majority.Write("t", "b", "c")
		target.Link(1, 13).SetRefusing(true)
		target.Start(1)
		target.AwaitStatus(func(m mirroring.Mirror) bool { return m.Records == 3 })
		target.Stop(1)
		for _, node := range source.Nodes {
			target.Link(1, node).SetRefusing(node != 13)
		}
		target.Start(1)
		time.Sleep(10 * time.Second)
		m := target.Status()
		target.Want("state, and an unknown lag", []any{m.State, m.Lag.Records == nil}, "[mirroring true]")
		target.Link(1, 11).SetRefusing(false)
		target.Link(1, 12).SetRefusing(false)
		majority.Write("t", "d")
		target.AwaitStatus(func(m mirroring.Mirror) bool { return m.Records == 4 })
		target.Network.Heal()
	})
}

// The source may be lost right after a recovery, so the groups must not wait for the next periodic copy.
func TestMirrorRecoveryMovesGroupsBack(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		restore := snapshot(source)
		source.Write("t", "b", "c")
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 3, -1)
		source.Admin(func(a *kadm.Client) { source.Must(a.CommitAllOffsets(source.Context(), "g", offsets)) })
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		restore()
		target.AwaitFailure("truncated or restored")
		target.Mirror(mirroring.Recover)
		source.Kill(11)
		target.Mirror(mirroring.Failover)
		target.Admin(func(a *kadm.Client) {
			fetched, err := a.FetchOffsets(target.Context(), "g")
			target.Must(err)
			target.Want("offset", fetched["t"][0].At, 1)
		})
	})
}
