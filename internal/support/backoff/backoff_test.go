package backoff

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestDelays(t *testing.T) {
	f := func(b Backoff, want ...time.Duration) {
		t.Helper()
		for range 2 { // the second pass follows a Reset
			var got []time.Duration
			for range want {
				got = append(got, b.Next())
			}
			if !slices.Equal(got, want) {
				t.Errorf("got delays %d, want %d", got, want)
			}
			b.Reset()
		}
	}
	f(Fixed(7), 7, 7, 7)
	f(Fixed(0), 0, 0)
	f(Exponential(5, 30), 5, 10, 20, 30, 30)
	f(Exponential(50, 30), 30, 30)
	f(Exponential(1<<61, math.MaxInt64), 1<<61, 1<<62, math.MaxInt64, math.MaxInt64)
}

func TestRetry(t *testing.T) {
	// Attempt number succeedAt succeeds. The times of the attempts and of the return are in seconds.
	f := func(timeout time.Duration, succeedAt int, wantErr error, want ...float64) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			var got []float64
			err := Retry(ctx, Exponential(time.Second, 4*time.Second), func() bool {
				got = append(got, time.Since(start).Seconds())
				return len(got) == succeedAt
			})
			if got = append(got, time.Since(start).Seconds()); !errors.Is(err, wantErr) || !slices.Equal(got, want) {
				t.Errorf("got %v and times %v, want %v and %v", err, got, wantErr, want)
			}
		})
	}
	f(time.Hour, 1, nil, 0, 0)
	f(time.Hour, 5, nil, 0, 1, 3, 7, 11, 11)
	f(5*time.Second, 5, context.DeadlineExceeded, 0, 1, 3, 5)
	f(0, 1, nil, 0, 0)
	f(0, 2, context.DeadlineExceeded, 0, 0)
}

func TestSleepReportsCancellationWithoutDelay(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Sleep(ctx, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
