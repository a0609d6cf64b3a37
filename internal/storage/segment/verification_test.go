package segment

import (
	"errors"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// coldSegment returns a reopened segment of batches with one record each, whose offsets are step apart.
func coldSegment(t *testing.T, batches, step int64) (s *Segment, m *vfs.Mem, batchSize int64) {
	t.Helper()
	return coldSegmentOf(t, batches, step, 3000)
}

func coldSegmentOf(t *testing.T, batches, step int64, valueSize int) (s *Segment, m *vfs.Mem, batchSize int64) {
	t.Helper()
	m = newFS(t)
	s = create(t, m, 0, Config{IndexIntervalBytes: 4096})
	for i := range batches {
		must(t, s.Append(batch(t, i*step, 1, t0+i, valueSize)))
	}
	must(t, s.Close())
	s, err := Open(m, testDir, 0, Config{IndexIntervalBytes: 4096})
	must(t, err)
	t.Cleanup(s.Abandon)
	s.EnableQuarantine(batches * step)
	return s, m, s.Size() / batches
}

func countLogReads(m *vfs.Mem) *int64 {
	read := new(int64)
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".log") {
			*read += op.Size
		}
		return nil
	})
	return read
}

// Neither offset gaps nor a corrupt batch make a read verify more than it serves, and it finds what a scrub finds.
func TestReadVerifiesOnlyWhatItServes(t *testing.T) {
	bits := map[string]int64{"body": 100 * 8, "base offset": 5 * 8, "length": 11 * 8, "huge length": 9*8 + 7, "magic": 16*8 + 3}
	f := func(batches, step, bad int64, scrubbed bool) {
		t.Helper()
		first, m, size := coldSegment(t, batches, step)
		for name, bit := range bits {
			if scrubbed && name != "magic" {
				continue // a lookup in verified bytes notices only invalid headers
			}
			s, err := Open(m, testDir, 0, first.cfg)
			must(t, err)
			s.EnableQuarantine(batches * step)
			if scrubbed {
				_, err = s.Scrub(nil)
				must(t, err)
			}
			flip(t, m, s.Path(LogFile), bad*size*8+bit)
			read := countLogReads(m)
			for _, i := range []int64{bad, bad + 1, bad - 1} {
				sl, err := s.Read(i*step, 10_000, s.Size(), WholeFirst)
				if errors.Is(err, ErrCorrupt) != (i == bad) || i != bad && sl.Position() != i*size || i < bad && int64(sl.Size()) != size {
					t.Errorf("%s of batch %d: batch %d has %d bytes at %d, %v", name, bad, i, sl.Size(), sl.Position(), err)
				}
				sl.Release()
			}
			if *read > 1<<20 {
				t.Errorf("%s of batch %d: read %d of %d bytes", name, bad, *read, s.Size())
			}
			ranges := s.health.quarantine.Load()
			_, err = s.Scrub(nil)
			if err != nil || s.health.quarantine.Load() != ranges {
				t.Errorf("%s of batch %d: the read found %v, a scrub %v, %v", name, bad, ranges, s.CorruptRanges(), err)
			}
			flip(t, m, s.Path(LogFile), bad*size*8+bit)
			s.Abandon()
		}
	}
	for _, bad := range []int64{100, 101} { // with and without an index entry
		f(600, 1, bad, false)
		f(600, 3, bad, false)
		f(600, 1, bad, true)
	}
	f(3000, 3, 100, false)
}

// A paused scrub blocks neither a read nor a truncation, and the truncation does not look like corruption.
func TestScrubHoldsNoLock(t *testing.T) {
	s, _, _ := coldSegment(t, 200, 1)
	calls := 0
	found, err := s.Scrub(func(int) error {
		calls++
		if calls != 2 {
			return nil
		}
		sl, err := s.Read(150, 1, s.Size(), WholeFirst)
		must(t, err)
		sl.Release()
		_, err = s.TruncateTo(10)
		return err
	})
	if found || err != nil || calls < 2 || s.health.progress.Load() != nil {
		t.Errorf("got %v, %v after %d reads, want a verified segment", s.CorruptRanges(), err, calls)
	}
}

// A read completes while another read of the segment waits for the disk.
func TestReadsDoNotWaitForEachOther(t *testing.T) {
	s, m, _ := coldSegment(t, 200, 1)
	reads := 0
	read := func(offset int64) {
		sl, err := s.Read(offset, 1, s.Size(), WholeFirst)
		must(t, err)
		sl.Release()
		reads++
	}
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && op.Size == chunkSize {
			m.SetHook(nil)
			read(100)
		}
		return nil
	})
	read(10)
	if reads != 2 || len(s.health.progress.Load().verified) != 2 {
		t.Errorf("%d reads have verified %v, want two spans", reads, s.health.progress.Load())
	}
}
