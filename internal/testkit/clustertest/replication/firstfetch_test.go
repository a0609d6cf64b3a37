package replication

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// After a restart, a tailing read_committed consumer causes few reads. A directory without summaries is read once, in the
// background.
func TestFirstCommittedFetchAfterRestart(t *testing.T) {
	t.Parallel()
	for _, batches := range []int{150, 600} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, "compression.type=uncompressed")
			c.CreateTopic("t", 1)
			client := c.FastClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for range batches {
				c.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 8000)}).FirstErr())
			}
			client.Close()
			for _, foreign := range []bool{false, true, false} {
				c.Stop(1)
				if foreign {
					c.Must(c.Node(1).Disk.Remove("/data/" + checkpoint.CleanState))
				}
				c.Start(1)
				c.Produce("t", "end")
				var read atomic.Int64
				c.Node(1).Disk.SetHook(func(op vfs.Op) error {
					if op.Kind == vfs.OpRead && strings.HasPrefix(op.Name, "/data/t-0/") {
						read.Add(op.Size)
					}
					return nil
				})
				c.ReadCommitted(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().At(c.LogEnd("t", 1)-1)))
				fetch := read.Swap(0)
				time.Sleep(time.Minute)
				if fetch > 256<<10 || (read.Load() > 256<<10) != foreign {
					t.Errorf("%d batches, foreign=%v: the fetch read %d bytes and background tasks %d, want a scan only in the background of a foreign directory",
						batches, foreign, fetch, read.Load())
				}
			}
		})
	}
}
