package segment_test

import (
	"errors"
	"testing"

	"github.com/gregor-kafka/gregor/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create returns an empty segment with base offset 10, in the root of a new file system.
func create(t *testing.T, o segment.Options) (*vfs.Mem, *segment.Writer) {
	t.Helper()
	fsys := vfs.NewMem()
	w, err := segment.Create(fsys, "/", 10, o)
	must(t, err)
	return fsys, w
}

func TestWriterFlushSurvivesPowerLoss(t *testing.T) {
	fsys, w := create(t, segment.Options{})
	defer w.Close()
	flushed := batch(10, 1000, "flushed")
	must(t, w.Append(flushed))
	must(t, w.Flush())
	must(t, w.Append(batch(11, 2000, "not flushed")))

	recovered, _, err := segment.Recover(fsys.CrashClone(nil), "/", 10, segment.Options{})
	must(t, err)
	defer recovered.Close()
	next, err := recovered.NextOffset()
	must(t, err)
	if next != 11 || recovered.Size() != int64(len(flushed)) {
		t.Errorf("got next offset %d and size %d, want 11 and %d", next, recovered.Size(), len(flushed))
	}
}

func TestWriterReportsDiskErrors(t *testing.T) {
	fsys, w := create(t, segment.Options{})
	first := batch(10, 1000, "value")
	must(t, w.Append(first))
	errDisk := errors.New("the disk has failed")
	fsys.SetHook(func(vfs.Op) error { return errDisk })
	if err := w.Append(batch(11, 2000, "value")); !errors.Is(err, errDisk) || w.Size() != int64(len(first)) {
		t.Errorf("Append: got %v and size %d, want %v and %d", err, w.Size(), errDisk, len(first))
	}
	if err := w.Flush(); !errors.Is(err, errDisk) {
		t.Errorf("Flush: got %v, want %v", err, errDisk)
	}
	if err := w.Close(); !errors.Is(err, errDisk) {
		t.Errorf("Close: got %v, want %v", err, errDisk)
	}
}

func TestWriterIndexFull(t *testing.T) {
	f := func(timestampStep, want int64) {
		t.Helper()
		_, w := create(t, segment.Options{IndexIntervalBytes: 1, MaxIndexSize: 48})
		defer w.Close()
		var count int64
		for ; count < 100 && !w.IndexFull(); count++ {
			must(t, w.Append(batch(10+count, 1000+count*timestampStep, "value")))
		}
		if count != want {
			t.Errorf("got a full index after %d batches, want %d", count, want)
		}
	}
	// The first batch gets no index entry.
	f(0, 1+6) // six offset entries of 8 bytes
	f(1, 1+3) // four time entries of 12 bytes, of which Close needs the last
}
