package segment

import (
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// offsetsOf reads the segment like a consumer: it continues after each batch, and skips one offset after a corruption
// error. It fails the test if a corrupt batch is served.
func offsetsOf(t *testing.T, s *Segment, end int64) (served map[int64]bool, rejected int) {
	t.Helper()
	served = map[int64]bool{}
	for next := s.BaseOffset(); next < end; {
		sl, err := s.Read(next, 1000, s.Size(), WholeFirst)
		if err == ErrNotFound {
			return served, rejected
		}
		if errors.Is(err, ErrCorrupt) {
			rejected++
			next++
			continue
		}
		must(t, err)
		b := make([]byte, sl.Size())
		_, err = sl.ReadAt(b, 0)
		if err != nil && err != io.EOF {
			t.Fatal(err)
		}
		sl.Release()
		before := next
		for batch, err := range record.Batches(b) {
			if err != nil {
				break // truncated by the size limit
			}
			if err := batch.Verify(); err != nil {
				t.Fatalf("read at %d: served a corrupt batch: %v", next, err)
			}
			for o := batch.BaseOffset(); o <= batch.LastOffset(); o++ {
				served[o] = true
			}
			next = batch.NextOffset()
		}
		if next <= before {
			t.Fatalf("read at %d made no progress with %d bytes", before, len(b))
		}
	}
	return served, rejected
}

func flip(t *testing.T, fs vfs.FS, path string, bit int64) {
	t.Helper()
	f, err := fs.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], bit/8)
	must(t, err)
	b[0] ^= 1 << (bit % 8)
	_, err = f.WriteAt(b[:], bit/8)
	must(t, err)
	must(t, f.Close())
}

// TestOneFlippedBit flips every header bit, and random body bits, of the first, middle and last batches. All other
// batches must be served, and no corrupt data.
func TestOneFlippedBit(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 1000, smallConfig())
	var starts []int64
	for i := range int64(40) {
		starts = append(starts, s.Size())
		must(t, s.Append(batch(t, 1000+3*i, 3, t0+i, 40)))
	}
	end, size := int64(1000+3*40), s.Size()
	must(t, s.Close())
	path := s.Path(LogFile)
	epoch := func(bit int64) bool { return bit/8 >= 12 && bit/8 < 16 } // a corrupt leader epoch cannot be detected
	try := func(i int, bit int64, unclean bool) {
		t.Helper()
		flip(t, m, path, starts[i]*8+bit)
		defer flip(t, m, path, starts[i]*8+bit)
		found := 0
		s, err := Open(m, testDir, 1000, smallConfig())
		must(t, err)
		s.OnCorruption(func(string, Damage) { found++ })
		defer s.log.close()
		if unclean {
			cut, err := s.Recover(func(Located) error { return nil }, end, func(int64) (int64, bool, error) { return end, true, nil })
			if cut != 0 || err != nil {
				t.Fatalf("batch %d bit %d: Recover: truncated %d, %v", i, bit, cut, err)
			}
		}
		s.EnableQuarantine(end)
		served, rejected := offsetsOf(t, s, end)
		for o := int64(1000); o < end; o++ {
			touched := o >= 1000+3*int64(i) && o < 1003+3*int64(i)
			if served[o] == touched && !(touched && epoch(bit)) {
				t.Fatalf("batch %d bit %d, unclean %v: offset %d served: %v; corrupt ranges %v", i, bit, unclean, o, served[o], s.CorruptRanges())
			}
		}
		if next, err := s.NextOffset(); next != end || err != nil {
			t.Fatalf("batch %d bit %d, unclean %v: NextOffset %d, %v, want %d", i, bit, unclean, next, err, end)
		}
		if !epoch(bit) && (rejected != 3 || found != 1) {
			t.Fatalf("batch %d bit %d, unclean %v: %d offsets rejected, %d corrupt ranges reported", i, bit, unclean, rejected, found)
		}
		got, ok, err := s.OffsetByTimestamp(t0+20, 1000)
		if want := int64(1056); i != 18 && (got.Offset != want || !ok || err != nil) {
			t.Fatalf("batch %d bit %d, unclean %v: by time: got %v, %v, %v, want %d", i, bit, unclean, got, ok, err, want)
		}
		must(t, s.Check())
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for _, i := range []int{0, 1, 17, 20, 39} {
		bits := int64(record.HeaderSize * 8)
		for bit := range bits {
			try(i, bit, bit%2 == 0)
			try(i, bit, bit%2 == 1)
		}
		for range 50 {
			rest := size - starts[i]
			if i+1 < len(starts) {
				rest = starts[i+1] - starts[i]
			}
			try(i, bits+rng.Int64N(rest*8-bits), rng.IntN(2) == 0)
		}
	}
}

// All valid batches are served even if adjacent batches are corrupt, or bytes were removed or inserted.
func TestCorruptionOfManyKinds(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for round := range 200 {
		m := newFS(t)
		s := create(t, m, 0, smallConfig())
		var file []byte
		good := map[int64]bool{}
		const batches = 30
		before := 0
		for i := range int64(batches) {
			b := batch(t, 2*i, 2, t0+i, 30+rng.IntN(60))
			ok := true
			n := rng.IntN(20)
			if before == 3 && n == 3 { // two consecutive wrong base offsets could confirm each other
				n = 4
			}
			before = n
			switch {
			case i == batches-1:
			case n == 0: // overwritten with zeros
				clear(b)
				ok = false
			case n == 1: // bytes removed
				at := 12 + rng.IntN(len(b)-32)
				b = append(b[:at:at], b[at+1+rng.IntN(19):]...)
				ok = false
			case n == 2: // bytes inserted before the batch
				b = append(randomBytes(rng, 1+rng.IntN(50)), b...)
			case n == 3: // bit flip in the offset or length
				b[rng.IntN(12)] ^= 1 << rng.IntN(8)
				ok = false
			case n == 4:
				b[17+rng.IntN(len(b)-17)] ^= 1 << rng.IntN(8)
				ok = false
			}
			good[2*i], good[2*i+1] = ok, ok
			file = append(file, b...)
		}
		must(t, s.Close())
		must(t, vfs.WriteFileAtomic(m, s.Path(LogFile), file))
		for _, unclean := range []bool{true, false} {
			s, err := Open(m, testDir, 0, smallConfig())
			must(t, err)
			if unclean {
				cut, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil)
				if cut != 0 || err != nil {
					t.Fatalf("round %d: truncated %d, %v", round, cut, err)
				}
			}
			s.EnableQuarantine(2 * batches)
			served, _ := offsetsOf(t, s, 2*batches)
			for o, ok := range good {
				if ok != served[o] {
					t.Fatalf("round %d, unclean %v: offset %d served: %v, want %v; corrupt ranges %v", round, unclean, o, served[o], ok, s.CorruptRanges())
				}
			}
			must(t, s.Check())
			must(t, s.Close())
		}
	}
}

// The search for a valid batch terminates in a corrupt range full of bytes that resemble batches.
func TestSearchIsBounded(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, smallConfig())
	fill(t, s, 2)
	good := s.Size()
	must(t, s.Close())
	decoy := batch(t, 10, 1, t0, 0)
	decoy[8], decoy[9] = 0, 3 // a large length
	decoy[20] ^= 1
	file, err := vfs.ReadFile(m, s.Path(LogFile), 1<<20)
	must(t, err)
	for len(file) < 400<<10 {
		file = append(file, decoy...)
	}
	must(t, vfs.WriteFileAtomic(m, s.Path(LogFile), file))
	s, err = Open(m, testDir, 0, smallConfig())
	must(t, err)
	cut, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil)
	if cut != int64(len(file))-good || err != nil {
		t.Errorf("truncated %d, %v, want %d", cut, err, int64(len(file))-good)
	}
}

// Batches appended after a corrupt range are served, and truncation removes the range.
func TestAppendAndTruncateAfterCorruptRange(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, smallConfig())
	fill(t, s, 40)
	size := s.Size() / 20
	must(t, s.Close())
	flip(t, m, s.Path(LogFile), (10*size+30)*8)
	flip(t, m, s.Path(LogFile), (19*size+8)*8+7) // the length field of the last batch
	s, err := Open(m, testDir, 0, smallConfig())
	must(t, err)
	s.EnableQuarantine(40)
	must(t, s.Append(batch(t, 40, 2, t0, 50)))
	if served, rejected := offsetsOf(t, s, 42); len(served) != 38 || rejected != 4 {
		t.Errorf("%d offsets served, %d rejected, want 38 and 4", len(served), rejected)
	}
	for _, offset := range []int64{41, 39, 25, 21, 5} {
		_, err := s.TruncateTo(offset)
		must(t, err)
		must(t, s.Check())
		for _, d := range s.CorruptRanges() {
			if d.end() > s.Size() {
				t.Errorf("truncated to %d, size %d: %v is left", offset, s.Size(), d)
			}
		}
	}
	if n := len(s.CorruptRanges()); n != 0 {
		t.Errorf("%d corrupt ranges are left", n)
	}
}

// A batch with a corrupt base offset misleads neither a truncation nor the segment's end offset.
func TestTruncateAfterCorruptBaseOffset(t *testing.T) {
	f := func(name string, baseOffset int64) {
		t.Run(name, func(t *testing.T) {
			m := newFS(t)
			cfg := smallConfig()
			cfg.IndexIntervalBytes = 1 << 20 // no index entries, so every scan starts at position 0
			s := create(t, m, 100, cfg)
			for base := int64(100); base < 120; base += 4 {
				must(t, s.Append(batch(t, base, 4, t0, 50)))
			}
			must(t, s.Close())
			file, err := vfs.ReadFile(m, s.Path(LogFile), 1<<20)
			must(t, err)
			record.Batch(file).SetBaseOffset(baseOffset)
			must(t, vfs.WriteFileAtomic(m, s.Path(LogFile), file))

			s = open(t, m, 100, cfg)
			s.EnableQuarantine(120)
			_, err = s.TruncateTo(110) // inside the third batch
			must(t, err)
			next, err := s.NextOffset()
			if next != 108 || err != nil {
				t.Errorf("next offset %d, %v, want 108", next, err)
			}
			if d := s.CorruptRanges(); len(d) != 1 || d[0].First != 100 || d[0].End != 104 {
				t.Errorf("corrupt ranges %v, want offsets [100,104)", d)
			}
		})
	}
	f("below the segment", 0)
	f("before the next one", 99)
	f("where it is truncated", 109)
	f("beyond the end", 1<<20)
}

// With quarantine on, reading verified bytes does not allocate.
func TestVerifiedReadDoesNotAllocate(t *testing.T) {
	s, err := Create(vfs.OS, t.TempDir(), 0, Config{}, time.Now())
	must(t, err)
	fill(t, s, 2000)
	must(t, s.Close())
	s, err = Open(vfs.OS, s.files.directory(), 0, Config{})
	must(t, err)
	defer s.Close()
	s.EnableQuarantine(2000)
	read := func() {
		sl, err := s.Read(1000, 4096, math.MaxInt64, WholeFirst)
		must(t, err)
		sl.Release()
	}
	read()
	if n := testing.AllocsPerRun(100, read); n > 0 {
		t.Errorf("a read of verified bytes allocates %v times", n)
	}
}
