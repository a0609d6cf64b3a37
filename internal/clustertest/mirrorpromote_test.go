package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/topic"
)

func (s *site) promotionError() string {
	s.Helper()
	return s.tryMirror(mirroring.Request{Action: mirroring.Promote, Execute: true}).Error
}

func (s *site) wantObstacle(text string) {
	s.Helper()
	if got := s.promotionError(); !strings.Contains(got, text) {
		s.Fatalf("promote: got the error %q, want one with %q", got, text)
	}
	s.want("state", s.status().State, mirroring.Mirroring)
}

func TestPlannedPromotion(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1, "retention.ms=120000")
		target.mirrorFrom(source, nil)
		open := source.transact("a", "t", nil, "a")
		target.wantObstacle("open transaction")
		source.Must(open.EndTransaction(source.Context(), kgo.TryCommit))

		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for client := source.kafka(); ; {
				select {
				case <-stop:
					return
				case <-time.After(300 * time.Millisecond):
					_ = writeWith(source.Context(), client, "t", "load") // the promotion's error shows that it has worked
				}
			}
		}()
		target.wantObstacle("still being written to")
		close(stop)
		<-stopped
		heal := target.cutFrom(source)
		target.wantObstacle("use gregor mirror failover")
		heal()

		source.create("new", 2)
		source.write("new", "last")
		target.mirror(mirroring.Promote)
		target.wantCopyOf(source, "t")
		target.wantCopyOf(source, "new")
		target.write("new", "own")
		target.want("records", target.committed("new"), "last own")
		target.mirror(mirroring.Promote)
		target.wantHealth(1, true, "")

		source.write("t", "forgotten producer")
		source.create("later", 1)
		time.Sleep(3 * time.Minute)
		target.wantProblem("promoted partitions that the source has written to: 1")
		source.admin(func(a *kadm.Client) {
			_, err := a.CreatePartitions(source.Context(), 1, "new")
			source.Must(err)
		})
		time.Sleep(10 * time.Second)
		target.wantOne(target.status().Problems, "new-2: the source has added it since the promotion")
		target.want("topics", target.status().NumTopics, 2)
		target.want("records after retention.ms", target.committed("t"), "")
		target.mirror(mirroring.Delete)
		target.wantHealth(1, true, "")
	})
}

// Redpanda pull request 31659. Both clusters have issued the producer IDs 0 and 1 before the mirror exists.
func TestPromotionWithEqualProducerIDs(t *testing.T) {
	withSites(t, 3, 3, func(source, target *site) {
		source.create("t", 1)
		target.create("own", 1)
		idOf := func(client *kgo.Client) int64 {
			id, _, err := client.ProducerID(source.Context())
			source.Must(err)
			return id
		}
		early, earlyTxn := target.kafka(), target.transact("x", "own", new(kgo.TryCommit), "own")
		for taken := map[int64]bool{}; !taken[idOf(early)] || !taken[idOf(earlyTxn)]; {
			client := source.kafka(kgo.TransactionalID(fmt.Sprint("p", len(taken))))
			if id := idOf(client); id == idOf(early) || id == idOf(earlyTxn) {
				source.Must(client.BeginTransaction())
				source.Must(writeWith(source.Context(), client, "t", "s", "s"))
				source.Must(client.EndTransaction(source.Context(), kgo.TryCommit))
			}
			taken[idOf(client)] = true
			client.Close()
		}
		continuing := source.kafka()
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t" })
		target.want("a new producer's ID is high", idOf(target.kafka()) > 1<<40 && idOf(continuing) < 1<<40, true)
		target.awaitCaughtUp()
		target.mirror(mirroring.Failover)
		want := "s s s s"
		for _, node := range target.nodes {
			target.leadWith("t", int32(node))
			target.Must(writeWith(target.Context(), early, "t", "early"))
			target.Must(earlyTxn.BeginTransaction())
			target.Must(writeWith(target.Context(), earlyTxn, "t", "txn"))
			target.Must(earlyTxn.EndTransaction(target.Context(), kgo.TryCommit))
			target.write("t", "new")
			want += " early txn new"
		}
		target.want("records", target.committed("t"), want)
	})
}

// A replica that was added after the source had deleted a producer's records does not know that producer. The others still do.
func TestPromotionByReplicaWithFewerProducers(t *testing.T) {
	for _, open := range []bool{false, true} { // an open transaction makes the promotion write a marker
		t.Run(fmt.Sprint("marker=", open), func(t *testing.T) {
			withSites(t, 1, 3, func(source, target *site) {
				source.create("t", 1)
				early, copied := target.kafka(), source.kafka()
				earlyID, _, err := early.ProducerID(target.Context())
				target.Must(err)
				source.Must(writeWith(source.Context(), copied, "t", "deleted", "deleted"))
				copiedID, _, err := copied.ProducerID(source.Context())
				source.Must(err)
				target.want("producer ID", earlyID, copiedID)
				source.write("t", "kept")
				target.mirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t" })
				target.awaitCaughtUp()
				source.Must(source.deleteBefore("t", 2))
				if open {
					source.transact("x", "t", nil, "aborted")
				}
				target.awaitCaughtUp()
				for _, replicas := range [][]int32{{1, 2}, {1, 2, 3}} {
					target.Must(target.reassign(1, "t", replicas))
					target.awaitReassigned(1, time.Minute)
				}
				target.leadWith("t", 3)
				target.awaitCaughtUp()
				target.mirror(mirroring.Failover)
				target.mirror(mirroring.Delete)
				target.leadWith("t", 1)
				target.Must(writeWith(target.Context(), early, "t", "early"))
				target.want("records", target.committed("t"), "kept early")
			})
		})
	}
}

// Transaction a commits after b has begun, so a truncation to the last stable offset would reopen it.
func TestFailoverAbortsOpenTransactions(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, nil)
		a := source.transact("a", "t", nil, "a")
		source.transact("b", "t", nil, "b")
		source.Must(a.EndTransaction(source.Context(), kgo.TryCommit))
		target.awaitCaughtUp()
		target.mirror(mirroring.Pause)
		source.write("t", "lost")
		time.Sleep(10 * time.Second)
		source.Node(11).Kill()
		time.Sleep(time.Minute)
		p := target.mirror(mirroring.Failover).Promotion.Topics[0].Partitions[0]
		target.want("report", []any{p.State, p.LogEnd, p.SourceEnd, time.Since(time.UnixMilli(p.LastContact)) > time.Minute, len(p.Transactions), p.Transactions[0].FirstOffset},
			"[promoted 3 4 true 1 1]")
		target.write("t", "new")
		target.want("records", target.committed("t"), "a new")
		p = target.tryMirror(mirroring.Request{Action: mirroring.Failover}).Promotion.Topics[0].Partitions[0]
		target.want("a later report", []any{p.LogEnd, p.SourceEnd, show(p.Lag.Records)}, "[3 -1 unknown]")
		target.wantHealth(1, true, "")
	})
}

func TestPromotionResumesAfterCrash(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		source.transact("a", "t", nil, "open")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		source.Node(11).Kill()
		target.leadWith("t", 1)
		target.setTopicConfig("t", "min.insync.replicas", "3")
		target.Stop(3)
		target.want("done without enough replicas", target.tryMirror(mirroring.Request{Action: mirroring.Failover, Execute: true}).Promotion.Done, false)
		target.wantProblem("promotion is not complete")
		target.wantCode("Produce", target.produceBatch(1, 0), kerr.NotEnoughReplicas)
		target.Node(1).Kill()
		target.Node(2).Kill()
		target.Start(1, 2, 3)
		m := target.awaitStatus(func(m mirroring.Mirror) bool { return m.State == mirroring.Promoted })
		target.want("aborted transactions", len(m.Topics[0].Partitions[0].Transactions), 1)
		target.write("t", "new")
		target.want("records", target.committed("t"), "new")
	})
}

// franz-go issue 119 and librdkafka issue 4796: a client must never see a lower leader epoch.
func TestFailback(t *testing.T) {
	for _, tail := range []bool{false, true} {
		t.Run(fmt.Sprint("with lost records ", tail), func(t *testing.T) {
			withSites(t, 3, 3, func(a, b *site) {
				a.create("t", 1)
				a.transact("x", "t", new(kgo.TryAbort), "aborted")
				a.write("t", "first")
				b.mirrorFrom(a, nil)
				b.awaitCaughtUp()
				back := mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: b.addresses(), Topics: ".*"}}
				a.want("without --failback", strings.Contains(a.tryMirror(back).Error, "use --failback"), true)
				back.Definition.Failback = true
				a.want("a cycle", strings.Contains(a.tryMirror(back).Error, "promote it there first"), true)

				epoch, want := int32(0), "first"
				for round, from, to := 0, a, b; round < 3; round, from, to = round+1, to, from {
					heal := to.cutFrom(from)
					if tail {
						from.write("t", "lost")
					}
					to.mirror(mirroring.Failover)
					to.mirror(mirroring.Delete)
					heal()
					to.want("the leader epoch has grown", to.partition(to.running(), "t").LeaderEpoch > max(epoch, from.partition(from.running(), "t").LeaderEpoch), true)
					epoch = to.partition(to.running(), "t").LeaderEpoch
					to.transact("z", "t", new(kgo.TryCommit), fmt.Sprint(round))
					want += fmt.Sprint(" ", round)

					_, before, _ := from.fetch(topic.Partition{Topic: "t"}, 0)
					from.mirrorFrom(to, func(d *mirroring.Definition) { d.Failback = true })
					from.want("Produce", errors.Is(writeWith(from.Context(), from.kafka(), "t", "x"), kerr.PolicyViolation), true)
					if tail {
						from.awaitFailure("records from before the failback")
						r := from.mirror(mirroring.Recover).Recoveries[0]
						from.want("set aside", []any{r.Keep, r.End}, []any{before[len(before)-1].BaseOffset(), before[len(before)-1].NextOffset()})
					}
					from.awaitCaughtUp()
					from.wantCopyOf(to, "t")
					from.want("records", from.committed("t"), want)
					from.want("problems", from.status().Problems, "[]")
				}
				a.want("nothing is set aside", a.setAside()+b.setAside() == 0, !tail)
			})
		})
	}
}

// A failback and a promotion raise the epoch of a third cluster's source by more than the margin (review of KIP-1279).
func TestMirrorRaisesItsEpoch(t *testing.T) {
	withSites(t, 1, 1, func(a, b *site) {
		third := a.startSite(21, 3, "")
		a.create("t", 1)
		a.write("t", "first")
		third.mirrorFrom(a, nil)
		b.mirrorFrom(a, nil)
		b.mirror(mirroring.Promote)
		b.write("t", "second")
		a.mirrorFrom(b, func(d *mirroring.Definition) { d.Failback = true })
		a.mirror(mirroring.Promote)
		a.write("t", "third")
		third.awaitCaughtUp()
		third.wantCopyOf(a, "t")
		third.want("margin", third.partition(21, "t").LeaderEpoch-a.partition(11, "t").LeaderEpoch >= 7500, true)
		third.want("directories set aside", third.setAside(), 0)
	})
}

func TestPromotionInParts(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, nil)
		target.want("done", target.tryMirror(mirroring.Request{Action: mirroring.Promote, Topics: "t", Execute: true}).Promotion.Done, true)
		source.create("u", 1)
		source.write("u", "new")
		target.mirror(mirroring.Promote)
		target.want("a topic that was not found yet", target.committed("u"), "new")
	})
}

func TestPromotionWarnsAboutRunningGroups(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		source.storeOffset("stopped", "t", 0, 1)
		member := source.kafka(kgo.ConsumerGroup("running"), kgo.ConsumeTopics("t"))
		source.Must(member.CommitRecords(source.Context(), member.PollFetches(source.Context()).Records()...))
		target.mirrorFrom(source, nil)
		warnings := strings.Join(target.mirror(mirroring.Promote).Promotion.Warnings, "\n")
		target.want(warnings, strings.Contains(warnings, `members at the source: 1, the first is "running"`), true)
		member.Close()
	})
}
