package mirrors

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func promotionError(s *harness.Site) string {
	s.Helper()
	return s.TryMirror(mirroring.Request{Action: mirroring.Promote, Execute: true}).Error
}

func wantObstacle(s *harness.Site, text string) {
	s.Helper()
	if got := promotionError(s); !strings.Contains(got, text) {
		s.Fatalf("promote: got the error %q, want one with %q", got, text)
	}
	s.Want("state", s.Status().State, mirroring.Mirroring)
}

// Kafka never has a marker in a topic without transactions, and kafka-go would deliver one as a record.
func TestConsumersGetNoMarkersOfAPromotion(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Must(harness.WriteWith(source.Context(), source.Kafka(), "t", "copied"))
		_, _, err := target.Kafka().ProducerID(target.Context()) // so that both clusters have issued the same ID
		target.Must(err)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Failover)
		time.Sleep(5 * time.Second)
		fetch := func(offset int64) string {
			p := harness.Request[*kmsg.FetchResponse](target.TestCluster, target.Running(), 9092, 12, harness.FetchRequest(harness.T0, offset)).Topics[0].Partitions[0]
			var bases []int64
			for b := range record.Batches(p.RecordBatches) {
				bases = append(bases, b.BaseOffset())
			}
			return fmt.Sprint(bases, " of ", p.HighWatermark)
		}
		target.Want("batches with the markers", len(target.Batches(target.Running(), harness.T0)), 3)
		target.Want("before a write", fetch(0), "[0] of 1")
		target.Must(harness.WriteWith(target.Context(), target.Kafka(), "t", "new"))
		target.Want("after a write", fetch(0)+", "+fetch(1), "[0] of 4, [3] of 4")
	})
}

func TestPlannedPromotion(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1, "retention.ms=120000")
		target.MirrorFrom(source, nil)
		open := source.Transact("a", "t", nil, "a")
		wantObstacle(target, "open transaction")
		source.Must(open.EndTransaction(source.Context(), kgo.TryCommit))

		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for client := source.Kafka(); ; {
				select {
				case <-stop:
					return
				case <-time.After(300 * time.Millisecond):
					_ = harness.WriteWith(source.Context(), client, "t", "load") // the promotion's error shows that it has worked
				}
			}
		}()
		wantObstacle(target, "still being written to")
		close(stop)
		<-stopped
		heal := target.CutFrom(source)
		wantObstacle(target, "use gregor mirror failover")
		heal()

		source.Create("new", 2)
		source.Write("new", "last")
		target.Mirror(mirroring.Promote)
		target.WantCopyOf(source, "t")
		target.WantCopyOf(source, "new")
		target.Write("new", "own")
		target.Want("records", target.Committed("new"), "last own")
		target.Mirror(mirroring.Promote)
		target.WantHealth(1, true, "")

		source.Write("t", "forgotten producer")
		source.Create("later", 1)
		time.Sleep(3 * time.Minute)
		target.WantProblem("promoted partitions that the source has written to: 1")
		source.Admin(func(a *kadm.Client) {
			_, err := a.CreatePartitions(source.Context(), 1, "new")
			source.Must(err)
		})
		time.Sleep(10 * time.Second)
		target.WantOne(target.Status().Problems, "new-2: the source has added it since the promotion")
		target.Want("topics", target.Status().NumTopics, 2)
		target.Want("records after retention.ms", target.Committed("t"), "")
		target.Mirror(mirroring.Delete)
		target.WantHealth(1, true, "")
	})
}

// Redpanda pull request 31659. Both clusters have issued the producer IDs 0 and 1 before the mirror exists.
func TestPromotionWithEqualProducerIDs(t *testing.T) {
	harness.WithSites(t, 3, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.Create("own", 1)
		idOf := func(client *kgo.Client) int64 {
			id, _, err := client.ProducerID(source.Context())
			source.Must(err)
			return id
		}
		early, earlyTxn := target.Kafka(), target.Transact("x", "own", new(kgo.TryCommit), "own")
		for taken := map[int64]bool{}; !taken[idOf(early)] || !taken[idOf(earlyTxn)]; {
			client := source.Kafka(kgo.TransactionalID(fmt.Sprint("p", len(taken))))
			if id := idOf(client); id == idOf(early) || id == idOf(earlyTxn) {
				source.Must(client.BeginTransaction())
				source.Must(harness.WriteWith(source.Context(), client, "t", "s", "s"))
				source.Must(client.EndTransaction(source.Context(), kgo.TryCommit))
			}
			taken[idOf(client)] = true
			client.Close()
		}
		continuing := source.Kafka()
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t" })
		target.Want("a new producer's ID is high", idOf(target.Kafka()) > 1<<40 && idOf(continuing) < 1<<40, true)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Failover)
		want := "s s s s"
		for _, node := range target.Nodes {
			target.LeadWith("t", int32(node))
			target.Must(harness.WriteWith(target.Context(), early, "t", "early"))
			target.Must(earlyTxn.BeginTransaction())
			target.Must(harness.WriteWith(target.Context(), earlyTxn, "t", "txn"))
			target.Must(earlyTxn.EndTransaction(target.Context(), kgo.TryCommit))
			target.Write("t", "new")
			want += " early txn new"
		}
		target.Want("records", target.Committed("t"), want)
	})
}

// A replica that was added after the source had deleted a producer's records does not know that producer. The others still do.
func TestPromotionByReplicaWithFewerProducers(t *testing.T) {
	for _, open := range []bool{false, true} { // an open transaction makes the promotion write a marker
		t.Run(fmt.Sprint("marker=", open), func(t *testing.T) {
			harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
				source.Create("t", 1)
				early, copied := target.Kafka(), source.Kafka()
				earlyID, _, err := early.ProducerID(target.Context())
				target.Must(err)
				source.Must(harness.WriteWith(source.Context(), copied, "t", "deleted", "deleted"))
				copiedID, _, err := copied.ProducerID(source.Context())
				source.Must(err)
				target.Want("producer ID", earlyID, copiedID)
				source.Write("t", "kept")
				target.MirrorFrom(source, func(d *mirroring.Definition) { d.Topics, d.DelayMs = "t", new(int64(0)) })
				target.AwaitCaughtUp()
				source.Must(source.DeleteBefore("t", 2))
				if open {
					source.Transact("x", "t", nil, "aborted")
				}
				target.AwaitCaughtUp()
				for _, replicas := range [][]int32{{1, 2}, {1, 2, 3}} {
					target.Must(target.Reassign(1, "t", replicas))
					target.AwaitReassigned(1, time.Minute)
				}
				target.LeadWith("t", 3)
				target.AwaitCaughtUp()
				target.Mirror(mirroring.Failover)
				target.Mirror(mirroring.Delete)
				target.LeadWith("t", 1)
				target.Must(harness.WriteWith(target.Context(), early, "t", "early"))
				target.Want("records", target.Committed("t"), "kept early")
			})
		})
	}
}

// Transaction a commits after b has begun, so a truncation to the last stable offset would reopen it.
func TestFailoverAbortsOpenTransactions(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		a := source.Transact("a", "t", nil, "a")
		source.Transact("b", "t", nil, "b")
		source.Must(a.EndTransaction(source.Context(), kgo.TryCommit))
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.Write("t", "lost")
		time.Sleep(10 * time.Second)
		source.Node(11).Kill()
		time.Sleep(time.Minute)
		p := target.Mirror(mirroring.Failover).Promotion.Topics[0].Partitions[0]
		target.Want("report", []any{p.State, p.LogEnd, p.SourceEnd, time.Since(time.UnixMilli(p.LastContact)) > time.Minute, len(p.Transactions), p.Transactions[0].FirstOffset},
			"[promoted 3 4 true 1 1]")
		target.Write("t", "new")
		target.Want("records", target.Committed("t"), "a new")
		p = target.TryMirror(mirroring.Request{Action: mirroring.Failover}).Promotion.Topics[0].Partitions[0]
		target.Want("a later report", []any{p.LogEnd, p.SourceEnd, show(p.Lag.Records)}, "[3 -1 unknown]")
		target.WantHealth(1, true, "")
	})
}

func TestPromotionResumesAfterCrash(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Transact("a", "t", nil, "open")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.Node(11).Kill()
		target.LeadWith("t", 1)
		target.SetTopicConfig("t", "min.insync.replicas", "3")
		target.Stop(3)
		target.Want("done without enough replicas", target.TryMirror(mirroring.Request{Action: mirroring.Failover, Execute: true}).Promotion.Done, false)
		target.WantProblem("promotion is not complete")
		target.WantCode("Produce", target.ProduceBatch(1, 0), kerr.NotEnoughReplicas)
		target.Node(1).Kill()
		target.Node(2).Kill()
		target.Start(1, 2, 3)
		m := target.AwaitStatus(func(m mirroring.Mirror) bool { return m.State == mirroring.Promoted })
		target.Want("aborted transactions", len(m.Topics[0].Partitions[0].Transactions), 1)
		target.Write("t", "new")
		target.Want("records", target.Committed("t"), "new")
	})
}

// franz-go issue 119 and librdkafka issue 4796: a client must never see a lower leader epoch.
func TestFailback(t *testing.T) {
	for _, tail := range []bool{false, true} {
		t.Run(fmt.Sprint("with lost records ", tail), func(t *testing.T) {
			harness.WithSites(t, 3, 3, func(a, b *harness.Site) {
				a.Create("t", 1)
				a.Transact("x", "t", new(kgo.TryAbort), "aborted")
				a.Write("t", "first")
				b.MirrorFrom(a, nil)
				b.AwaitCaughtUp()
				back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.Addresses(), Topics: ".*"}}
				a.Want("without --failback", strings.Contains(a.TryMirror(back).Error, "use --failback"), true)
				back.Definition.Failback = true
				a.Want("a cycle", strings.Contains(a.TryMirror(back).Error, "promote it there first"), true)

				epoch, want := int32(0), "first"
				for round, from, to := 0, a, b; round < 3; round, from, to = round+1, to, from {
					heal := to.CutFrom(from)
					if tail {
						from.Write("t", "lost")
					}
					to.Mirror(mirroring.Failover)
					to.Mirror(mirroring.Delete)
					heal()
					to.Want("the leader epoch has grown", to.FirstPartition(to.Running(), "t").LeaderEpoch > max(epoch, from.FirstPartition(from.Running(), "t").LeaderEpoch), true)
					epoch = to.FirstPartition(to.Running(), "t").LeaderEpoch
					to.Transact("z", "t", new(kgo.TryCommit), fmt.Sprint(round))
					want += fmt.Sprint(" ", round)

					_, before, _ := from.Fetch(topic.Partition{Topic: "t"}, 0)
					from.MirrorFrom(to, func(d *mirroring.Definition) { d.Failback = true })
					from.Want("Produce", errors.Is(harness.WriteWith(from.Context(), from.Kafka(), "t", "x"), kerr.PolicyViolation), true)
					if tail {
						from.AwaitFailure("records from before the failback")
						r := from.Mirror(mirroring.Recover).Recoveries[0]
						from.Want("set aside", []any{r.Keep, r.End}, []any{before[len(before)-1].BaseOffset(), before[len(before)-1].NextOffset()})
					}
					from.AwaitCaughtUp()
					from.WantCopyOf(to, "t")
					from.Want("records", from.Committed("t"), want)
					from.Want("problems", from.Status().Problems, "[]")
				}
				a.Want("nothing is set aside", setAside(a)+setAside(b) == 0, !tail)
			})
		})
	}
}

// A failback and a promotion raise the epoch of a third cluster's source by more than the margin (review of KIP-1279).
func TestMirrorRaisesItsEpoch(t *testing.T) {
	harness.WithSites(t, 1, 1, func(a, b *harness.Site) {
		third := a.StartSite(21, 3, "")
		a.Create("t", 1)
		a.Write("t", "first")
		third.MirrorFrom(a, nil)
		b.MirrorFrom(a, nil)
		b.Mirror(mirroring.Promote)
		b.Write("t", "second")
		a.MirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		a.Mirror(mirroring.Promote)
		a.Write("t", "third")
		third.AwaitCaughtUp()
		third.WantCopyOf(a, "t")
		third.Want("margin", third.FirstPartition(21, "t").LeaderEpoch-a.FirstPartition(11, "t").LeaderEpoch >= 7500, true)
		third.Want("directories set aside", setAside(third), 0)
	})
}

func TestPromotionInParts(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		target.Want("done", target.TryMirror(mirroring.Request{Action: mirroring.Promote, Topics: "t", Execute: true}).Promotion.Done, true)
		source.Create("u", 1)
		source.Write("u", "new")
		target.Mirror(mirroring.Promote)
		target.Want("a topic that was not found yet", target.Committed("u"), "new")
	})
}

func TestPromotionWarnsAboutRunningGroups(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		source.StoreOffset("stopped", "t", 0, 1)
		member := source.Kafka(kgo.ConsumerGroup("running"), kgo.ConsumeTopics("t"))
		source.Must(member.CommitRecords(source.Context(), member.PollFetches(source.Context()).Records()...))
		target.MirrorFrom(source, nil)
		warnings := strings.Join(target.Mirror(mirroring.Promote).Promotion.Warnings, "\n")
		target.Want(warnings, strings.Contains(warnings, `members at the source: 1, the first is "running"`), true)
		member.Close()
	})
}
