package segment

import (
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// With a corrupt batch in the middle and quarantine off, earlier offsets are served and later lookups report the
// corruption. Recover quarantines the batch.
func TestCorruptLog(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, smallConfig())
	fill(t, s, 40)
	size := s.Size() / 20
	must(t, s.Close())
	f, err := m.OpenFile(s.Path(LogFile), os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt([]byte{0, 0, 0, 1}, 10*size+8) // the length
	must(t, err)
	must(t, f.Close())
	must(t, m.Remove(s.Path(IndexFile)))
	s, err = Open(m, testDir, 0, smallConfig())
	must(t, err)
	if p, ok, err := s.Translate(19, 0); p.BaseOffset != 18 || !ok || err != nil {
		t.Errorf("before the corrupt batch: got %+v, %v, %v", p, ok, err)
	}
	for name, err := range map[string]error{"Translate": second(s.Translate(20, 0)), "Check": s.Check()} {
		var corrupt *CorruptError
		if !errors.As(err, &corrupt) || corrupt.Position != 10*size || corrupt.Path != s.Path(LogFile) {
			t.Errorf("%s: got %v, want corruption at byte %d", name, err, 10*size)
		}
	}
	cut, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil)
	want := Damage{Position: 10 * size, Size: size, First: 20, End: 22}
	if d := s.CorruptRanges(); cut != 0 || err != nil || len(d) != 1 || d[0].Err == nil {
		t.Fatalf("Recover: truncated %d, %v, corrupt ranges %v, want %v", cut, err, d, want)
	} else {
		d[0].Err = nil
		if d[0] != want {
			t.Errorf("Recover: corrupt ranges %v, want %v", d[0], want)
		}
	}
	must(t, s.Check())
}

func second(_ BatchPosition, _ bool, err error) error { return err }

func TestRecoverStopsAt(t *testing.T) {
	garbage := randomBytes(rand.New(rand.NewPCG(2, 2)), 15)
	flipped := batch(t, 40, 2, t0, 50)
	flipped[len(flipped)-1] ^= 1
	huge := batch(t, 40, 2, t0, 50)
	copy(huge[8:], []byte{0x7f, 0xff, 0xff, 0xff})
	f := func(name string, tail []byte) {
		t.Helper()
		m := newFS(t)
		s := create(t, m, 0, smallConfig())
		fill(t, s, 40)
		good := s.Size()
		must(t, s.Close())
		file, err := m.OpenFile(s.Path(LogFile), os.O_RDWR, 0)
		must(t, err)
		_, err = file.WriteAt(tail, good)
		must(t, err)
		must(t, file.Close())
		s = open(t, m, 0, smallConfig())
		var seen int64
		cut, err := s.Recover(func(b Located) error { seen = b.Batch.NextOffset(); return nil }, math.MaxInt64, nil)
		if cut != int64(len(tail)) || err != nil || seen != 40 || s.Size() != good || fileSize(t, s, LogFile) != good {
			t.Errorf("%s: truncated %d, %v, saw %d, size %d; want truncated %d, size %d", name, cut, err, seen, s.Size(), len(tail), good)
		}
		if ts, offset, err := s.MaxTimestamp(); ts != t0+39 || offset != 39 || err != nil {
			t.Errorf("%s: MaxTimestamp: got %d, %d, %v", name, ts-t0, offset, err)
		}
	}
	f("nothing", nil)
	f("garbage", garbage)
	f("zeros", make([]byte, 5000))
	f("torn header", batch(t, 40, 2, t0, 50)[:30])
	f("torn batch", batch(t, 40, 2, t0, 50)[:150])
	f("wrong crc", flipped)
	f("length of 2 GiB", huge)
	f("offsets again", batch(t, 38, 2, t0, 50))
}

// A misdirected write has shifted three batches, and the batch with which the log seems to continue is corrupt.
func TestRecoverShiftedBatchesBeforeCorruptTail(t *testing.T) {
	var data []byte
	for _, base := range []int64{0, 0, 10, 20, 40} {
		data = append(data, batch(t, base, 10, t0, 50)...)
	}
	data[len(data)-1] ^= 1
	good, size := int64(len(data)/5), int64(len(data))
	for _, keep := range []bool{false, true} {
		m := newFS(t)
		s := create(t, m, 0, smallConfig())
		must(t, s.Close())
		must(t, vfs.WriteFileAtomic(m, s.Path(LogFile), data))
		s = open(t, m, 0, smallConfig())
		var firstLost int64
		cut, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, func(first int64) (int64, bool, error) {
			firstLost = first
			return 50, keep, nil
		})
		must(t, err)
		ranges := s.CorruptRanges()
		if firstLost != 10 {
			t.Errorf("keep=%t: the tail starts at offset %d, want 10", keep, firstLost)
		}
		if !keep && (cut != size-good || len(ranges) != 0) {
			t.Errorf("truncated %d bytes and quarantined %v, want %d bytes and no range", cut, ranges, size-good)
		}
		if keep && (cut != 0 || len(ranges) != 1 || ranges[0].Position != good || ranges[0].end() != size) {
			t.Errorf("truncated %d bytes and quarantined %v, want only the range [%d,%d)", cut, ranges, good, size)
		}
	}
}

func TestRecoverErrors(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, smallConfig())
	fill(t, s, 40)
	stop := errors.New("stop")
	if _, err := s.Recover(func(b Located) error {
		if b.Batch.BaseOffset() == 10 {
			return stop
		}
		return nil
	}, math.MaxInt64, nil); err != stop || s.Size() != fileSize(t, s, LogFile) {
		t.Errorf("visit failed: got %v, size %d", err, s.Size())
	}
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			return io.ErrClosedPipe
		}
		return nil
	})
	if _, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("reading failed: got %v", err)
	}
	m.SetHook(nil)
	if _, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil); err != nil || s.Size() != fileSize(t, s, LogFile) {
		t.Errorf("got %v, size %d", err, s.Size())
	}

	must(t, vfs.WriteFileAtomic(m, filepath.Join(testDir, Name(100, LogFile, "")), batch(t, 50, 1, t0, 1)))
	low, err := Open(m, testDir, 100, smallConfig())
	must(t, err)
	if cut, err := low.Recover(func(Located) error { return nil }, math.MaxInt64, nil); err != nil || cut == 0 || low.Size() != 0 {
		t.Errorf("offset below the base: got %v, truncated %d, size %d", err, cut, low.Size())
	}
}

// Recover does not allocate a buffer for a corrupt batch whose length field covers a sparse file of 64 MiB.
func TestHugeLength(t *testing.T) {
	dir := t.TempDir()
	s, err := Create(vfs.OS, dir, 0, smallConfig(), time.Now())
	must(t, err)
	fill(t, s, 4)
	good := s.Size()
	must(t, s.Close())
	f, err := os.OpenFile(s.Path(LogFile), os.O_RDWR, 0)
	must(t, err)
	bad := batch(t, 4, 1, t0, 10)
	copy(bad[8:], []byte{0x04, 0, 0, 0})
	_, err = f.WriteAt(bad, good)
	must(t, err)
	must(t, f.Truncate(good+(64<<20)+12))
	must(t, f.Close())
	s, err = Open(vfs.OS, dir, 0, smallConfig())
	must(t, err)
	var cut int64
	if got := allocatedBytes(func() { cut, err = s.Recover(func(Located) error { return nil }, math.MaxInt64, nil) }); got > 4<<20 {
		t.Errorf("Recover allocated %d bytes", got)
	}
	if cut != 64<<20+12 || err != nil {
		t.Errorf("truncated %d, %v", cut, err)
	}
	must(t, s.Close())
}
