package gregortest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/support/random"
)

// closeTimeout limits a broker's shutdown.
const closeTimeout = 30 * time.Second

// An Option changes the configuration of the brokers that [NewBroker] or [NewCluster] starts. Any function that
// modifies a [gregor.Options] can serve as one.
type Option func(*gregor.Options)

// Set sets a server.properties key, as in Set("num.partitions=3").
func Set(keyValue string) Option {
	return func(o *gregor.Options) { o.Set = append(o.Set, keyValue) }
}

// DataDir keeps the data in dir instead of a temporary directory, so that a test can start another broker on the same
// data. In a [Cluster], dir is a path on each node's in-memory disk.
func DataDir(dir string) Option {
	return func(o *gregor.Options) { o.DataDir = dir }
}

// Seed makes the brokers' random choices, such as cluster IDs, topic IDs and replica placement, depend only on seed. A
// test that performs the same steps in a testing/synctest bubble then sees the same choices on every run. In a
// multi-node cluster, the seed does not determine which node becomes the active controller.
func Seed(seed uint64) Option {
	source := random.NewSeeded(seed)
	return func(o *gregor.Options) { o.Random = source.Stream }
}

// NewBroker starts a single broker on a free loopback port, with its data in a temporary directory. It fails the test
// if the broker does not start, and shuts the broker down when the test ends. The broker's warnings and errors go to
// the test's log.
//
// So that consumer groups start without a delay, group.initial.rebalance.delay.ms is 0 unless an option sets it.
// Records are not synced, unless an option sets log.flush.interval.messages or log.flush.interval.ms.
func NewBroker(tb testing.TB, options ...Option) *gregor.Broker {
	tb.Helper()
	o := defaults(tb)
	o.DataDir, o.Listen = tb.TempDir(), "127.0.0.1:0"
	for _, option := range options {
		option(&o)
	}
	b, err := gregor.Start(tb.Context(), o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := closeBroker(b); err != nil {
			tb.Error(err)
		}
	})
	return b
}

// defaults returns the options that all test brokers start from.
func defaults(tb testing.TB) gregor.Options {
	return gregor.Options{
		Set:    []string{"group.initial.rebalance.delay.ms=0", "log.flush.interval.ms=9223372036854775807"},
		Logger: slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}

func closeBroker(b *gregor.Broker) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return b.Close(ctx)
}
