package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestChangesWaitForController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log strings.Builder
		var stored []string
		var active atomic.Bool
		r := NewChangeRecorder(time.Now, slog.New(slog.NewTextHandler(&log, nil)), true)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			r.Run(ctx, func(_ context.Context, entries []audit.Entry) (int, error) {
				if !active.Load() {
					return 0, ErrNoController
				}
				for _, e := range entries {
					stored = append(stored, e.Changes[0].Item)
				}
				return len(entries), nil
			})
		})
		began := time.Now()
		var want []string
		for i := range pendingChangesMax + 3 {
			r.Record(t.Context(), audit.Author{Principal: "User:a"}, audit.Change{Action: "changed", Item: fmt.Sprint(i)})
			want = append(want, fmt.Sprint(i))
		}
		waited := time.Since(began)
		active.Store(true)
		time.Sleep(2 * time.Second)
		stop()
		running.Wait()
		if waited > 0 || fmt.Sprint(stored) != fmt.Sprint(want[:pendingChangesMax+1]) {
			t.Errorf("waited for %v, and stored %v", waited, stored)
		}
		if text := log.String(); strings.Count(text, "audit=true") != len(want) || strings.Count(text, "is missing from the history") != 2 {
			t.Errorf("got the log %s", text)
		}
	})
}
