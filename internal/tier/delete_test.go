package tier

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

func retainMs(d time.Duration) func(*commitlog.Config) {
	return func(c *commitlog.Config) { c.RetentionMs = d.Milliseconds() }
}

func retainBatches(n int64) func(*commitlog.Config) {
	return func(c *commitlog.Config) { c.RetentionBytes = n * batchSize }
}

func switchOff(c *commitlog.Config) { c.Tiered, c.DeleteOnDisable = false, true }

// tiered returns a leader whose three segments are only remote.
func (w *world) tiered() *node {
	n := w.node(1).lead(0)
	n.write(0, 10, 10, 10)
	n.dropLocal()
	n.wantOffsets(0, 30, 29)
	return n
}

func TestRetentionByTime(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		pass(2 * time.Minute)
		n.write(0, 10)
		n.configure(retainMs(3 * time.Minute))
		w.wantText("retention", n.status().Retention, "offsets 0 to 9; retention.ms expires it in 1m")
		pass(time.Minute + round)
		w.wantSegments("30-39")
		n.wantOffsets(30, 30, 39)
	})
}

func TestOldTimestampsStayAfterUpload(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		old := record.Record{Timestamp: time.Now().AddDate(0, -1, 0).UnixMilli()}
		_, err := n.log.AppendAsLeader(logtest.Batch(t, record.BuilderOptions{}, old), 0, commitlog.AppendOptions{Commits: true})
		w.must(err)
		n.write(0, 0)
		n.dropLocal()
		n.wantOffsets(0, 1, 0)
		uploaded := time.Now()
		n.configure(retainMs(3 * time.Minute))
		pass(2 * time.Minute)
		w.wantSegments("0-0")
		_, until, _ := n.log.OldestLate(time.Now())
		w.want("the stay in the notice", until.Sub(uploaded), 3*time.Minute)
		pass(time.Minute + 2*round)
		n.wantOffsets(1, 1, -1)
	})
}

func TestClockAheadStopsOnlyRetentionByTime(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.clockAhead.Store(true)
		n.configure(retainMs(time.Minute))
		n.configure(retainBatches(15))
		pass(3 * time.Minute)
		w.wantSegments("10-19 20-29")
		w.wantText("retention", n.status().Retention, "retention.ms waits until this broker's clock agrees")
		n.clockAhead.Store(false)
		pass(2 * round)
		n.wantOffsets(30, 30, -1)
	})
}

func TestLogStartMovesBeforeDeletion(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.followerStart.Store(0)
		n.configure(retainBatches(15))
		pass(grace)
		n.wantOffsets(10, 30, 29)
		w.wantSegments("0-9 10-19 20-29")
		w.want("delete lag", n.status().DeleteLagSegments, 1)
		n.followerStart.Store(-1)
		pass(round)
		w.wantSegments("10-19 20-29")
		w.want("delete lag", n.status().DeleteLagSegments, 0)
	})
}

func TestDeleteRecordsIntoRemoteSegment(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		w.must(n.log.IncrementLogStart(15))
		pass(round)
		w.wantSegments("10-19 20-29")
		n.wantOffsets(15, 30, 29)
	})
}

func TestOnlyCurrentLeaderDeletes(t *testing.T) {
	for name, lose := range map[string]func(*node){
		"replaced": func(n *node) { n.leaderEpoch.Store(-1) },
		"cut off":  func(n *node) { n.stale.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				n := w.tiered()
				w.store.Slow(time.Second)
				n.configure(retainBatches(0))
				lose(n)
				pass(grace)
				w.wantSegments("10-19 20-29")
			})
		})
	}
}

func TestNextLeaderFinishesDeletion(t *testing.T) {
	run(t, func(w *world) {
		crashed, next := w.tiered(), w.node(2)
		next.write(0, 30)
		pass(round)
		next.dropLocal()
		w.store.Down()
		crashed.configure(retainBatches(20))
		crashed.stop()
		w.wantSegments("0-9! 10-19 20-29")
		w.store.Heal()
		next.lead(1)
		w.wantSegments("10-19 20-29")
		next.wantOffsets(10, 30, 29)
	})
}

func TestUndeletableObjectKeepsNoOthers(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		w.failOn(storetest.Delete, "/00000000000000000000-", storetest.Fault{Err: storetest.ErrExpired})
		n.configure(retainBatches(0))
		pass(time.Minute)
		w.wantSegments("0-9!")
		w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "failed to delete remote segments")
	})
}

func TestSwitchingOff(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.write(0, 10)
		n.stop()
		n.configure(switchOff) // while the broker is down
		n.start()
		w.wantSegments("")
		n.wantOffsets(30, 30, -1)
		pass(round)
		w.want("tracked partitions", len(n.Status("").Partitions), 0)
	})
}

// Kafka's tiered end never falls, so it would not upload offsets 0 to 9 again, and local retention would lose them.
func TestSwitchingOnDuringDeletion(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		n.write(0, 10, 10)
		w.store.Slow(time.Second)
		n.configure(switchOff)
		n.configure(func(c *commitlog.Config) { c.Tiered = true })
		pass(round)
		w.wantSegments("0-9 10-19")
		n.wantOffsets(0, 0, 19)
	})
}

func TestCopyDisabledStillExpires(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.configure(func(c *commitlog.Config) { c.CopyDisabled, c.RetentionBytes = true, 30*batchSize })
		n.write(0, 10)
		pass(round)
		w.wantSegments("10-19 20-29")
	})
}

func TestTopicDeletion(t *testing.T) {
	for name, test := range map[string]func(*world, *node){
		"by the leader, at once": func(w *world, n *node) { w.deleteTopic(n) },
		"by another broker, while the only replica is down": func(w *world, n *node) {
			n.stop()
			w.deleteTopic(w.node(2))
			pass(3 * round)
		},
		"by the only replica, after its restart": func(w *world, n *node) {
			n.stop()
			w.deleteTopic()
			n.gone.Store(true)
			n.recordsRemoval.Store(true)
			n.start()
			pass(2 * round)
		},
		"after a crash during an outage, without the removal in the metadata log": func(w *world, n *node) {
			w.store.Down()
			w.deleteTopic(n)
			w.wantSegments("0-9! 10-19! 20-29!")
			n.stop()
			w.store.Heal()
			n.start()
			pass(2 * round)
		},
		"after the metadata log is trimmed": func(w *world, n *node) {
			n.gone.Store(true)
			n.stale.Store(true)
			empty := metadata.NewImage("")
			img, _, err := empty.Apply(lineage.RecordDeletions(empty, []uuid.UUID{w.id.TopicID}, 2), 0, 0)
			w.must(err)
			w.image.Store(img)
			pass(2 * grace)
			w.wantSegments("0-9 10-19 20-29")
			n.stale.Store(false)
			pass(3 * round)
		},
		"during an upload": func(w *world, n *node) {
			w.store.Slow(time.Second)
			n.write(0, 10)
			pass(1500 * time.Millisecond)
			w.deleteTopic(n)
			pass(grace + 2*round)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				test(w, w.tiered())
				w.wantSegments("")
			})
		})
	}
}

func TestUnknownTopicIsNotDeleted(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.gone.Store(true)
		w.deleteTopic()
		pass(3 * grace)
		w.wantSegments("0-9 10-19 20-29")
		w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "does not record its deletion")
		w.want("segments", n.Status("").Deletions[0].Segments, 3)
		n.acceptLoss()
		w.wantSegments("")
		w.want("problems", n.Problems(), "[]")
	})
}

// A restored cluster refers to the objects of its source.
func TestSourceObjectsAreNeverDeleted(t *testing.T) {
	run(t, func(w *world) {
		source, err := remote.New(w.store, remote.Options{Prefix: "source/"})
		w.must(err)
		defer source.Close()
		n := w.node(1)
		n.write(0, 10)
		u, err := n.log.NextUpload(w.Context(), 0, time.Now())
		w.must(err)
		u.Segment.ID = uuid.New()
		_, err = source.Upload(w.Context(), &u.Segment, u.Files)
		u.Release()
		w.must(err)
		u.Segment.Custom = remote.CustomWithPrefix("source/")
		w.must(w.catalog.AddFinished(w.Context(), u.Segment))
		n.lead(1).configure(retainBatches(0))
		w.wantSegments("")
		w.want("objects of the source", len(w.store.Keys("source/")), 3)
	})
}

func TestLostLeaderEpochsAreRecovered(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.lead(1).write(1, 10)
		n.dropLocal()
		n.lead(2).append(2, 1)
		n.stop()
		c := n.log.Config()
		w.must(n.log.Close())
		w.must(n.disk.Remove("/data/t-0/leader-epoch-checkpoint"))
		n.openLog(commitlog.Options{Config: c, LogStartKnown: true})
		n.log.IncrementHighWatermark(41)
		n.start()
		pass(grace)
		n.wantOffsets(0, 40, 39)
		w.want("epochs", n.log.Epochs(), "[{0 0} {1 30} {2 40}]")
		w.wantSegments("0-9 10-19 20-29 30-39")
	})
}
