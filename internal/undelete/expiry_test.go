package undelete

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestShortfall(t *testing.T) {
	f := func(total, reserve, free, want int64) {
		t.Helper()
		if got := shortfall(logdir.Space{Total: total, Reserve: reserve, Free: free}); got != want {
			t.Errorf("%d of %d bytes free, reserve %d: got %d, want %d", free, total, reserve, got, want)
		}
	}
	f(1000, 50, 150, 0)
	f(1000, 50, 149, 1)
	f(1000<<30, 50, 1<<30, 50)
}

func TestChooseToPurge(t *testing.T) {
	topics := []*undeletestate.Topic{{Name: "a", ID: idOf("a")}, {Name: "b", ID: idOf("b")}, {Name: "c", ID: idOf("c")}}
	for wanted, want := range map[int64]string{0: "", 1: "a", 10: "a", 11: "ac", 99: "ac"} {
		got := ""
		for _, chosen := range chooseToPurge(topics, map[uuid.UUID]int64{idOf("a"): 10, idOf("c"): 5}, wanted) {
			got += chosen.Name
		}
		if got != want {
			t.Errorf("to free %d bytes: got %q, want %q", wanted, got, want)
		}
	}
}

// Topic b was deleted before topic a, a minute before both expire.
func TestShorten(t *testing.T) {
	row := func(name string, after time.Duration, lacking int64, prepare func(*fixture), changes string, warnings int) {
		scenario(t, name, func(f *fixture) {
			f.addDeleted("b", "a")
			time.Sleep(after)
			f.disk.free += shortfall(f.k.o.Logs.Spaces()[0]) - lacking
			prepare(f)
			f.must(f.k.shorten(f.Context(), f.k.o.Holds.Permit(hold.Purge, hold.AnyTopic), f.k.listOf(f.img).topics))
			f.wantChanges(changes)
			f.want(strings.Count(f.logged.String(), "disk space is short"), fmt.Sprint(warnings))
		})
	}
	nothing := func(*fixture) {}
	row("in the grace period", time.Minute-time.Millisecond, 0, nothing, "", 0)
	row("expired", time.Minute, 0, nothing, "expire", 0)
	row("short of space", 0, 1, nothing, "purge:b", 1)
	row("very short of space", 0, 1<<20, nothing, "purge:b purge:a", 2)
	row("already purged", 0, 1, func(f *fixture) { f.responds(undeletestate.Result{Unlisted: true}, nil) }, "purge:b", 0)
	row("expiry frees space", time.Minute, 1, func(f *fixture) { f.responds(undeletestate.Result{Offset: f.img.Offset + 1}, nil) }, "expire", 0)
	row("the controller's clock is behind", time.Minute, 1, nothing, "expire purge:b", 1)
	row("stale metadata", time.Minute, 1, func(f *fixture) { f.stale = true }, "", 0)
}

// Each directory has one topic, and both are short of space.
func TestShortenSkipsDirectoriesWithoutDeletedTopics(t *testing.T) {
	names := []string{"a", "b"}
	for _, deleted := range names {
		scenarioIn(t, deleted, []string{"first", "second"}, func(f *fixture) {
			for _, name := range names {
				f.apply(topicRecords(name, idOf(name), 1)...)
				f.createLog(name, idOf(name))
			}
			f.deleteTopic(deleted)
			f.disk.free += shortfall(f.k.o.Logs.Spaces()[0]) - 1
			f.must(f.k.shorten(f.Context(), f.k.o.Holds.Permit(hold.Purge, hold.AnyTopic), f.k.listOf(f.img).topics))
			f.wantChanges("purge:" + deleted)
		})
	}
}

func TestRunIsIdleWithoutDeletedTopics(t *testing.T) {
	row := func(name string, prepare func(*fixture), wantChecks string) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			checks := 0
			f.k.o.Now = func() time.Time { checks++; return time.Now() }
			ctx, cancel := context.WithTimeout(f.Context(), 3*checkInterval-1)
			defer cancel()
			f.k.Run(ctx)
			f.want(checks, wantChecks)
		})
	}
	row("nothing deleted", func(*fixture) {}, "0")
	row("no metadata yet", func(f *fixture) { f.k = NewKeeper(f.k.o) }, "0")
	row("deleted", func(f *fixture) { f.addDeleted("a") }, "3")
}

func TestRunRetriesAndWarnsOnce(t *testing.T) {
	scenario(t, "rejected", func(f *fixture) {
		f.responds(undeletestate.Result{Error: "not now"}, nil)
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute+3*checkInterval-1)
		defer cancel()
		var running sync.WaitGroup
		running.Go(func() { f.k.Run(ctx) })
		synctest.Wait()
		f.addDeleted("a")
		running.Wait()
		f.wantChanges("expire expire expire")
		f.want(strings.Count(f.logged.String(), "cannot end the grace period"), "1")
	})
}
