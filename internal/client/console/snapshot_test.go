package console

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestSnapshot(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		user := f.console.sessions.find(f.cookie.Value)
		var failing atomic.Bool
		count := func(_ context.Context, _ *session, previous int) (int, error) {
			time.Sleep(time.Second)
			if failing.Load() {
				return 0, errors.New("broken")
			}
			return previous + 1, nil
		}
		want := func(value int, wait time.Duration, notes ...string) {
			f.Helper()
			p, began := new(page), time.Now()
			s, err := snapshotOf(f.Context(), user, p, count)
			if err != nil {
				f.Error(err)
				return
			}
			f.viewsEqual([]any{s.value, time.Since(began), p.Notes}, []any{value, wait, notes})
		}

		var requests sync.WaitGroup // share one query
		for range 3 {
			requests.Go(func() { want(1, time.Second) })
		}
		requests.Wait()
		time.Sleep(8 * time.Second)
		want(1, 0) // fresh
		time.Sleep(2 * time.Second)
		want(1, 0) // stale
		time.Sleep(2 * time.Second)
		want(2, 0)
		time.Sleep(snapshotMaxAge)
		want(3, time.Second)

		// A query that started before a change does not count.
		time.Sleep(10 * time.Second)
		want(3, 0)
		user.forget()
		want(5, 2*time.Second)

		failing.Store(true)
		time.Sleep(10 * time.Second)
		want(5, 0)
		time.Sleep(2 * time.Second)
		want(5, 0, "This page is out of date: broken")
		time.Sleep(snapshotMaxAge)
		if _, err := snapshotOf(f.Context(), user, new(page), count); err == nil {
			f.Error("got a snapshot that is too old")
		}

		failing.Store(false)
		time.Sleep(snapshotKeep + time.Second)
		want(1, time.Second) // the previous value was freed
		time.Sleep(21 * time.Second)
		want(2, time.Second) // it may be from before an outage
	})
}
