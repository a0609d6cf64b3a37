package rpc

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A doubler is a batcher whose remote node doubles numbers after a round trip. Negative numbers never get a response.
type doubler struct {
	*batcher[string, int, int]
	mu       sync.Mutex
	requests [][]int
}

func newDoubler(t *testing.T, roundTrip time.Duration) *doubler {
	d := new(doubler)
	d.batcher = newBatcher(func(ctx context.Context, _ string, calls []int) (results []int, _ error) {
		d.mu.Lock()
		d.requests = append(d.requests, calls)
		d.mu.Unlock()
		if slices.Min(calls) < 0 {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		time.Sleep(roundTrip)
		for _, n := range calls {
			results = append(results, 2*n)
		}
		return results, nil
	}, distinct(func(n int) (int, int) { return n, 1 }))
	t.Cleanup(d.close)
	return d
}

// A burst of calls takes little more than one round trip, and no request names an ID twice or exceeds the limit.
func TestBatcherBurst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const roundTrip, calls = 200 * time.Millisecond, 3000
		d := newDoubler(t, roundTrip)
		var wg sync.WaitGroup
		for i := range calls {
			n := max(i, 2) // three calls have the same ID
			wg.Go(func() {
				began := time.Now()
				if got, err := d.do(t.Context(), "", n); got != 2*n || err != nil || time.Since(began) > roundTrip*3/2 {
					t.Errorf("call %d: got %d, %v after %v", n, got, err, time.Since(began))
				}
			})
			time.Sleep(5 * time.Microsecond)
		}
		wg.Wait()
		for _, r := range d.requests {
			if len(r) > itemsMax || len(slices.Compact(slices.Sorted(slices.Values(r)))) != len(r) {
				t.Errorf("a request has %d calls, or repeats one", len(r))
			}
		}
		if lanes := len(d.batcher.mu.lanes); len(d.requests) > requestsMax || lanes > 0 {
			t.Errorf("got %d requests and %d remaining lanes", len(d.requests), lanes)
		}
	})
}

// Requests that hang delay later calls only briefly, until they fill the lane. Other lanes are never affected.
func TestBatcherWithHangingRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := newDoubler(t, 0)
		f := func(key string, limit time.Duration, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if _, err := d.do(ctx, key, 1); err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		for range requestsMax {
			f("a", 50*time.Millisecond, nil)
			go d.do(t.Context(), "a", -1)
			time.Sleep(time.Second)
		}
		f("a", time.Minute, context.DeadlineExceeded)
		f("b", time.Nanosecond, nil)
		go f("a", time.Minute, net.ErrClosed)
		synctest.Wait()
		d.close()
		synctest.Wait()
	})
}
