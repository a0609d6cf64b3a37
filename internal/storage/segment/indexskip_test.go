package segment

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// Lookups skip a bad entry or disk block with a read that does not depend on the segment's size, and queue one rebuild.
func TestLookupSkipsBadIndexPart(t *testing.T) {
	for _, count := range []int64{20_000, 60_000} {
		m := newFS(t)
		first := create(t, m, 0, pagedConfig())
		for i := range count {
			must(t, first.Append(batch(t, i, 1, t0+2*i, 0)))
		}
		must(t, first.Close())
		f := func(name string, kind Kind, offset int64, corrupt func([]byte)) {
			want := content(t, first, kind)
			bad := slices.Clone(want)
			corrupt(bad)
			mustReplace(t, first, kind, bad)
			s := open(t, m, 0, pagedConfig())
			s.EnableQuarantine(count)
			q := NewRebuildQueue(s.cfg.Indexes)
			read := countLogReads(m)
			for _, o := range []int64{offset, offset + 1, offset + 5000} {
				*read = 0
				waits := s.NeedsRebuild(o)
				sl, err := s.Read(o, 500, s.Size(), WholeFirst)
				sl.Release()
				if err != nil || sl.First().BaseOffset != o {
					t.Fatalf("%s, offset %d: got %+v, %v", name, o, sl.First(), err)
				}
				upper, ok := s.UpperBound(s.Size()/count*o, 0)
				r, _, err := s.OffsetByTimestamp(t0+2*o, 0)
				if waits || !ok || upper < o || upper > o+2*pageEntries || err != nil || r.Offset != o || *read > 1300<<10 {
					t.Errorf("%d batches, %s, offset %d: waits %v, limit %d, by time %d (%v), %d bytes read", count, name, o, waits, upper, r.Offset, err, *read)
				}
			}
			if len(q.requests) != 1 || s.index.generation != 0 {
				t.Fatalf("%s: got %d queued and %d finished rebuilds, want 1 and 0", name, len(q.requests), s.index.generation)
			}
			must(t, q.RebuildNext(t.Context()))
			if !bytes.Equal(content(t, s, kind), want) {
				t.Errorf("%s: the file differs after the rebuild", name)
			}
			must(t, s.Close())
		}
		f("position", IndexFile, 9001, func(b []byte) { b[9000*offsetEntrySize+7] ^= 1 })
		f("first offsets", IndexFile, 100, func(b []byte) { clear(b[:4096]) })
		f("two pages of offsets", IndexFile, 10_200, func(b []byte) { clear(b[19*4096:][:4096]) })
		f("timestamp", TimeIndexFile, 9002, func(b []byte) { b[9000*timeEntrySize+7] ^= 1 })
		f("first timestamps", TimeIndexFile, 100, func(b []byte) { clear(b[:4096]) })
		f("two pages of timestamps", TimeIndexFile, 10_200, func(b []byte) { clear(b[29*4096:][:4096]) })
	}
}

// With one or two bad pages anywhere, skipBadPages returns the nearest entries of the other pages.
func TestSkipBadPages(t *testing.T) {
	const pages = 7
	_, s := reopenedRange(t, pages*pageEntries)
	good, v := content(t, s, IndexFile), s.storedOffsets()
	for page := range pages {
		for count := 1; count <= min(skippedPagesMax, pages-page); count++ {
			b := slices.Clone(good)
			clear(b[(page*pageEntries+10)*offsetEntrySize : ((page+count-1)*pageEntries+20)*offsetEntrySize])
			mustReplace(t, s, IndexFile, b)
			for target := 100; target < v.first; target += pageEntries {
				low, high := target, target+1
				if target > page*pageEntries && target < (page+count)*pageEntries {
					low, high = page*pageEntries+1, min((page+count)*pageEntries, v.first)+1
				}
				e, ok, next, err := skipBadPages(v, byOffset, int64(target))
				if err != nil || ok != (low > 1) || ok && int(e.offset) != low || int(next.offset) != high {
					t.Errorf("%d pages from %d, offset %d: got %v, %v, %v, %v, want %d and %d", count, page, target, e, ok, next, err, low, high)
				}
			}
		}
	}
}

// If the batches were flushed, the Flush after a roll has little left to sync, whatever the segment's size.
func TestFlushAfterSealSyncsLittle(t *testing.T) {
	for _, size := range []int64{indexSyncBytes * 3 / 2, indexSyncBytes * 7 / 2} {
		m := newFS(t)
		s := create(t, m, 0, pagedConfig())
		var unsynced int64
		m.SetHook(func(op vfs.Op) error {
			if strings.HasSuffix(op.Name, ".index") && op.Kind == vfs.OpWrite {
				unsynced += op.Size
			} else if strings.HasSuffix(op.Name, ".index") && op.Kind == vfs.OpSync {
				unsynced = 0
			}
			return nil
		})
		for o := int64(0); s.Size() < size; o++ {
			must(t, s.Append(batch(t, o, 1, t0, 4096)))
			if o%500 == 0 {
				must(t, s.Flush())
			}
		}
		must(t, s.Seal())
		if unsynced > indexSyncBytes/4096*offsetEntrySize {
			t.Errorf("%d bytes of batches: %d bytes of the index are not synced", size, unsynced)
		}
	}
}
