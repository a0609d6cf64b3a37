package remote

import (
	"cmp"
	"context"
	"sort"
)

// interpolations is how many pages a search chooses by interpolation. After that it bisects, which limits the number
// of requests for unevenly distributed keys.
const interpolations = 4

// An IndexReader searches an offset, time or transaction index of a segment, and downloads only the pages that it needs.
type IndexReader struct {
	indexPages
	storage    *Storage
	seg        *Segment
	manifest   *manifest
	kind       IndexKind
	cachedOnly bool
}

// IndexReader returns the reader of an index.
func (s *Storage) IndexReader(ctx context.Context, seg *Segment, kind IndexKind) (*IndexReader, error) {
	m, err := s.manifest(ctx, seg)
	if err != nil {
		return nil, err
	}
	return &IndexReader{pagesOf(s.options.Layout, m, kind), s, seg, m, kind, false}, nil
}

// CachedIndexReader returns a reader that fails instead of waiting or downloading. ok is false if the manifest is not
// cached.
func (s *Storage) CachedIndexReader(seg *Segment, kind IndexKind) (_ *IndexReader, ok bool) {
	m := s.cachedManifest(seg)
	if m == nil {
		return nil, false
	}
	return &IndexReader{pagesOf(s.options.Layout, m, kind), s, seg, m, kind, true}, true
}

// ReadsWhole reports whether a successful search has verified the whole index.
func (x *IndexReader) ReadsWhole() bool { return x.count == 1 }

// An IndexEntry maps an offset to a position, or a timestamp to an offset.
type IndexEntry struct{ Key, Value int64 }

// Floor returns up to n entries of an offset or time index whose keys are at most key, the nearest one first. The caller
// must check an entry against the batch that it points to.
func (x *IndexReader) Floor(ctx context.Context, key int64, n int) (found []IndexEntry, _ error) {
	var base IndexEntry
	if x.kind == OffsetIndex {
		base.Key = x.seg.Start
	} else {
		base.Value = x.seg.Start
	}
	if x.kind == TimeIndex && x.access == guessedPages {
		key-- // a corrupt entry could point to a later batch with the same timestamp, and would pass the caller's check
	}
	_, entries, err := x.findPage(ctx, key-base.Key)
	for i := x.countUpTo(entries, key-base.Key) - 1; i >= 0 && len(found) < n; i-- {
		found = append(found, IndexEntry{base.Key + x.kind.key(entries, i), base.Value + int32At(entries, (i+1)*x.kind.entrySize()-4)})
	}
	return found, err
}

// Scan calls visit with the entries of a transaction index whose markers are at or after an offset, until it returns
// false.
func (x *IndexReader) Scan(ctx context.Context, offset int64, visit func(entry []byte) bool) error {
	page, entries, err := x.findPage(ctx, offset)
	for err == nil {
		for at := x.countUpTo(entries, offset-1) * txnEntrySize; at < len(entries); at += txnEntrySize {
			if !visit(entries[at : at+txnEntrySize]) {
				return nil
			}
		}
		page++
		if page == x.count {
			break
		}
		entries, err = x.page(ctx, page)
	}
	return err
}

// countUpTo returns the number of entries whose keys are at most key.
func (x *IndexReader) countUpTo(entries []byte, key int64) int {
	return sort.Search(len(entries)/x.kind.entrySize(), func(i int) bool { return x.kind.key(entries, i) > key })
}

// findPage returns the last page that begins at or below a key, if there is one.
func (x *IndexReader) findPage(ctx context.Context, key int64) (page int, entries []byte, err error) {
	switch x.access {
	case guessedPages:
		return x.guessPage(ctx, key)
	case listedPages:
		page = sort.Search(x.count-1, func(i int) bool { return int64At(x.table, (i+1)*pageTableEntrySize) > key })
	}
	entries, err = x.page(ctx, page)
	return page, entries, err
}

// guessPage is findPage without a page table. Each page that it reads shows how fast the keys grow.
func (x *IndexReader) guessPage(ctx context.Context, key int64) (_ int, found []byte, _ error) {
	var guess float64
	if x.kind == OffsetIndex {
		guess = float64(key) / float64(x.seg.End-x.seg.Start+1) * float64(x.manifest.indexes[x.kind].Size) / indexPageSize
	}
	below, above := -1, x.count // the pages between them are unread
	for round := 1; below+1 < above; round++ {
		page := int(min(max(guess, float64(below+1)), float64(above-1)))
		entries, err := x.page(ctx, page)
		if err != nil {
			return 0, nil, err
		}
		count := len(entries) / x.kind.entrySize()
		switch n := x.countUpTo(entries, key); {
		case n == 0:
			above = page
		case n < count || len(entries) < x.kind.pageSize():
			return page, entries, nil
		default:
			below, found = page, entries
		}
		guess = float64(below+above) / 2
		if round < interpolations && count > 1 {
			first, last := float64(x.kind.key(entries, 0)), float64(x.kind.key(entries, count-1))
			filled := float64(len(entries)) / float64(x.kind.pageSize())
			guess = float64(page) + (float64(key)-first)/max(last-first, 1)*filled
		}
	}
	return below, found, nil
}

// page returns the verified entries of a page.
func (x *IndexReader) page(ctx context.Context, page int) (_ []byte, err error) {
	var e *entry
	switch s := x.storage; {
	case x.access == wholeIndex && !x.cachedOnly:
		return s.Index(ctx, x.seg, x.kind)
	case x.access == wholeIndex:
		if index, ok := s.CachedIndex(x.seg, x.kind); ok {
			return index, nil
		}
	case x.cachedOnly:
		e = s.cache.cached(x.seg, pageItem(x.kind, page))
	default:
		e, err = s.cache.await(ctx, x.seg, pageItem(x.kind, page), func() download { return x.pageDownload(page) })
	}
	if e == nil {
		return nil, cmp.Or(err, errPageNotCached)
	}
	defer e.release()
	return e.data, nil
}

// retryPage downloads the page of a cache item, if the index still has that page.
func (s *Storage) retryPage(ctx context.Context, seg *Segment, item int32) error {
	kind, page := pageOfItem(item)
	x, err := s.IndexReader(ctx, seg, kind)
	if err == nil && page < x.count {
		_, err = x.page(ctx, page)
	}
	return err
}
