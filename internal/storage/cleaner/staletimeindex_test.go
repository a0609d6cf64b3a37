package cleaner

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The time index has lost the entry of the only record that is younger than min.compaction.lag.ms.
func TestMinLagWithStaleTimeIndex(t *testing.T) {
	for _, config := range []Config{testManagerConfig(), withoutThreads()} {
		bubble.Test(t, func(t *testing.T) {
			s, c := newTestLogs(t), compacted()
			c.MinCompactionLagMs = time.Hour.Milliseconds()
			l := s.add("/a", orders0, c)
			for i := range 20 {
				r := record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("k"), Value: make([]byte, 100_000)}
				if i != 15 {
					r.Timestamp -= 2 * c.MinCompactionLagMs
				}
				s.appendBatch(l, record.BuilderOptions{}, r)
			}
			must(t, l.Roll())
			path := l.Offsets().CleanSegments()[0].Path(segment.TimeIndexFile)
			must(t, l.Close())
			f, err := s.fs.OpenFile(path, os.O_RDWR, 0)
			must(t, err)
			must(t, errors.Join(f.Truncate(12), f.Close()))
			l = s.add("/a", orders0, c)
			l.SetHighWatermark(20)

			m := s.start(config)
			synctest.Wait()
			_, err = m.CleanNow(t.Context(), orders0, false)
			if !errors.Is(err, ErrNothingToClean) || keyCount(t, l) != 20 {
				t.Errorf("%d threads: got %v and %d records, want nothing to clean and 20", config.Threads, err, keyCount(t, l))
			}
		})
	}
}
