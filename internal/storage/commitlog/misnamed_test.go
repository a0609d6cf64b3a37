package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// A copy of a segment under another name changes neither the records nor the log end. Records are lost only if the copy
// has overwritten another segment.
func TestMisnamedSegmentIsSetAside(t *testing.T) {
	const dir = "/data/t-0/"
	noCheckpoints := false // no checkpoint has the log end
	f := func(clean bool, from, to int64, lost int) {
		t.Helper()
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Clean = true
		o.Config.SegmentBytes = 1000
		l := openLog(t, o)
		for range 20 {
			mustAppend(t, l, spec{records: 2, size: 50}.build(t))
		}
		end := l.Offsets().End
		if to < 0 {
			to = l.Segments()[len(l.Segments())-1].BaseOffset
		}
		must(t, l.Close())
		b, err := vfs.ReadFile(mem, dir+segment.Name(from, segment.LogFile, ""), 1<<20)
		must(t, err)
		must(t, vfs.WriteFileAtomic(mem, dir+segment.Name(to, segment.LogFile, ""), b))
		o.Clean, o.RecoveryPoint, o.HighWatermark = clean, end, end
		if noCheckpoints {
			o.RecoveryPoint, o.HighWatermark = 0, 0
		}
		what := fmt.Sprintf("clean %t, %d as %d", clean, from, to)
		l = openLog(t, o)
		if got := l.Offsets().End; got != end {
			t.Errorf("%s: the log ends at %d, want %d", what, got, end)
		}
		if _, err := mem.Stat(dir + segment.Name(to, segment.LogFile, recovery.AsideSuffix)); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if got := unreadable(t, l); got != lost {
			t.Errorf("%s: %d offsets cannot be read, want %d", what, got, lost)
		}
		info, err := l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{})
		if err != nil || info.FirstOffset != end {
			t.Errorf("%s: append at %d, %v, want %d", what, info.FirstOffset, err, end)
		}
		must(t, l.Close())
	}
	for _, clean := range []bool{true, false} {
		f(clean, 0, 1, 0)     // its first batch is below its base offset
		f(clean, 0, 7, 0)     // inside another segment
		f(clean, 0, 13, 0)    // inside the last segment
		f(clean, 0, 1000, 0)  // after the log end
		f(clean, 0, 1<<40, 0) // far after the log end
	}
	f(true, 0, -1, 10) // overwrites the last segment
	f(false, 0, -1, 10)
	noCheckpoints = true // only the snapshot and the indexes are left
	f(true, 0, -1, 10)
}

// unreadable counts the offsets whose read fails.
func unreadable(t *testing.T, l *Log) (n int) {
	t.Helper()
	for at := l.Offsets().LogStart; at < l.Offsets().End; at++ {
		read, err := l.Read(at, 1, ReadLogEnd, segment.WholeFirst)
		if err == nil {
			read.Slice.Release()
		} else {
			n++
			if !errors.Is(err, segment.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("offset %d: %v", at, err)
			}
		}
	}
	return n
}

// The log file is truncated between two batches, and there are no checkpoints. The index points past the end of the
// file, so the producer snapshot is believed.
func TestIndexBeyondTheEndShowsALoss(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Clean = true
	l := openLog(t, o)
	var second int64
	for i := range 20 {
		mustAppend(t, l, spec{records: 2, size: 100, producer: &record.Producer{ID: 7, BaseSequence: int32(2 * i)}}.build(t))
		if i == 1 {
			second = l.Size()
		}
	}
	end := l.Offsets().End
	must(t, l.Close())
	f, err := mem.OpenFile("/data/t-0/"+segment.Name(0, segment.LogFile, ""), os.O_RDWR, 0)
	must(t, err)
	must(t, errors.Join(f.Truncate(second), f.Close()))
	l = openLog(t, o)
	if got := l.Offsets().End; got != end {
		t.Errorf("the log ends at %d, want %d", got, end)
	}
	must(t, l.Close())
}

// The last segment has only corrupt bytes, and nothing shows that they were records. Appended records must still be
// readable after each restart.
func TestNothingIsAppendedAfterCorruptBytes(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Clean = true
	l := openLog(t, o)
	mustAppend(t, l, spec{records: 3}.build(t))
	must(t, l.Close())
	must(t, removeFiles(mem, o.Dir, []string{producer.SnapshotName(3), segment.Name(0, segment.IndexFile, ""), segment.Name(0, segment.TimeIndexFile, "")}))
	must(t, vfs.WriteFileAtomic(mem, "/data/t-0/"+segment.Name(0, segment.LogFile, ""), make([]byte, 300)))
	for i := range 3 {
		l = openLog(t, o)
		info, err := l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{})
		if err != nil || info.FirstOffset != int64(i) {
			t.Fatalf("restart %d: append at %d, %v", i, info.FirstOffset, err)
		}
		l.SetHighWatermark(l.Offsets().End)
		if n := unreadable(t, l); n > 0 {
			t.Errorf("restart %d: %d offsets cannot be read", i, n)
		}
		must(t, l.Close())
	}
}

// A flipped high bit in the base offset of the last batch, which no checksum covers, does not move the log end.
func TestHighBitOfAnOffset(t *testing.T) {
	for bit := range 32 {
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Clean = true
		l := openLog(t, o)
		for range 3 {
			mustAppend(t, l, spec{records: 2}.build(t))
		}
		size := l.Size()
		must(t, l.Close())
		name := "/data/t-0/" + segment.Name(0, segment.LogFile, "")
		b, err := vfs.ReadFile(mem, name, 1<<20)
		must(t, err)
		b[size/3*2+int64(3-bit/8)] ^= 1 << (bit % 8)
		must(t, vfs.WriteFileAtomic(mem, name, b))
		o.Clean, o.HighWatermark, o.RecoveryPoint = false, 6, 4
		l = openLog(t, o)
		if got := l.Offsets().End; got != 6 {
			t.Errorf("bit %d: the log ends at %d, want 6", 32+bit, got)
		}
		must(t, l.Close())
	}
}

// A missing file whose two indexes exist was part of the log, even if no checkpoint says so.
func TestMissingFileWithIndexes(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Clean = true
	o.Config.SegmentBytes = 400
	l := openLog(t, o)
	for i := range 6 {
		mustAppend(t, l, spec{records: 2, size: 50, producer: &record.Producer{ID: 7, BaseSequence: int32(2 * i)}}.build(t))
	}
	last := l.Segments()[len(l.Segments())-1].BaseOffset
	must(t, l.Close())
	must(t, removeFiles(mem, o.Dir, []string{segment.Name(last, segment.LogFile, ""), producer.SnapshotName(last)}))
	l = openLog(t, o)
	if got := l.Offsets().End; got != 12 {
		t.Errorf("the log ends at %d, want 12", got)
	}
	must(t, l.Close())
}

// The last segment has its content twice. The first copy is readable, and the rebuilt index does not point into the
// second.
func TestContentTwice(t *testing.T) {
	mem := vfs.NewMem()
	golden.Unpack(t, mem, "", "kafka-0.8.2.2")
	o := Options{FS: mem, Dir: "data/plain-1", Partition: topic.Partition{Topic: "plain", Partition: 1}, Config: DefaultConfig(), Clean: true}
	name := filepath.Join(o.Dir, segment.Name(120, segment.LogFile, ""))
	b, err := vfs.ReadFile(mem, name, 1<<20)
	must(t, err)
	must(t, vfs.WriteFileAtomic(mem, name, append(b, b...)))
	for end := int64(150); end < 153; end++ {
		o.RecoveryPoint, o.HighWatermark = end, end
		l := openLog(t, o)
		read, err := l.Read(120, 1<<20, ReadLogEnd, segment.WholeFirst) // verifies the whole segment
		must(t, err)
		read.Slice.Release()
		if n := unreadable(t, l); n > 0 || l.Offsets().End != end {
			t.Errorf("%d offsets cannot be read, the log ends at %d, want %d", n, l.Offsets().End, end)
		}
		mustAppend(t, l, spec{}.build(t))
		must(t, l.Close())
	}
}
