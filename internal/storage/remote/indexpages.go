package remote

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// indexPageSize, rounded down to whole entries, is the unit in which an index is downloaded. It is part of the
	// stored format, because the page tables in manifests refer to it.
	indexPageSize = 32 << 10

	// pageTableEntrySize is the size of a page's entry in a page table: its first key and its CRC-32C.
	pageTableEntrySize = 8 + 4

	// smallLocalSegment is the size up to which the indexes of a segment in the layout Local are read whole. That layout
	// does not record their sizes.
	smallLocalSegment = 8 << 20

	sampleEntries = 4096
)

// errPageNotCached means that the result of CachedIndexReader needs a page that is not in the cache.
var errPageNotCached = errors.New("not in the cache")

// entrySize returns 0 for the kinds that are not sorted arrays.
func (k IndexKind) entrySize() int {
	return [indexKinds]int{OffsetIndex: offsetEntrySize, TimeIndex: timeEntrySize, TxnIndex: txnEntrySize}[k]
}

func (k IndexKind) pageSize() int { return indexPageSize - indexPageSize%k.entrySize() }

// key returns the field by which entry i is sorted: the relative offset, the timestamp, or the offset of the marker.
func (k IndexKind) key(entries []byte, i int) int64 {
	switch k {
	case OffsetIndex:
		return int32At(entries, i*offsetEntrySize)
	case TimeIndex:
		return int64At(entries, i*timeEntrySize)
	}
	return int64At(entries, i*txnEntrySize+18)
}

// pageTable returns the page table of an index. An index of one page has none, and neither has one that ends in zeros,
// because its keys do not ascend.
func pageTable(kind IndexKind, index []byte) (table []byte) {
	if kind.entrySize() == 0 || len(index) <= kind.pageSize() || slices.Max(index[len(index)-kind.entrySize():]) == 0 {
		return nil
	}
	for page := range slices.Chunk(index, kind.pageSize()) {
		table = binary.BigEndian.AppendUint64(table, uint64(kind.key(page, 0)))
		table = binary.BigEndian.AppendUint32(table, crc32c.Checksum(page))
	}
	return table
}

// An indexAccess is the way in which lookups read an index.
type indexAccess int8

const (
	wholeIndex   indexAccess = iota // one page that has all entries
	sampledIndex                    // one page that has some entries of an index that must be downloaded whole
	listedPages                     // the manifest has a page table
	guessedPages                    // pages have no checksums, and are found by interpolation
)

// indexPages describe how an index is divided.
type indexPages struct {
	access indexAccess
	count  int    // an upper limit in the layout Local
	table  []byte // only with listedPages
}

// pagesOf decides how an index is read. Lookups cannot verify a transaction index against the log, so it is never read
// in parts without their checksums. An encrypted index is one AES-GCM message, which can only be authenticated whole.
func pagesOf(layout Layout, m *manifest, kind IndexKind) indexPages {
	size, pageSize := m.indexes[kind].Size, int64(kind.pageSize())
	if layout == Local && m.size > smallLocalSegment {
		size = min(m.size/record.LogOverhead*int64(kind.entrySize()), maxIndexSize)
	}
	count := int((size + pageSize - 1) / pageSize)
	switch x := m.extension; {
	case count <= 1:
	case m.cipher == nil && x != nil && len(x.PageTables[kind]) == count*pageTableEntrySize:
		return indexPages{listedPages, count, x.PageTables[kind]}
	case kind == TxnIndex:
	case m.cipher != nil:
		return indexPages{access: sampledIndex, count: 1}
	default:
		return indexPages{access: guessedPages, count: count}
	}
	return indexPages{access: wholeIndex, count: 1}
}

// The items of index pages count down from firstPageItem.
const firstPageItem int32 = -2 - indexKinds

func pageItem(kind IndexKind, page int) int32 {
	return firstPageItem - int32(page*indexKinds+int(kind))
}

// pageOfItem is the inverse of pageItem.
func pageOfItem(item int32) (kind IndexKind, page int) {
	n := int(firstPageItem - item)
	return IndexKind(n % indexKinds), n / indexKinds
}

// pageDownload plans the download of a page.
func (x IndexReader) pageDownload(page int) download {
	x.seg = new(*x.seg)
	memory := int64(indexPageSize)
	if x.access == sampledIndex {
		memory = x.manifest.indexes[x.kind].Size
	}
	return download{first: pageItem(x.kind, page), count: 1, memory: memory, run: func(ctx context.Context, deliver func(content)) error {
		entries, err := x.getPage(ctx, page)
		if err == nil {
			deliver(content{data: entries})
		}
		return err
	}}
}

// getPage downloads and verifies a page. A page after the last entry is empty.
func (x *IndexReader) getPage(ctx context.Context, page int) ([]byte, error) {
	s, where := x.storage, x.manifest.indexes[x.kind]
	if x.access == sampledIndex {
		index, err := s.getIndex(ctx, x.seg, x.manifest, x.kind)
		return sampleIndex(x.seg, x.kind, index), err
	}
	object, length := s.IndexObject(x.seg, x.kind), int64(x.kind.pageSize())
	position, end := where.Position+int64(page)*length, where.Position+where.Size
	if s.options.Layout == Aiven {
		length = min(length, end-position)
	}
	stored, err := s.get(ctx, x.seg, object, position, length)
	if err != nil {
		return nil, err
	}
	short := int64(len(stored)) < length
	entries, reason := checkIndex(x.seg, x.kind, stored)
	switch {
	case short && s.options.Layout == Aiven:
		reason = fmt.Errorf("object is truncated: it should have at least %d bytes", end)
	case reason == nil && x.access == listedPages:
		reason = checkCRC(stored, binary.BigEndian.Uint32(x.table[page*pageTableEntrySize+8:]))
	}
	if reason == nil {
		return entries, nil
	}
	if short {
		reason = sizedError{reason, position + int64(len(stored))}
	}
	return nil, corrupt(x.seg, object, -1, fmt.Errorf("%s, page %d: %w", x.kind, page, reason))
}

// sampleIndex returns at most sampleEntries entries of an offset or time index, evenly spread over the segment. A denser
// index would save no download, because the log is downloaded in larger chunks.
func sampleIndex(seg *Segment, kind IndexKind, index []byte) (kept []byte) {
	span := seg.Size
	if kind == TimeIndex {
		span = seg.End - seg.Start
	}
	next := int64(0)
	for entry := range slices.Chunk(index, kind.entrySize()) {
		target := int32At(entry, len(entry)-4) // a position or a relative offset
		if target >= next {
			kept, next = append(kept, entry...), target+span/sampleEntries+1
		}
	}
	return kept
}

// dropPages evicts the index pages of a segment.
func (c *cache) dropPages(seg *Segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.entries {
		if key.item <= firstPageItem && e.finished && key == keyOf(seg, key.item) {
			c.remove(e)
		}
	}
}
