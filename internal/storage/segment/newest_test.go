package segment

import (
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestOnlyTheFirstReaderOfTheNewestBatchReadsItsHeader(t *testing.T) {
	m, cfg := newFS(t), Config{IndexIntervalBytes: 4096, Files: NewFileCache(1)}
	s := create(t, m, 0, cfg)
	must(t, s.Append(batch(t, 0, 1, t0, 10)))
	position, operations := s.Size(), 0
	m.SetHook(func(vfs.Op) error {
		operations++
		return nil
	})
	read := func(want int) {
		t.Helper()
		operations = 0
		for range 200 {
			sl, err := s.Read(1, 1, s.Size(), WholeFirst)
			must(t, err)
			sl.Release()
			if first := (BatchPosition{1, position, int(s.Size() - position)}); sl.First() != first || sl.Size() != first.Size {
				t.Fatalf("got %d bytes of %+v, want all of %+v", sl.Size(), sl.First(), first)
			}
		}
		if operations != want {
			t.Errorf("got %d file operations, want %d", operations, want)
		}
	}
	for _, size := range []int{10, 10, 50} {
		_, err := s.TruncateTo(1)
		must(t, err)
		must(t, s.Append(batch(t, 1, 1, t0, size)))
		read(1)
	}
	cfg.Files.CloseUnused()
	read(2) // the header is checked again after the file was idle
}
