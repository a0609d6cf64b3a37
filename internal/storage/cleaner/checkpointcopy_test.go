package cleaner

import (
	"log/slog"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Corruption of either checkpoint file alone never makes the cleaner skip records.
func TestCheckpointIsNeverTooHigh(t *testing.T) {
	for _, name := range []string{checkpoint.CleanerOffsets, checkpoint.CleanerCopy} {
		for text, want := range map[string]int64{"0\n1\norders 0 90\n": 70, "0\n1\norders 0 10\n": 10, "0\n1\norders 1 70\n": noCheckpoint} {
			fsys, logger := vfs.NewMem(), slog.New(slog.DiscardHandler)
			if err := newCheckpoints(fsys, logger).set("/", map[topic.Partition]int64{orders0: 70}); err != nil {
				t.Fatal(err)
			}
			if err := vfs.WriteFileAtomic(fsys, "/"+name, []byte(text)); err != nil {
				t.Fatal(err)
			}
			c := newCheckpoints(fsys, logger)
			if got, other := c.get("/", orders0), c.get("/", topic.Partition{Topic: "orders", Partition: 1}); got != want || other != noCheckpoint {
				t.Errorf("%s is %q: got %d and %d, want %d and none", name, text, got, other, want)
			}
		}
	}
}
