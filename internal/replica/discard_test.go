package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// withSweepers runs f with brokers that remove redundant copies, and with a topic t of one partition.
func withSweepers(t *testing.T, n int, f func(t *testing.T, h *replicaHarness)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		h := newReplicaHarness(t, n, func(o *Options) { o.Holds = func(problem.Code, string) bool { return false } })
		h.create("t", 1, 1)
		f(t, h)
	})
}

// alter commits a change of t-0.
func (h *replicaHarness) alter(set func(*metadata.PartitionChangeRecord)) {
	h.commit(func(img *metadata.Image) []metadata.Record {
		r := metadata.NewPartitionChangeRecord()
		r.TopicID, r.PartitionID = img.Topic("t").ID, 0
		set(r)
		return []metadata.Record{r}
	})
}

// electUnclean makes a broker the leader and the only in-sync replica of t-0.
func (h *replicaHarness) electUnclean(id int32) {
	h.alter(func(r *metadata.PartitionChangeRecord) { r.Leader, r.ISR, r.LeaderRecoveryState = id, []int32{id}, 1 })
	h.alter(func(r *metadata.PartitionChangeRecord) { r.LeaderRecoveryState = 0 })
}

// setEpoch replaces the leader and the leader epoch of t-0, as a rollback or a recovery of the metadata does.
func (h *replicaHarness) setEpoch(leader, epoch int32) {
	h.commit(func(img *metadata.Image) []metadata.Record {
		r := metadata.NewPartitionRecord()
		r.TopicID, r.Replicas, r.ISR, r.Leader = img.Topic("t").ID, h.ids(), []int32{leader}, leader
		r.PartitionID, r.LeaderEpoch, r.PartitionEpoch = 0, epoch, img.Topic("t").Partitions[0].PartitionEpoch+1
		return []metadata.Record{r}
	})
}

func (n *harnessNode) wantSetAside(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, e := range n.logs.SetAsideEntries() {
		got = append(got, fmt.Sprintf("%s %d..%d", e.Reason, e.Start, e.End))
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("broker %d has set aside %q, want %q", n.id, got, want)
	}
}

func TestReturningLeaderKeepsWhatMayBeCommitted(t *testing.T) {
	f := func(facts, want string) {
		t.Run(facts, func(t *testing.T) {
			withSweepers(t, 2, func(t *testing.T, h *replicaHarness) {
				a, b := h.nodes[1], h.nodes[2]
				wantError(t, a.append(t, 0, "shared"), nil)
				b.stop(t)
				if strings.Contains(facts, "committed") {
					h.lead(0, 1, 1)
				}
				_, err := a.partition(0).Append(setOf(t, "tail"), client)
				wantError(t, err, nil)
				a.stop(t)
				b.start()
				if strings.Contains(facts, "unclean") {
					h.electUnclean(2)
				} else {
					h.lead(0, 2, 2)
				}
				wantError(t, b.append(t, 0, "x", "y", "z"), nil)
				if strings.Contains(facts, "deleted") {
					wantError(t, b.log(0).IncrementLogStart(3), nil)
				}
				a.start()
				time.Sleep(10 * time.Second)
				h.wantEqual(1)
				a.wantSetAside(t, want)
			})
		})
	}
	f("clean", "")
	f("clean committed", "diverged 1..2")
	f("unclean", "diverged 1..2")
	f("clean deleted", "")
	f("unclean deleted", "diverged 0..2")
}

func TestReassignedReplicaStaysUntilCompared(t *testing.T) {
	f := func(facts, atFirst, later string) {
		t.Run(facts, func(t *testing.T) {
			withSweepers(t, 3, func(t *testing.T, h *replicaHarness) {
				wantError(t, h.nodes[1].append(t, 0, "a", "b"), nil)
				h.nodes[2].kill(nil)
				if !strings.Contains(facts, "under-replicated") {
					h.nodes[2].start()
					time.Sleep(time.Second)
				}
				if strings.Contains(facts, "out of sync") {
					h.commit(func(img *metadata.Image) []metadata.Record { return fence(img, 3) })
				}
				h.alter(func(r *metadata.PartitionChangeRecord) { r.Replicas, r.ISR = []int32{1, 2}, []int32{1} })
				h.nodes[3].wantSetAside(t, atFirst)
				if strings.Contains(facts, "deleted") {
					h.commit(func(*metadata.Image) []metadata.Record {
						return []metadata.Record{&metadata.RemoveTopicRecord{TopicID: topicID(1)}}
					})
				}
				time.Sleep(10 * time.Second)
				h.nodes[3].wantSetAside(t, later)
			})
		})
	}
	f("in sync", "", "")
	f("out of sync", "reassigned 0..2", "")
	f("out of sync, under-replicated", "reassigned 0..2", "reassigned 0..2")
	f("out of sync, under-replicated, deleted", "reassigned 0..2", "")
}

func TestReplicaAheadOfTheMetadataStopsUntilARecovery(t *testing.T) {
	withSweepers(t, 2, func(t *testing.T, h *replicaHarness) {
		a := h.nodes[1]
		wantStopped := func(want int) {
			t.Helper()
			time.Sleep(10 * time.Second)
			if count, epoch := a.current().StoppedByRollback(); count != want || epoch != int32(5*want) || a.current().HasStopped() != (want > 0) {
				t.Fatalf("%d replicas have stopped in epoch %d, want %d", count, epoch, want)
			}
		}
		h.nodes[2].stop(t)
		h.setEpoch(1, 5)
		wantError(t, a.append(t, 0, "a"), nil)
		for _, epoch := range []int32{4, 6} { // elections can overtake the epoch of the log
			a.stop(t)
			h.setEpoch(2, epoch)
			a.start()
			wantStopped(1)
		}
		h.setEpoch(1, metadata.RecoveryEpoch(6))
		h.nodes[2].start()
		wantStopped(0)
		h.wantEqual(1)
	})
}

// Before a recovery, both brokers have led in the same epoch. Broker 1 leads afterwards.
func TestFollowerFromBeforeARecovery(t *testing.T) {
	f := func(name, leader, follower, want string) {
		t.Run(name, func(t *testing.T) {
			withSweepers(t, 2, func(t *testing.T, h *replicaHarness) {
				h.nodes[1].stop(t)
				h.nodes[2].stop(t)
				for i, values := range []string{leader, follower} {
					n := h.nodes[int32(i+1)]
					h.setEpoch(n.id, 1)
					n.start()
					wantError(t, n.append(t, 0, strings.Fields(strings.ReplaceAll(values, "-", ""))...), nil)
					wantError(t, n.log(0).IncrementLogStart(int64(strings.Count(values, "-"))), nil)
					n.stop(t)
				}
				h.setEpoch(1, metadata.RecoveryEpoch(1))
				h.nodes[1].start()
				h.nodes[2].start()
				time.Sleep(20 * time.Second)
				h.wantEqual(1)
				h.nodes[2].wantSetAside(t, want)
			})
		})
	}
	f("prefix", "a b c", "a b", "")
	f("another last record", "a b c", "a x", "diverged 0..2")
	f("longer", "a b", "a b c", "diverged 2..3")
	f("the leader has deleted unexpired records", "-a b", "a b", "diverged 0..2")
	f("the follower has deleted unexpired records", "a b", "-a b", "")
}

func TestRetentionExplains(t *testing.T) {
	f := func(deletes bool, ms, bytes int64, want bool) {
		t.Helper()
		c := &commitlog.Config{Delete: deletes, RetentionMs: ms, RetentionBytes: bytes}
		if got := retentionExplains(c, 1000, 50, time.UnixMilli(1100)); got != want {
			t.Errorf("delete %t, %d ms, %d bytes: got %t for a batch that is 100 ms old and followed by 50 bytes", deletes, ms, bytes, got)
		}
	}
	f(true, -1, -1, false)
	f(true, 100, 102, false)
	f(true, 99, -1, true)
	f(true, 0, -1, true)
	f(true, -1, 100, true)
	f(true, -1, 0, true)
	f(false, 0, 0, false)
}

func TestSetAsideFollowsTheTopicsSettings(t *testing.T) {
	f := func(facts string, wantOperator bool, want string) {
		t.Run(facts, func(t *testing.T) {
			has := func(fact string) bool { return strings.Contains(facts, fact) }
			bubble.Test(t, func(t *testing.T) {
				h := newReplicaHarness(t, 2, func(o *Options) {
					o.Holds = func(_ problem.Code, name string) bool { return has("hold on " + name + ".") }
					o.UncleanElections = func(string) bool { return has("unclean") }
				})
				h.config.RetentionMs, h.config.Delete = 20_000, !has("kept for ever")
				h.create("t", 1, 1)
				a, b := h.nodes[1], h.nodes[2]
				b.kill(nil)
				wantError(t, a.append(t, 0, "last copy"), nil)
				a.stop(t)
				b.start()
				h.electUnclean(2)
				a.start()
				time.Sleep(19 * time.Second)
				if holds := a.current().Holds(); len(holds) != 1 || (holds[0].Code == problem.RecordsSetAside) != wantOperator {
					t.Errorf("holds within the retention: %+v", holds)
				}
				if has("set aside by an earlier release") {
					a.stop(t)
					e := a.logs.SetAsideEntries()[0]
					e.Expires = false
					wantError(t, e.Write(a.fs, e.Path), nil)
					a.start()
				}
				time.Sleep(2 * sweepInterval)
				a.wantSetAside(t, want)
			})
		})
	}
	f("defaults", true, "")
	f("set aside by an earlier release", true, "diverged 0..1")
	f("unclean", false, "")
	f("kept for ever", true, "diverged 0..1")
	f("hold on t.", true, "diverged 0..1")
	f("hold on u.", true, "")
}
