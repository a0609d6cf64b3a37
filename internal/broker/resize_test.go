package broker

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// startOnMachine is like startWithHeap, for a limit that changes, on a machine with room for a heap of machine bytes.
func startOnMachine(t *testing.T, heap *atomic.Int64, machine int64) *memEnv {
	t.Helper()
	w := &memEnv{disk: vfs.NewMem()}
	w.clients = w.network.AddHost("clients")
	c, _, err := config.Parse(nil, "", []string{"log.dirs=/data", "listeners=PLAINTEXT://broker:9092"})
	if err != nil {
		t.Fatal(err)
	}
	env := Env{FS: w.disk, Network: w.network.AddHost("broker"), Memory: heap.Load, MachineMemory: func() int64 { return machine }}
	w.Broker, err = Start(t.Context(), Options{Config: c, Logger: slog.New(slog.DiscardHandler), Env: env})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop(t, w.Broker)
		record.SetDecompressionMemory(record.DefaultDecompressionMemory)
	})
	return w
}

func TestSingleNodeFollowsItsMemoryLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const machine = 8 << 30
		var heap atomic.Int64
		heap.Store(9 << 20)
		w := startOnMachine(t, &heap, machine)
		c := w.dial(t)
		f := func(limit, wantState int64, name string, partitions int32, want int16) {
			t.Helper()
			heap.Store(limit)
			time.Sleep(hostInterval + time.Second)
			if got := c.create(name, partitions).ErrorCode; got != want {
				t.Errorf("heap limit %d: creating %s gives the error %d, want %d", limit, name, got, want)
			}
			if got := w.pools.State.Heap(); got != wantState {
				t.Errorf("heap limit %d: the ledger has %d, want %d", limit, got, wantState)
			}
		}
		f(9<<20, 9<<20, "a", 350, kerr.PolicyViolation.Code)
		f(64<<20, 64<<20, "a", 350, 0)
		f(9<<20, 9<<20, "b", 1, kerr.PolicyViolation.Code)
		f(0, machine, "b", 1, 0)
	})
}
