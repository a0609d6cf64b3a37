package broker

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestStopTimeoutGrowsWithReplicas(t *testing.T) {
	for replicas, want := range map[int]time.Duration{0: 10 * time.Second, 20_000: 10 * time.Second, 30_000: 15 * time.Second, 100_000: 25 * time.Second} {
		if got := stopTimeoutFor(replicas); got != want {
			t.Errorf("%d replicas: got %v, want %v", replicas, got, want)
		}
	}
}

func TestStopTimeoutEndsAWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, began := &Broker{process: Process{LimitShutdown: true}}, time.Now()
		b.started.OnStop("hung", func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		err := b.stop(t.Context())
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != stopTimeout/5 {
			t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(began), stopTimeout/5)
		}
	})
}
