package compaction

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

func (g *testLog) remove(t *testing.T, offsets ...int64) error {
	obsolete := func(r *record.Reader) bool { return slices.Contains(offsets, r.Offset) }
	return New(g.options).Remove(t.Context(), hold.Gate(nil).Permit(hold.Compact, ""), g.log, Removal{End: g.log.Offsets().End, Obsolete: obsolete})
}

func TestRemoveSurvivesCrashes(t *testing.T) {
	for _, codec := range []record.Codec{record.None, record.Gzip} {
		g := newTestLog(t)
		g.put(kind{codec: codec}, "a=1", "b=1", "c")
		g.put(kind{producer: 1, txn: true}, "b=aborted", "d=aborted")
		g.roll()
		g.end(1, 0, record.ControlAbort)
		g.put(kind{codec: codec}, "a=2")
		g.put(kind{codec: codec}, "a=3")
		must(t, g.log.Flush())
		before := consume(t, g.log, 0, commitlog.ReadCommitted)
		c, random := crashCheck{testLog: g, appended: before, limit: g.log.Offsets().End, sure: true}, rand.New(rand.NewPCG(1, 1))
		g.fs.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				return c.check(g.fs.CrashClone(random))
			}
			return nil
		})
		must(t, g.remove(t, 0, 2, 3, 5, 6)) // the tombstone and the marker stay
		g.fs.SetHook(nil)
		for range 2 {
			if got, want := join(consume(t, g.log, 0, commitlog.ReadCommitted)), join([]seen{before[1], before[2], before[4]}); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			g.reopen()
		}
	}
}

func TestRemoveWaits(t *testing.T) {
	g := newTestLog(t, func(c *commitlog.Config) { c.MinCompactionLagMs = 1 << 50 })
	g.put(kind{}, "a=1")
	g.put(kind{producer: 1, txn: true}, "b=1")
	f := func(got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(g.remove(t, 0), ErrUnstable)
	g.end(1, 0, record.ControlCommit)
	f(g.remove(t, 0), ErrTooRecent)
	f(New(g.options).Remove(t.Context(), hold.Permit{}, g.log, Removal{}), hold.ErrHeld)
}
