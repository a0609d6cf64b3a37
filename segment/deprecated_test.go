package segment

import (
	"errors"
	"math"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/record"
	"github.com/gregor-kafka/gregor/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filledSegment returns a segment in /a with one batch for each of the offsets 10 to 12.
func filledSegment(t *testing.T, fsys vfs.FS, cfg Config) *Segment {
	t.Helper()
	must(t, fsys.Mkdir("/a", 0o755))
	s, err := CreateSegment(fsys, "/a", 10, cfg, time.UnixMilli(5))
	must(t, err)
	for offset := int64(10); offset < 13; offset++ {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		must(t, b.Append(record.Record{Offset: offset, Timestamp: 100 * offset, Value: []byte("value")}))
		must(t, s.Append(b.Build()))
	}
	return s
}

func appendGarbage(t *testing.T, fsys vfs.FS, s *Segment) {
	t.Helper()
	f, err := fsys.OpenFile(s.Path(LogFile), os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("this is the start of no batch"), s.Size())
	must(t, errors.Join(err, f.Close()))
}

func TestDeprecatedSegment(t *testing.T) {
	fsys := vfs.NewMem()
	cfg := Config{Suffix: CleanedSuffix, Files: NewFileCache(4), Indexes: NewIndexCache(1 << 20)}
	s := filledSegment(t, fsys, cfg)
	batchSize := int(s.Size() / 3)
	for minOne, want := range map[bool]int{true: batchSize, false: 1} {
		slice, err := s.Read(11, 1, math.MaxInt64, minOne)
		must(t, err)
		if slice.Size() != want || slice.First().BaseOffset != 11 {
			t.Errorf("minOne %v: %d bytes from %+v", minOne, slice.Size(), slice.First())
		}
		slice.Release()
	}
	if _, err := s.Read(13, 1, math.MaxInt64, true); !errors.Is(err, ErrNotFound) {
		t.Errorf("past the end: got %v", err)
	}
	if found, ok, err := s.OffsetByTimestamp(1050, 0); found.Offset != 11 || !ok || err != nil {
		t.Errorf("got %+v, %v, %v", found, ok, err)
	}
	appendGarbage(t, fsys, s)
	must(t, errors.Join(s.Discard(), s.Seal(), s.ChangeSuffix(CleanedSuffix, ""), RenameDir(fsys, "/a", "/b", []*Segment{s}), SyncDir(fsys, "/b", s), s.Close()))

	info, err := fsys.Stat("/b/" + Name(10, LogFile))
	must(t, err)
	s = OpenInfo(fsys, "/b", 10, Config{ReadOnly: true}, info)
	defer CloseIdle()
	defer s.Abandon()
	if next, err := s.NextOffset(); next != 13 || err != nil || s.Size() != int64(3*batchSize) || s.Check() != nil {
		t.Errorf("reopened: next offset %d, %d bytes, %v", next, s.Size(), err)
	}
	if err := s.Discard(); !errors.Is(err, ErrReadOnly) {
		t.Errorf("Discard of a read-only segment: got %v", err)
	}
	s.AddLoss(13, 20)
	if list := s.Damages(); len(list) != 1 || list[0].First != 13 || list[0].End != 20 || list[0].Err == nil {
		t.Errorf("got %v", list)
	}
	if s, err := OpenSegment(fsys, "/b", 99, Config{}); s != nil || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("missing segment: got %v, %v", s, err)
	}
}

// A corrupt tail is quarantined up to the bound if later segments have batches, and truncated otherwise.
func TestDeprecatedRecover(t *testing.T) {
	for _, later := range []bool{true, false} {
		fsys := vfs.NewMem()
		s := filledSegment(t, fsys, Config{})
		appendGarbage(t, fsys, s)
		s.Abandon()
		s, err := OpenSegment(fsys, "/a", 10, Config{})
		must(t, err)
		visited := 0
		cut, err := s.Recover(func(Located) error { visited++; return nil }, 20, func() (bool, error) { return later, nil })
		must(t, err)
		list := s.Damages()
		if quarantined := len(list) == 1 && list[0].End == 20; visited != 3 || quarantined != later || (cut == 0) != later {
			t.Errorf("later batches %v: %d batches, %d bytes truncated, quarantine %v", later, visited, cut, list)
		}
		must(t, s.Close())
	}
}
