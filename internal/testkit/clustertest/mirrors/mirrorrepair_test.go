package mirrors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withShortTombstones runs a test whose source soon removes the tombstones of topic t. The target's cleaner does not run.
func withShortTombstones(t *testing.T, targetNodes int, test func(source, target *harness.Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source, target := c.StartSite(11, 1, "log.cleaner.backoff.ms=1000"), c.StartSite(1, targetNodes, "log.cleaner.backoff.ms=86400000")
		source.Create("t", 1, "cleanup.policy=compact", "delete.retention.ms=2000", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		test(source, target)
	})
}

// expireTombstones leaves the records a=1 to e=1.
func expireTombstones(source *harness.Site) {
	writeSlowly(source, "t", "a=1", "b=1", "c=1", "d=1", "e=1")
}

func awaitCommitted(s *harness.Site, name, want string) {
	s.Helper()
	s.Poll(time.Second, 3*time.Minute, func() error {
		if got := s.Committed(name); got != want {
			return fmt.Errorf("got the records %.300q, want %.300q", got, want)
		}
		return nil
	})
}

// writeBulk writes about 1 MB in batches of several records, of which compaction removes each tenth.
func writeBulk(source *harness.Site) {
	client := source.Kafka(kgo.ProducerBatchMaxBytes(20_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var records []*kgo.Record
	for i := range 1000 {
		records = append(records, &kgo.Record{Topic: "t", Key: fmt.Append(nil, i-i%10/9), Value: fmt.Appendf(nil, "%d%1000s", i, "x")})
	}
	source.Must(client.ProduceSync(source.Context(), records...).FirstErr())
}

func throttled(d *mirroring.Definition) { d.BytesPerSecond = 10_000 }

// The comparison takes longer than delete.retention.ms too, and has several steps.
func TestSlowFirstCopyEnds(t *testing.T) {
	withShortTombstones(t, 1, func(source, target *harness.Site) {
		writeBulk(source)
		expireTombstones(source)
		target.MirrorFrom(source, throttled)
		time.Sleep(10 * time.Second)
		writeSlowly(source, "t", "3=")
		expireTombstones(source)
		target.AwaitCaughtUp()
		awaitCommitted(target, "t", source.Committed("t"))
		time.Sleep(2 * time.Minute)
		target.Mirror(mirroring.Promote)
	})
}

func TestRepairOfStoppedFollowerAfterFailover(t *testing.T) {
	withShortTombstones(t, 3, func(source, target *harness.Site) {
		source.Write("t", "deleted=1", "kept=1")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.LeadWith("t", 1)
		target.Stop(3)
		target.Mirror(mirroring.Pause)
		source.Write("t", "deleted=")
		expireTombstones(source)
		target.Mirror(mirroring.Resume)
		const want = "kept=1 a=1 b=1 c=1 d=1 e=1"
		awaitCommitted(target, "t", want)
		source.Stop(source.Nodes...)
		target.Mirror(mirroring.Failover)
		target.Start(3)
		for _, node := range []int32{3, 2} {
			target.LeadWith("t", node)
			awaitCommitted(target, "t", want)
		}
	})
}

// The source has removed the records and the markers of both transactions, and only one of the producers continues.
func TestRepairEndsTransactionsWithoutMarkers(t *testing.T) {
	withShortTombstones(t, 3, func(source, target *harness.Site) {
		source.Transact("early", "t", new(kgo.TryAbort), "early=1")
		continuing, gone, kept := source.Transact("x", "t", nil, "aborted=1"), source.Transact("y", "t", nil, "a=0"), source.Transact("z", "t", nil, "kept=1")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Stop(target.Nodes...)
		source.Must(continuing.EndTransaction(source.Context(), kgo.TryAbort))
		source.Must(gone.EndTransaction(source.Context(), kgo.TryCommit))
		source.Must(kept.EndTransaction(source.Context(), kgo.TryCommit))
		source.Must(continuing.BeginTransaction())
		source.Must(harness.WriteWith(source.Context(), continuing, "t", "next=1"))
		source.Must(continuing.EndTransaction(source.Context(), kgo.TryCommit))
		source.RestartWith("log.cleaner.backoff.ms=1000 producer.id.expiration.ms=1000 producer.id.expiration.check.interval.ms=1000")
		expireTombstones(source)
		expireTombstones(source)
		writeSlowly(source, "t", "f=1")
		for range 2 {
			target.Start(target.Nodes...)
			for _, node := range target.Nodes {
				target.LeadWith("t", int32(node))
				target.AwaitCaughtUp()
				target.Want("records", target.Committed("t"), "kept=1 next=1 a=1 b=1 c=1 d=1 e=1 f=1")
			}
			for _, found := range target.Mirror(mirroring.Verify).Comparisons {
				target.Want("comparison", found.Difference+found.Error, "")
			}
			target.Stop(target.Nodes...)
		}
	})
}

// The source replaces a key after the copy has reached the end of the range to repair, and fails before the new value is copied.
func TestRepairKeepsKeyUntilItsSuccessorIsCopied(t *testing.T) {
	withShortTombstones(t, 1, func(source, target *harness.Site) {
		source.Write("t", "key=old", "deleted=1")
		target.MirrorFrom(source, throttled)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.Write("t", "deleted=")
		expireTombstones(source)
		bulk := func(prefix string, n int) {
			client := source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for i := range n {
				source.Must(harness.WriteWith(source.Context(), client, "t", fmt.Sprintf("%s%d=%50000s", prefix, i, "x")))
			}
		}
		bulk("before", 5)
		target.Mirror(mirroring.Resume)
		time.Sleep(3 * time.Second)
		bulk("after", 50)
		writeSlowly(source, "t", "key=new", "f=1", "g=1")
		time.Sleep(150 * time.Second)
		source.Stop(source.Nodes...)
		target.Mirror(mirroring.Failover)
		records := target.Committed("t")
		target.Want("the old and the new value", []bool{strings.Contains(records, "key=old"), strings.Contains(records, "key=new")}, []bool{true, false})
	})
}

func TestRepairKeepsRecordsBelowTheSourcesStart(t *testing.T) {
	withShortTombstones(t, 1, func(source, target *harness.Site) {
		source.SetTopicConfig("t", "cleanup.policy", "compact,delete")
		source.Write("t", "purged=1", "deleted=1", "kept=1")
		target.MirrorFrom(source, delayOf(time.Hour))
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.Must(source.DeleteBefore("t", 1))
		source.Write("t", "deleted=")
		expireTombstones(source)
		target.Mirror(mirroring.Resume)
		awaitCommitted(target, "t", "purged=1 kept=1 a=1 b=1 c=1 d=1 e=1")
	})
}
