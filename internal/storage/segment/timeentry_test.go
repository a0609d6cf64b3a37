package segment

import (
	"slices"
	"testing"
)

func TestLookupAfterEqualTimestamps(t *testing.T) {
	// The batches in later have the timestamp t0+1, all others t0. The time index points to the batch indexed.
	f := func(indexed int32, later ...int64) (bytesRead int64) {
		t.Helper()
		m := newFS(t)
		s := create(t, m, 0, pagedConfig())
		for o := range slices.Max(later) + 10 {
			timestamp := int64(t0)
			if slices.Contains(later, o) {
				timestamp++
			}
			must(t, s.Append(batch(t, o, 1, timestamp, 3000)))
		}
		must(t, s.Close())
		mustReplace(t, s, TimeIndexFile, encode([]timeEntry{{t0, 0}, {t0 + 1, indexed}}))
		s = open(t, m, 0, pagedConfig())
		read := countLogReads(m)
		got, _, err := s.OffsetByTimestamp(t0+1, 0)
		must(t, err)
		largest, _, err := s.MaxTimestampRecord()
		if err != nil || got.Offset != later[0] || largest != got {
			t.Errorf("entry at %d: got %+v and %+v, %v, want offset %d", indexed, got, largest, err, later[0])
		}
		return *read
	}
	for _, offset := range []int32{500, 4000} {
		read := f(offset, int64(offset))
		if read > 1<<20 {
			t.Errorf("two lookups after %d equal timestamps read %d bytes", offset, read)
		}
	}
	f(512, 200, 509, 512)
	f(200|512, 200, 200|512)
}
