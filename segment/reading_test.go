package segment_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/record"
	"github.com/gregor-kafka/gregor/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func open(t *testing.T, fsys vfs.FS) *segment.Reader {
	t.Helper()
	r, err := segment.Open(fsys, "/", 10)
	must(t, err)
	t.Cleanup(func() { must(t, r.Close()) })
	return r
}

func TestReaderIgnoresLaterAppends(t *testing.T) {
	fsys, w := create(t, segment.Options{})
	defer w.Close()
	empty := open(t, fsys)
	first := batch(15, 1000, "after a gap")
	must(t, w.Append(first))
	filled := open(t, fsys)
	must(t, w.Append(batch(16, 2000, "later")))

	f := func(r *segment.Reader, want [3]int64) {
		t.Helper()
		next, err := r.NextOffset()
		must(t, err)
		if got := [3]int64{r.BaseOffset(), next, r.Size()}; got != want {
			t.Errorf("got base offset, next offset and size %v, want %v", got, want)
		}
	}
	f(empty, [3]int64{10, 10, 0})
	f(filled, [3]int64{10, 16, int64(len(first))})
}

// changedSegment writes batches of the same size at the offsets 10 to 12, and then sets one byte of a file.
func changedSegment(t *testing.T, kind segment.Kind, position int64, value byte) *segment.Reader {
	t.Helper()
	fsys, w := create(t, segment.Options{IndexIntervalBytes: 1})
	for offset := int64(10); offset < 13; offset++ {
		must(t, w.Append(batch(offset, 100*offset, "value")))
	}
	must(t, w.Close())
	must(t, open(t, fsys).Check())
	file, err := fsys.OpenFile("/"+segment.Name(10, kind), os.O_RDWR, 0)
	must(t, err)
	_, err = file.WriteAt([]byte{value}, position)
	must(t, errors.Join(err, file.Close()))
	return open(t, fsys)
}

func wantCorruption(t *testing.T, err error, kind segment.Kind, position int64) {
	t.Helper()
	c, ok := errors.AsType[*segment.CorruptError](err)
	if !ok || !errors.Is(err, record.ErrCorrupt) || filepath.Base(c.Path) != segment.Name(10, kind) || c.Position != position {
		t.Errorf("got %v, want corruption at byte %d of %s", err, position, segment.Name(10, kind))
	}
}

func TestReaderCheck(t *testing.T) {
	size := int64(len(batch(0, 0, "value")))
	f := func(kind segment.Kind, position int64, value byte, want int64) {
		t.Helper()
		wantCorruption(t, changedSegment(t, kind, position, value).Check(), kind, want)
	}
	f(segment.LogFile, 2*size-2, 'x', size)   // a value in the second batch
	f(segment.LogFile, 2*size+7, 10, 2*size)  // the third batch's offset, which its CRC does not cover
	f(segment.IndexFile, 7, byte(size+1), -1) // the position in the first entry
}

func TestReaderReportsTornBatchAfterLastOffset(t *testing.T) {
	end := int64(3 * len(batch(0, 0, "value")))
	var errs []error
	for _, err := range changedSegment(t, segment.LogFile, end, 1).Batches(13) {
		errs = append(errs, err)
	}
	if len(errs) != 1 {
		t.Fatalf("got %v, want one error", errs)
	}
	wantCorruption(t, errs[0], segment.LogFile, end)
}
