package segment

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// staleTimeIndex returns a segment whose time index lacks the entry for the timestamp t0+1 at offset 150. The magic bytes
// of the batches in corrupt are invalid.
func staleTimeIndex(t *testing.T, corrupt ...int) (*vfs.Mem, *Segment) {
	t.Helper()
	m := newFS(t)
	s := create(t, m, 0, pagedConfig())
	var log []byte
	for o := range int64(200) {
		timestamp := int64(t0)
		if o == 150 {
			timestamp++
		}
		log = append(log, batch(t, o, 1, timestamp, 10_000)...)
	}
	must(t, s.Append(log))
	must(t, s.Close())
	for _, o := range corrupt {
		log[o*len(log)/200+16] = 9
	}
	mustReplace(t, s, LogFile, log)
	mustReplace(t, s, TimeIndexFile, encode([]timeEntry{{t0, 0}}))
	s, err := Open(m, testDir, 0, pagedConfig())
	must(t, err)
	t.Cleanup(s.Abandon)
	s.EnableQuarantine(200)
	return m, s
}

func wantConfirmed(t *testing.T, s *Segment, want int64) {
	t.Helper()
	got, err := s.ConfirmedTimestamp()
	if got != want || err != nil {
		t.Errorf("got the timestamp %d, %v, want %d", got, err, want)
	}
}

func TestConfirmedTimestampSkipsCorruptRanges(t *testing.T) {
	for corrupt, want := range map[int]int64{5: t0 + 1, 130: t0 + 1, 150: t0, 199: t0 + 1} {
		_, s := staleTimeIndex(t, corrupt)
		wantConfirmed(t, s, want)
	}
}

func TestFailedReadConfirmsNoTimestamp(t *testing.T) {
	for _, goodReads := range []int{10, 65} { // the first failure is in the limited scan, or after it
		m, s := staleTimeIndex(t)
		m.SetHook(func(op vfs.Op) error {
			if op.Kind != vfs.OpRead || !strings.HasSuffix(op.Name, ".log") {
				return nil
			}
			goodReads--
			if goodReads < 0 {
				return syscall.EIO
			}
			return nil
		})
		_, err := s.ConfirmedTimestamp()
		if !errors.Is(err, syscall.EIO) || s.TimestampConfirmed() {
			t.Errorf("got %v and confirmed=%v, want EIO and false", err, s.TimestampConfirmed())
		}
		m.SetHook(nil)
		wantConfirmed(t, s, t0+1)
	}
}

func TestOrderedTimestampsAreConfirmedByLoading(t *testing.T) {
	m, s := reopenedRange(t, 40_000)
	largest, err := s.LargestTimestamp()
	must(t, err)
	read := countLogReads(m)
	wantConfirmed(t, s, largest)
	if *read > 0 {
		t.Errorf("the confirmation read %d bytes, want 0", *read)
	}
}

func TestStaleTimeIndexIsRebuiltInBackground(t *testing.T) {
	for _, recalled := range []int64{0, t0, t0 + 1} {
		_, s := staleTimeIndex(t)
		q := NewRebuildQueue(s.cfg.Indexes)
		s.RecallTimestamp(recalled)
		_, err := s.MaxBatchTimestamp()
		must(t, err)
		if s.KnownTimestamp() < recalled {
			t.Errorf("a lookup lowered the timestamp from %d to %d", recalled, s.KnownTimestamp())
		}
		if recalled <= t0 {
			_, err = s.ScrubPart(&ScrubCursor{}, s.Size(), nil)
			must(t, err)
		}
		if len(q.requests) != 1 {
			t.Fatalf("recalled %d: got %d queued rebuilds, want 1", recalled, len(q.requests))
		}
		must(t, q.RebuildNext(t.Context()))
		got, _, err := s.MaxTimestampRecord()
		if got.Offset != 150 || err != nil {
			t.Errorf("recalled %d: got %+v, %v, want offset 150", recalled, got, err)
		}
	}
}
