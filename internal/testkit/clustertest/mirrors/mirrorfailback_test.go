package mirrors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// failOver mirrors the topic t with one record from a to b, calls lose, and then promotes b without what a has got meanwhile.
func failOver(a, b *harness.Site, lose func()) {
	a.Create("t", 1)
	a.Write("t", "common")
	b.MirrorFrom(a, nil)
	b.AwaitCaughtUp()
	b.Mirror(mirroring.Pause)
	lose()
	b.Mirror(mirroring.Failover)
	b.Mirror(mirroring.Delete)
}

// Retention has left the two logs no offset in common, so nothing shows whether they have one history.
func TestFailbackWithoutCommonRecord(t *testing.T) {
	for _, c := range []struct {
		startOfA, startOfB int64
		local              bool
	}{{0, 3, false}, {0, 4, false}, {0, 4, true}, {3, 0, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
				failOver(a, b, func() { a.Write("t", "lost", "lost") })
				b.Write("t", "1", "2", "3", "4")
				a.Must(a.DeleteBefore("t", c.startOfA))
				b.Must(b.DeleteBefore("t", c.startOfB))
				before := a.Committed("t")
				a.MirrorFrom(b, func(d *mirroring.Definition) { d.Failback, d.LocalRetention = true, c.local })
				if before != "" { // an empty log recovers by itself
					a.AwaitFailure("no record in common")
					a.Want("records", a.Committed("t"), before)
					a.Mirror(mirroring.Recover)
				}
				a.AwaitCaughtUp()
				a.WantCopyOf(b, "t")
				a.Want("records are set aside", setAside(a) > 0, before != "")
			})
		})
	}
}

func TestFailbackWaitsForOpenTransactions(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		var producer *kgo.Client
		failOver(a, b, func() { producer = a.Transact("x", "t", nil, "open") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.Addresses(), Topics: ".*", Failback: true}}
		a.Want("rejected", strings.Contains(a.TryMirror(back).Error, "open transaction"), true)
		a.Must(producer.EndTransaction(a.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		a.Want("error", a.TryMirror(back).Error, "")
	})
}

func TestFailbackKeepsLongerRetention(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		failOver(a, b, func() { b.SetTopicConfig("t", "retention.ms", "3600000") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.Addresses(), Topics: ".*", Failback: true}}
		a.Want("rejected", strings.Contains(a.TryMirror(back).Error, "would delete records that this cluster keeps"), true)
		b.SetTopicConfig("t", "retention.ms", a.TopicConfig("t", "retention.ms"))
		a.Want("error", a.TryMirror(back).Error, "")

		a.Mirror(mirroring.Promote)
		a.Transact("x", "t", nil, "open")
		back.Action = mirroring.Alter
		a.Want("error of alter, with a transaction on a promoted topic", a.TryMirror(back).Error, "")
	})
}

func TestFailbackKeepsRecordsThatTheSourceRemoves(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		failOver(a, b, func() { a.Write("t", "second") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.Addresses(), Topics: ".*", Failback: true}}
		wantRejected := func(text string) { a.WantOne([]string{a.TryMirror(back).Error}, text) }
		b.SetTopicConfig("t", "cleanup.policy", "compact")
		wantRejected("cleanup.policy=delete here, but compact at the source")
		b.SetTopicConfig("t", "cleanup.policy", "delete")
		a.SetTopicConfig("t", "cleanup.policy", "compact")
		wantRejected("cleanup.policy=compact here, but delete at the source")
		a.SetTopicConfig("t", "cleanup.policy", "delete")

		b.Must(b.DeleteBefore("t", 1))
		delayOf(0)(back.Definition)
		wantRejected("the source has deleted the offsets 0 to 0")
		back.Definition.DelayMs = nil
		a.Want("error with a delay", a.TryMirror(back).Error, "")
		time.Sleep(time.Minute)
		a.Want("records", a.Committed("t"), "common second")
	})
}

// One group exists only on the former source, and another still has a member there.
func TestFailbackCorrectsEarlierGroups(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		failOver(a, b, func() {
			a.Write("t", "lost", "lost")
			a.StoreOffset("only", "t", 0, 3)
			a.StoreOffset("member", "t", 0, 0)
		})
		member := a.Kafka(kgo.ConsumerGroup("member"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		a.Must(member.PollFetches(a.Context()).Err())
		b.Write("t", "1", "2", "3", "4")
		b.StoreOffset("member", "t", 0, 5)
		a.MirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		a.AwaitFailure("before the failback")
		a.Mirror(mirroring.Recover)
		a.AwaitCaughtUp()
		a.Want("offsets", []int64{a.StoredOffsets("only")[0].At, a.StoredOffsets("member")[0].At}, "[1 5]")
		member.Close()

		b.Admin(func(client *kadm.Client) {
			_, err := client.DeleteGroup(b.Context(), "member")
			b.Must(err)
		})
		a.Node(11).Kill()
		a.Start(11)
		a.AwaitCaughtUp()
		a.Want("an offset from after the recovery", a.StoredOffsets("member")[0].At, 5)
	})
}

// Kafka Streams purges its repartition topics up to the last commit marker, on whichever cluster it runs.
func TestFailbackOfPurgedTopics(t *testing.T) {
	harness.WithSites(t, 3, 3, func(a, b *harness.Site) {
		failback := func(d *mirroring.Definition) { d.Failback = true }
		process := func(s *harness.Site, end int64) {
			s.Transact("x", "t", new(kgo.TryCommit), "record").Close()
			s.Must(s.DeleteBefore("t", end))
		}
		a.Create("t", 1, "retention.ms=-1")
		a.Create("pinned", 1)
		b.MirrorFrom(a, nil)
		b.SetTopicConfig("pinned", "retention.ms", "-1")
		process(a, 1)
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Failover)
		b.Mirror(mirroring.Delete)
		process(b, -1)
		a.MirrorFrom(b, failback)
		a.AwaitCaughtUp()
		a.Mirror(mirroring.Promote)
		a.Mirror(mirroring.Delete)
		a.SetTopicConfig("pinned", "retention.ms", "3600000")
		process(a, -1)
		a.Write("t", "last")
		b.MirrorFrom(a, failback)
		b.AwaitCaughtUp()
		b.Want("records", b.Committed("t"), "last")
		b.Want("override", b.TopicConfig("pinned", "retention.ms"), "-1")
		b.Want("set aside", setAside(a)+setAside(b), 0)
	})
}
