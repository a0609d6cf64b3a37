package mirrors

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func endDrill(s *harness.Site) *mirroring.DrillEnd {
	s.Helper()
	e := s.Mirror(mirroring.EndDrill).DrillEnd
	s.Want("the end of the drill", []any{e.Done, e.Waiting}, "[true []]")
	return e
}

func wantActionRejected(s *harness.Site, action mirroring.Action, text string) {
	s.Helper()
	s.WantOne([]string{s.TryMirror(mirroring.Request{Action: action, Execute: true}).Error}, text)
}

func TestDrillLeavesNothing(t *testing.T) {
	harness.WithSites(t, 1, 3, func(a, b *harness.Site) {
		a.Create("t", 2)
		a.Create("empty", 1)
		a.Create("table", 1, "cleanup.policy=compact")
		a.Write("t", "1")
		a.Write("table", "k=real")
		b.MirrorFrom(a, nil)
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Drill)
		b.SetTopicConfig("t", "retention.ms", "1")
		b.SetTopicConfig("table", "segment.ms", "1000")
		for range 3 {
			b.Write("table", "k=drill")
			b.Write("empty", "drill")
			time.Sleep(2 * time.Minute)
		}
		b.Create("new", 1)
		a.Create("new", 1)
		a.Write("new", "real")
		b.Want("DeleteRecords is rejected", errors.Is(b.DeleteBefore("t", 1), kerr.PolicyViolation), true)
		b.Admin(func(client *kadm.Client) {
			_, err := client.DeleteTopic(b.Context(), "t")
			b.Want("the deletion is rejected", errors.Is(err, kerr.PolicyViolation), true)
		})
		for _, action := range []mirroring.Action{mirroring.Failover, mirroring.Promote, mirroring.Delete} {
			wantActionRejected(b, action, "is in a drill")
		}
		back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.Addresses(), Topics: "t", Failback: true}}
		a.WantOne([]string{a.TryMirror(back).Error}, "needs no failback")
		b.Want("deleted", endDrill(b).Deleted, "[new]")
		b.Want("retention.ms", b.TopicConfig("t", "retention.ms"), a.TopicConfig("t", "retention.ms"))

		open := a.Transact("x", "t", nil, "2") // the second drill aborts it only until its end
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Drill)
		a.Must(open.EndTransaction(a.Context(), kgo.TryCommit))
		left := b.Transact("x", "t", nil, "drill")
		endDrill(b)
		b.Want("the drill's producer is fenced", left.EndTransaction(b.Context(), kgo.TryCommit) != nil, true)
		b.AwaitCaughtUp()
		for _, node := range b.Nodes {
			for _, name := range []string{"t", "empty", "table", "new"} {
				b.LeadWith(name, int32(node))
				b.WantCopyOf(a, name)
			}
		}
		b.Want("set aside", setAside(b), 0)
		b.Want("problems", b.Status().Problems, "[]")
	})
}

func TestFailoverAfterDrillWithoutSource(t *testing.T) {
	harness.WithSites(t, 1, 3, func(a, b *harness.Site) {
		a.Create("t", 1)
		a.Write("t", "1", "2", "3")
		a.StoreOffset("g", "t", 0, 1)
		a.ResetShares("queue", "t", 2)
		b.MirrorFrom(a, nil)
		b.AwaitCaughtUp()
		time.Sleep(15 * time.Second)
		b.Mirror(mirroring.Drill)
		a.Stop(11)
		b.Write("t", "drill")
		b.Want("shared", b.AcceptInGroup("queue", "t"), "3 drill")
		b.StoreOffset("tester", "t", 0, 4)
		member := b.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		b.Must(member.PollFetches(b.Context()).Err())
		b.Must(member.CommitUncommittedOffsets(b.Context()))

		b.WantOne(b.Mirror(mirroring.EndDrill).DrillEnd.Waiting, `waits for group "g"`)
		wantActionRejected(b, mirroring.Failover, "is in a drill")
		wantActionRejected(b, mirroring.KeepDrill, "is ending")
		b.HoldOffset("holder", "t", 4)
		member.Close()
		endDrill(b)

		b.Mirror(mirroring.Failover)
		b.Write("t", "4")
		b.Want("records", b.Committed("t"), "1 2 3 4")
		b.Want("offset", b.StoredOffsets("g")[0].At, 1)
		b.Want("offsets of the drill's group", len(b.StoredOffsets("tester")), 0)
		b.Want("shared", b.AcceptInGroup("queue", "t"), "3 4")
		b.Want("set aside", setAside(b), 0)
	})
}

func TestGroupsFollowAfterDrill(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		a.Create("t", 1)
		a.Write("t", "1", "2", "3")
		a.ResetShares("queue", "t", 0)
		b.MirrorFrom(a, nil)
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Drill)
		b.AcceptInGroup("queue", "t")
		b.StoreOffset("g", "t", 0, 3)
		a.ResetShares("queue", "t", 2)
		a.StoreOffset("g", "t", 0, 2)
		b.Node(1).Kill()
		b.Start(1)
		endDrill(b)
		b.AwaitCaughtUp()
		b.Mirror(mirroring.Failover)
		b.Want("offset", b.StoredOffsets("g")[0].At, 2)
		b.Want("shared", b.AcceptInGroup("queue", "t"), "3")
	})
}

func TestKeepDrillOfSomeTopics(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		a.Create("t", 1)
		a.Create("other", 1)
		b.MirrorFrom(a, nil)
		b.Want("error", b.TryMirror(mirroring.Request{Action: mirroring.Drill, Topics: "t.*", Execute: true}).Error, "")
		wantActionRejected(b, mirroring.Drill, "other topics")
		b.Write("t", "1", "2")
		b.Create("t2", 1)
		b.Mirror(mirroring.KeepDrill)
		endDrill(b)
		b.Must(b.DeleteBefore("t", 1))
		b.Write("t2", "kept")
		a.Write("other", "copied")
		time.Sleep(10 * time.Second)
		b.Want("records", []string{b.Committed("t"), b.Committed("other")}, "[2 copied]")
	})
}

func TestDrillEndsWithoutAReplica(t *testing.T) {
	for _, event := range []string{"nothing", "failover", "second drill", "crash"} {
		failover := event == "failover"
		t.Run(event, func(t *testing.T) {
			harness.WithSites(t, 1, 3, func(a, b *harness.Site) {
				want := map[string]string{"idle": "1", "shorter": "1 2", "equal": "1 2 3", "longer": "1 2 3 4", "empty": "2 3"}
				for name := range want {
					a.Create(name, 1)
					if name != "empty" {
						a.Write(name, "1")
					}
				}
				b.MirrorFrom(a, nil)
				awaitReady(b)
				b.Mirror(mirroring.Drill)
				began := time.Now().UnixMilli()
				for name := range want {
					b.Write(name, "drill", "drill")
				}
				time.Sleep(time.Minute)
				b.Node(3).Kill()
				time.Sleep(15 * time.Second)
				writer := a
				if failover {
					a.Stop(11)
				}
				endDrill(b)
				if failover {
					b.Want("the offsets are from before the drill", b.Mirror(mirroring.Failover).Promotion.Groups.Synced <= began, true)
					writer = b
				}
				for name, records := range want {
					writer.Write(name, strings.Fields(strings.TrimPrefix(records, "1"))...)
				}
				time.Sleep(10 * time.Second)
				switch event {
				case "second drill":
					b.Mirror(mirroring.Drill)
					endDrill(b)
					b.Start(3)
				case "crash":
					a.Stop(11)
					b.Node(1).Kill()
					b.Node(2).Kill()
					b.Start(b.Nodes...)
				default:
					b.Start(3)
				}
				for name, records := range want {
					b.LeadWith(name, 3)
					b.Want(name, b.Committed(name), records)
				}
				b.Want("set aside", setAside(b), 0)
			})
		})
	}
}

func TestDrillRejectsReadersOfTheCopy(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		a.Create("t", 1)
		a.Write("t", "1")
		b.MirrorFrom(a, nil)
		member := b.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		b.Must(member.PollFetches(b.Context()).Err())
		wantActionRejected(b, mirroring.Drill, `group "g" is reading the copy`)
		awaitReady(b)
		member.Close()
		b.Mirror(mirroring.Drill)
	})
}

// A broker continues a command that the operator has interrupted, and the checks before a drill wait for a silent source.
func TestEndOfDrillWaitsForItsBeginning(t *testing.T) {
	harness.WithSites(t, 1, 3, func(a, b *harness.Site) {
		a.Create("t", 1)
		a.Write("t", "1")
		b.MirrorFrom(a, nil)
		for _, endsAt := range b.Nodes {
			b.AwaitCaughtUp()
			heal := b.CutFrom(a)
			time.Sleep(1500 * time.Millisecond)
			began := make(chan string, 1)
			go func() { began <- b.TryMirror(mirroring.Request{Action: mirroring.Drill, Execute: true}).Error }()
			time.Sleep(500 * time.Millisecond)
			b.Want("responses to the first command", len(began), 0)
			b.Want("restored", endDrill(&harness.Site{TestCluster: b.TestCluster, Nodes: []int{endsAt}}).Restored, "[t]")
			b.Want("error of the first command", <-began, "")
			heal()
		}
		a.Write("t", "2")
		b.AwaitCaughtUp()
		b.WantCopyOf(a, "t")
	})
}
