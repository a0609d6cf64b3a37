package component

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestShutdownTimeShares(t *testing.T) {
	f := func(logs bool, left, wantSoft, wantHard time.Duration) {
		t.Helper()
		p := component{logs: logs}
		if soft, hard := p.share(left); soft != wantSoft || hard != wantHard {
			t.Errorf("%v left, logs %v: got %v and %v, want %v and %v", left, logs, soft, hard, wantSoft, wantHard)
		}
	}
	f(false, 10*time.Second, 2*time.Second, 2500*time.Millisecond)
	f(true, 10*time.Second, 8*time.Second, 9500*time.Millisecond)
	f(false, -time.Second, 0, 0)
	f(true, 0, 0, 0)
}

// Whichever components hang, shutdown ends by its deadline, gives each component some time, and keeps the order.
func TestShutdownMeetsDeadline(t *testing.T) {
	const limit = 10 * time.Second
	f := func(hanging ...string) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			var mu sync.Mutex // a hanging component is abandoned, so nothing waits for it
			var requested []string
			released := make(chan struct{})
			b := new(Stack)
			for _, name := range []string{"HTTP", "log directories", "metadata log", "groups", "cleaner", "connections"} {
				stop := func(ctx context.Context) error {
					mu.Lock()
					requested = append(requested, name)
					mu.Unlock()
					if ctx.Err() != nil {
						t.Errorf("%s: no time is left", name)
					}
					if slices.Contains(hanging, name) {
						<-released
					}
					return nil
				}
				b.started = append(b.started, component{name: name, stop: stop, logs: name == "log directories"})
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			began := time.Now()
			err := b.Stop(ctx)
			if took := time.Since(began); took > limit {
				t.Errorf("%v hang: the stop took %v", hanging, took)
			}
			if errors.Is(err, context.DeadlineExceeded) != (len(hanging) > 0) {
				t.Errorf("%v hang: got %v", hanging, err)
			}
			mu.Lock()
			defer mu.Unlock()
			if want := []string{"connections", "cleaner", "groups", "metadata log", "log directories", "HTTP"}; !slices.Equal(requested, want) {
				t.Errorf("%v hang: stopped %v, want %v", hanging, requested, want)
			}
			close(released)
			synctest.Wait()
		})
	}
	f()
	f("connections")
	f("log directories")
	f("HTTP", "log directories", "metadata log", "groups", "cleaner", "connections")
}

// A component that exceeds its share, for example in the sync of a large file, delays no other one and does not fail
// the shutdown. Its own error still does.
func TestSlowComponentDoesNotFailShutdown(t *testing.T) {
	for _, want := range []error{nil, errors.New("input/output error")} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			b := new(Stack)
			b.OnStopLogs("log directories", func(context.Context) error {
				if waited := time.Since(began); waited != 2500*time.Millisecond {
					t.Errorf("the logs were closed after %v", waited)
				}
				return nil
			})
			b.OnStop("tiered storage", func(context.Context) error {
				time.Sleep(8 * time.Second)
				return want
			})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := b.Stop(ctx); !errors.Is(err, want) || time.Since(began) != 8*time.Second {
				t.Errorf("got %v after %v, want %v after 8s", err, time.Since(began), want)
			}
		})
	}
}

// Without a deadline, shutdown takes as long as it needs.
func TestStopWithoutDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := new(Stack)
		b.OnStop("slow", func(ctx context.Context) error {
			time.Sleep(time.Hour)
			return ctx.Err()
		})
		if err := b.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
