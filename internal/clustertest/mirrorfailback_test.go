package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// failOver mirrors the topic t with one record from a to b, calls lose, and then promotes b without what a has got meanwhile.
func failOver(a, b *site, lose func()) {
	a.create("t", 1)
	a.write("t", "common")
	b.mirrorFrom(a, nil)
	b.awaitCaughtUp()
	b.mirror(mirroring.Pause)
	lose()
	b.mirror(mirroring.Failover)
	b.mirror(mirroring.Delete)
}

// Retention has left the two logs no offset in common, so nothing shows whether they have one history.
func TestFailbackWithoutCommonRecord(t *testing.T) {
	for _, c := range []struct {
		startOfA, startOfB int64
		local              bool
	}{{0, 3, false}, {0, 4, false}, {0, 4, true}, {3, 0, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			withSites(t, 1, 1, func(a, b *site) {
				failOver(a, b, func() { a.write("t", "lost", "lost") })
				b.write("t", "1", "2", "3", "4")
				a.Must(a.deleteBefore("t", c.startOfA))
				b.Must(b.deleteBefore("t", c.startOfB))
				before := a.committed("t")
				a.mirrorFrom(b, func(d *mirroring.Definition) { d.Failback, d.LocalRetention = true, c.local })
				a.awaitFailure("no record in common")
				a.want("records", a.committed("t"), before)
				a.mirror(mirroring.Recover)
				a.awaitCaughtUp()
				a.wantCopyOf(b, "t")
				a.want("records are set aside", a.setAside() > 0 || before == "", true)
			})
		})
	}
}

func TestFailbackWaitsForOpenTransactions(t *testing.T) {
	withSites(t, 1, 1, func(a, b *site) {
		var producer *kgo.Client
		failOver(a, b, func() { producer = a.transact("x", "t", nil, "open") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.addresses(), Topics: ".*", Failback: true}}
		a.want("rejected", strings.Contains(a.tryMirror(back).Error, "open transaction"), true)
		a.Must(producer.EndTransaction(a.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		a.want("error", a.tryMirror(back).Error, "")
	})
}

func TestFailbackKeepsLongerRetention(t *testing.T) {
	withSites(t, 1, 1, func(a, b *site) {
		failOver(a, b, func() { b.setTopicConfig("t", "retention.ms", "3600000") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.addresses(), Topics: ".*", Failback: true}}
		a.want("rejected", strings.Contains(a.tryMirror(back).Error, "would delete older records"), true)
		b.setTopicConfig("t", "retention.ms", a.topicConfig("t", "retention.ms"))
		a.want("error", a.tryMirror(back).Error, "")

		a.mirror(mirroring.Promote)
		a.transact("x", "t", nil, "open")
		back.Action = mirroring.Alter
		a.want("error of alter, with a transaction on a promoted topic", a.tryMirror(back).Error, "")
	})
}

func TestFailbackKeepsRecordsThatTheSourceRemoves(t *testing.T) {
	withSites(t, 1, 1, func(a, b *site) {
		failOver(a, b, func() { a.write("t", "second") })
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.addresses(), Topics: ".*", Failback: true}}
		wantRejected := func(text string) { a.wantOne([]string{a.tryMirror(back).Error}, text) }
		b.setTopicConfig("t", "cleanup.policy", "compact")
		wantRejected("cleanup.policy=compact at the source")
		b.setTopicConfig("t", "cleanup.policy", "delete")
		a.setTopicConfig("t", "cleanup.policy", "compact")
		wantRejected("cleanup.policy=delete at the source")
		a.setTopicConfig("t", "cleanup.policy", "delete")

		b.Must(b.deleteBefore("t", 1))
		wantRejected("the source has deleted the offsets 0 to 0")
		back.Definition.LocalRetention = true
		a.want("error with local retention", a.tryMirror(back).Error, "")
		time.Sleep(time.Minute)
		a.want("records", a.committed("t"), "common second")
	})
}

// One group exists only on the former source, and another still has a member there.
func TestFailbackCorrectsEarlierGroups(t *testing.T) {
	withSites(t, 1, 1, func(a, b *site) {
		failOver(a, b, func() {
			a.write("t", "lost", "lost")
			a.storeOffset("only", "t", 0, 3)
			a.storeOffset("member", "t", 0, 0)
		})
		member := a.kafka(kgo.ConsumerGroup("member"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		a.Must(member.PollFetches(a.Context()).Err())
		b.write("t", "1", "2", "3", "4")
		b.storeOffset("member", "t", 0, 5)
		a.mirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		a.awaitFailure("before the failback")
		a.mirror(mirroring.Recover)
		a.awaitCaughtUp()
		a.want("offsets", []int64{a.storedOffsets("only")[0].At, a.storedOffsets("member")[0].At}, "[1 5]")
		member.Close()

		b.admin(func(client *kadm.Client) {
			_, err := client.DeleteGroup(b.Context(), "member")
			b.Must(err)
		})
		a.Node(11).Kill()
		a.Start(11)
		a.awaitCaughtUp()
		a.want("an offset from after the recovery", a.storedOffsets("member")[0].At, 5)
	})
}
