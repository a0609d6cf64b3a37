package logdir

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// BenchmarkCommit appends one batch to each log and commits them. In turn with that, it writes the same bytes to one plain
// file and syncs it. of-plain is the ratio of the two rates. TMPDIR must be on a disk.
func BenchmarkCommit(b *testing.B) {
	for _, c := range []struct{ logs, size int }{{1, 500}, {64, 500}, {500, 500}, {1, 60_000}, {1, 1_000_000}} {
		b.Run(fmt.Sprintf("logs=%d/bytes=%d", c.logs, c.size), func(b *testing.B) {
			config := testConfig(vfs.OS, b.TempDir())
			config.JournalMemory = journal.DefaultChunkSize
			m := mustOpen(b, config)
			must(b, m.Load(context.Background(), LoadOptions{}))
			var logs []*commitlog.Log
			for i := range c.logs {
				l, err := m.Create(topic.Partition{Topic: "t", Partition: int32(i)}, ordersID, syncEach(""), uuid.Zero, true)
				must(b, err)
				logs = append(logs, l)
			}
			plain, err := vfs.OS.OpenFile(filepath.Join(b.TempDir(), "plain"), os.O_WRONLY|os.O_CREATE, 0o644)
			must(b, err)
			defer plain.Close()
			batch := logtest.Values(b, record.BuilderOptions{}, strings.Repeat("v", c.size))
			all := []byte(strings.Repeat(string(batch), c.logs))
			commitAll(b, logs, batch)
			var inLogs, inPlain time.Duration
			for position := int64(0); b.Loop(); position += int64(len(all)) {
				began := time.Now()
				commitAll(b, logs, batch)
				inLogs += time.Since(began)
				began = time.Now()
				_, err := plain.WriteAt(all, position)
				must(b, err)
				must(b, plain.Sync())
				inPlain += time.Since(began)
			}
			b.ReportMetric(float64(inLogs.Nanoseconds())/float64(b.N), "ns/op")
			b.ReportMetric(inPlain.Seconds()/inLogs.Seconds(), "of-plain")
		})
	}
}

func commitAll(b *testing.B, logs []*commitlog.Log, batch []byte) {
	var pending sync.WaitGroup
	var together commitlog.Together
	done := syncedFunc(func(err error) {
		if err != nil {
			b.Error(err)
		}
		pending.Done()
	})
	for _, l := range logs {
		record.Batch(batch).SetBaseOffset(0) // the previous append has assigned one
		_, err := l.AppendAsLeader(batch, 0, commitlog.AppendOptions{Origin: record.Client})
		must(b, err)
	}
	pending.Add(len(logs))
	for _, l := range logs {
		l.AfterSync(l.Offsets().End, done, &together)
	}
	together.Start()
	pending.Wait()
}
