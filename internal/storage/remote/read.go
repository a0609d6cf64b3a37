package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
)

// A Chunk is a range of a segment's log in the cache's memory.
type Chunk struct {
	Data     []byte // must not be modified, and is valid until Release
	Verified bool   // false: the caller must verify the batches, and pass a failure to Reject

	// Mismatch is not nil if Data is from a plain block that does not match its checksum. Verified is false then. As on
	// disk, the batches that pass the caller's verification are still usable.
	Mismatch *CorruptError

	entry *entry
}

// Release lets the cache reuse the memory. Call it at most once. Without it the garbage collector frees the memory.
func (c Chunk) Release() {
	if c.entry != nil {
		c.entry.release()
	}
}

// manifest returns the manifest of a segment, if it agrees with the segment's size.
func (s *Storage) manifest(ctx context.Context, seg *Segment) (*manifest, error) {
	if m := s.cachedManifest(seg); m != nil {
		return m, nil
	}
	if seg.Size < 0 || seg.Size > math.MaxInt32 {
		return nil, fmt.Errorf("%s has the invalid size %d", seg, seg.Size)
	}
	m, err := s.awaitManifest(ctx, seg)
	if err == nil && m.size != seg.Size {
		s.cache.drop(seg, manifestItem, manifestItem)
		err = fmt.Errorf("manifest gives the log %d bytes, but the segment's metadata says %d", m.size, seg.Size)
		return nil, corrupt(seg, s.readStem(seg)+manifestSuffix, -1, err)
	}
	return m, err
}

func (s *Storage) awaitManifest(ctx context.Context, seg *Segment) (*manifest, error) {
	e, err := s.cache.await(ctx, seg, manifestItem, func() download { return s.manifestDownload(*seg) })
	if err != nil {
		return nil, err
	}
	defer e.release()
	return e.manifest, nil
}

// cachedManifest is manifest without waiting, or nil. The layout Local has no manifests and is always plain.
func (s *Storage) cachedManifest(seg *Segment) *manifest {
	if s.options.Layout == Local && seg.Size >= 0 && seg.Size <= math.MaxInt32 {
		return &manifest{blocks: plainBlocks(seg.Size, plainBlockSize)}
	}
	e := s.cache.cached(seg, manifestItem)
	if e == nil {
		return nil
	}
	defer e.release()
	if e.manifest.size != seg.Size {
		return nil
	}
	return e.manifest
}

// lacksIndex reports whether the manifest shows that an index is empty.
func (s *Storage) lacksIndex(m *manifest, kind IndexKind) bool {
	return s.options.Layout == Aiven && m.indexes[kind].Size == 0
}

// Index returns a whole verified index, which the caller must not modify. A segment without that index has an empty one.
// Lookups use an IndexReader instead.
func (s *Storage) Index(ctx context.Context, seg *Segment, kind IndexKind) ([]byte, error) {
	if index, ok := s.CachedIndex(seg, kind); ok {
		return index, nil
	}
	m, err := s.manifest(ctx, seg)
	if err != nil || s.lacksIndex(m, kind) {
		return nil, err
	}
	e, err := s.cache.await(ctx, seg, indexItem(kind), func() download { return s.indexDownload(*seg, m, kind) })
	if err != nil {
		return nil, err
	}
	defer e.release()
	return e.data, nil
}

// CachedIndex is Index without waiting or downloading.
func (s *Storage) CachedIndex(seg *Segment, kind IndexKind) ([]byte, bool) {
	if kind == TxnIndex && seg.TxnIndexEmpty {
		return nil, true
	}
	if e := s.cache.cached(seg, indexItem(kind)); e != nil {
		defer e.release()
		return e.data, true
	}
	m := s.cachedManifest(seg)
	return nil, m != nil && s.lacksIndex(m, kind)
}

// clip returns the end of a range of a segment's log, which is position if the range is empty.
func clip(seg *Segment, position, length int64) int64 {
	if position < 0 || position >= seg.Size || length <= 0 {
		return position
	}
	return position + min(length, seg.Size-position)
}

// appendChunk appends the part of a block that lies in [position, end), and takes over the reference. It fails if the
// block was cached under another manifest, which means that the segment's objects were replaced.
func (s *Storage) appendChunk(dst []Chunk, seg *Segment, m *manifest, e *entry, position, end int64) ([]Chunk, bool) {
	i := e.key.item
	if e.blockSize != m.blockSize || int64(len(e.data)) != m.length(i) {
		e.release()
		s.cache.drop(seg, 0, min(m.count(), maxChunks))
		return dst, false
	}
	to := min(end-m.start(i), m.length(i))
	return append(dst, Chunk{e.data[max(position-m.start(i), 0):to:to], m.isVerified() && e.mismatch == nil, e.mismatch, e}), true
}

// Chunks appends the bytes [position, position+length) of the log to dst without copying them; the range is cut at
// the segment's size. On an error it also returns the chunks before the one that failed.
func (s *Storage) Chunks(ctx context.Context, dst []Chunk, seg *Segment, position, length int64) ([]Chunk, error) {
	if position < 0 {
		return dst, fmt.Errorf("read %s at the negative position %d", seg, position)
	}
	end := clip(seg, position, length)
	if end == position {
		return dst, nil
	}
	m, err := s.manifest(ctx, seg)
	if err != nil {
		return dst, err
	}
	first, last := m.at(position), m.at(end-1)
	// A request costs more than its bytes, so small blocks are downloaded with those after them.
	through := max(last, m.at(min(m.start(first)+plainBlockSize, m.size)-1))
	if last > first {
		s.prefetch(seg, m, first, last, through, forReader)
	}
	for i := first; i <= last; i++ {
		e, err := s.cache.await(ctx, seg, i, func() download { return s.blockDownload(*seg, m, i, through, forReader) })
		if err != nil {
			return dst, s.withOffsets(ctx, seg, err)
		}
		var ok bool
		if dst, ok = s.appendChunk(dst, seg, m, e, position, end); !ok {
			return dst, fmt.Errorf("the objects of %s changed while they were read", seg)
		}
	}
	return dst, nil
}

// withOffsets narrows the offsets in the error about a corrupt block, if the offset index is readable.
func (s *Storage) withOffsets(ctx context.Context, seg *Segment, err error) error {
	shared, ok := errors.AsType[*CorruptError](err)
	if !ok || shared.Position < 0 {
		return err
	}
	e := *shared
	index, _ := s.Index(ctx, seg, OffsetIndex)
	e.narrow(seg, index, e.Position+e.Length)
	return &e
}

// CachedChunks is Chunks without waiting or downloading. It stops at the first chunk that is not cached, and reports
// whether it has appended the whole range.
func (s *Storage) CachedChunks(dst []Chunk, seg *Segment, position, length int64) ([]Chunk, bool) {
	end := clip(seg, position, length)
	if end == position {
		return dst, position >= 0
	}
	m := s.cachedManifest(seg)
	if m == nil {
		return dst, false
	}
	for i := m.at(position); i <= m.at(end-1); i++ {
		e := s.cache.cached(seg, i)
		ok := e != nil
		if ok {
			dst, ok = s.appendChunk(dst, seg, m, e, position, end)
		}
		if !ok {
			return dst, false
		}
	}
	return dst, true
}

// ReadAt copies bytes of the log, like io.ReaderAt. It does not read ahead. A block that does not match its checksum is
// an error. The caller must still verify the batches, because the segment may have no checksums.
func (s *Storage) ReadAt(ctx context.Context, seg *Segment, p []byte, position int64) (n int, _ error) {
	var room [4]Chunk
	chunks, err := s.Chunks(ctx, room[:0], seg, position, int64(len(p)))
	for _, c := range chunks {
		defer c.Release()
	}
	for _, c := range chunks {
		if c.Mismatch != nil {
			s.cache.drop(seg, c.entry.key.item, c.entry.key.item)
			return n, s.withOffsets(ctx, seg, c.Mismatch)
		}
		n += copy(p[n:], c.Data)
	}
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Reject reports that the caller has found the bytes [position, position+length) of the log corrupt. It drops them
// from the cache and returns the error that names the object and the offsets. It also drops the indexes that may have
// led the caller there.
func (s *Storage) Reject(seg *Segment, position, length int64, reason error) *CorruptError {
	e := corrupt(seg, s.Object(seg), position, reason)
	if end := clip(seg, position, max(length, 1)); end > position {
		index, _ := s.CachedIndex(seg, OffsetIndex)
		e.Length = end - position
		e.narrow(seg, index, end)
		if m := s.cachedManifest(seg); m != nil {
			s.cache.drop(seg, m.at(position), m.at(end-1))
		}
	}
	s.cache.drop(seg, indexItem(TimeIndex), indexItem(OffsetIndex))
	s.cache.dropPages(seg)
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	s.cache.stats.Corrupt++
	return e
}
