package tier

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// acceptLoss does what the node's problems offer.
func (n *node) acceptLoss() {
	n.Helper()
	offer := regexp.MustCompile(AcceptKey + "=([^`]+)").FindStringSubmatch(strings.Join(problem.Lines(n.Problems()), "\n"))
	if offer == nil {
		n.Fatalf("got the problems %v, want one that can be accepted", n.Problems())
	}
	n.settings.AcceptedLosses = offer[1:]
	n.Reconfigure(n.settings)
	pass(3 * round)
}

// forget restarts the node with a catalog that lacks the segment at an offset, and returns that segment.
func (n *node) forget(start int64) (lost remote.Segment) {
	n.stop()
	view, err := n.catalog.Partition(n.id)
	n.must(err)
	n.catalog = catalog.NewMemory()
	for seg := range view.All() {
		if seg.Start == start {
			lost = seg
		} else {
			n.must(n.catalog.AddFinished(n.Context(), seg))
		}
	}
	n.start()
	return lost
}

func (n *node) wantProblem(text string) {
	n.Helper()
	n.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), text)
}

func TestGapFreezesDeletion(t *testing.T) {
	for _, start := range []int64{0, 10, 20} {
		for _, looksAbandoned := range []bool{false, true} {
			run(t, func(w *world) {
				n := w.tiered()
				lost := n.forget(start)
				if looksAbandoned {
					w.must(w.catalog.Add(w.Context(), lost))
				}
				n.configure(retainMs(time.Minute))
				n.write(0, 10)
				pass(2 * grace)
				n.wantProblem("gregor tier rebuild")
				n.acceptLoss()
				n.wantProblem("not given up, because the bucket has")
				n.dropLocal()
				n.wantOffsets(0, 30, 39)
				w.want("objects", len(w.store.Keys("own/t-")), 12)

				w.must(w.catalog.AddFinished(w.Context(), lost))
				pass(2 * round)
				w.wantSegments("")
				w.want("problems", n.Problems(), "[]")
			})
		}
	}
}

func TestAcceptanceCoversNoLaterGap(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		lose := func(start int64) {
			seg := n.forget(start)
			w.must(n.storage.Delete(w.Context(), &seg))
			pass(grace)
			n.wantOffsets(0, 30, 29)
			n.acceptLoss()
			w.want("problems", n.Problems(), "[]")
		}
		lose(10)
		w.wantSegments("0-9 10-19 20-29")
		lose(0)
		n.wantOffsets(10, 30, 29)
	})
}

func TestNextLeaderLearnsOfFinishedDeletion(t *testing.T) {
	run(t, func(w *world) {
		old, next := w.tiered(), w.node(2)
		next.write(0, 30)
		pass(round)
		next.dropLocal()
		old.configure(retainBatches(10))
		old.lead(-1)
		next.lead(1).wantOffsets(20, 30, 29)
		w.want("problems", next.Problems(), "[]")
	})
}

func TestMissingTieringConfigDeletesNothing(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.configure(func(c *commitlog.Config) { c.Tiered = false })
		pass(2 * grace)
		w.wantSegments("0-9 10-19 20-29")
		n.wantProblem("remote.log.delete.on.disable=true")
		n.configure(switchOff)
		w.wantSegments("")
		w.want("problems", n.Problems(), "[]")
	})
}

func TestLostCheckpointsEpochsAndMetadata(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.lead(1).write(1, 10)
		n.dropLocal()
		n.lead(2).append(2, 1)
		n.stop()
		c := n.log.Config()
		w.must(n.log.Close())
		w.must(n.disk.Remove("/data/t-0/leader-epoch-checkpoint"))
		n.openLog(commitlog.Options{Config: c})
		n.log.IncrementHighWatermark(41)
		lost := n.forget(30)
		pass(grace)
		w.must(w.catalog.AddFinished(w.Context(), lost))
		pass(round)
		n.wantOffsets(0, 40, 39)
		w.want("epochs", n.log.Epochs(), "[{0 0} {1 30} {2 40}]")
		w.wantSegments("0-9 10-19 20-29 30-39")
	})
}

func TestShortLeaderContinuesAfterTier(t *testing.T) {
	for name, prepare := range map[string]func(old, next *node){
		"empty":                         func(old, next *node) {},
		"short":                         func(old, next *node) { next.write(0, 15) },
		"longer, but in an older epoch": func(old, next *node) { next.write(0, 50) },
		"last upload is not recorded": func(old, next *node) {
			old.forget(30)
			next.stop()
			next.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				old, next := w.tiered(), w.node(2)
				old.lead(1).write(1, 10)
				old.lead(-1)
				prepare(old, next)
				next.waits.Store(true)
				next.lead(2).wantOffsets(0, 40, 39)
				w.want("epochs", slices.Equal(next.log.Epochs(), old.log.Epochs()), true)
			})
		})
	}
}

func TestEmptyLeaderContinuesAfterExpiredTier(t *testing.T) {
	run(t, func(w *world) {
		old, next := w.tiered(), w.node(2)
		old.configure(retainBatches(0))
		old.lead(-1)
		next.waits.Store(true)
		next.lead(1).wantOffsets(30, 30, -1)
	})
}

func TestOperatorEndsWaitForStore(t *testing.T) {
	run(t, func(w *world) {
		w.tiered().lead(-1)
		next := w.node(2)
		w.store.Down()
		next.waits.Store(true)
		next.lead(1)
		pass(grace)
		w.want("waits", next.waits.Load(), true)
		next.acceptLoss()
		w.want("waits", next.waits.Load(), false)
		next.wantOffsets(0, 30, 29)
		w.store.Heal()
		pass(round)
		w.want("problems", next.Problems(), "[]")
	})
}
