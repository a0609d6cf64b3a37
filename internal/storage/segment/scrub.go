package segment

import (
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/pagecache"
	"github.com/gregor-kafka/gregor/vfs"
)

// A ScrubCursor is the place where a scrub continues. A cursor with only an Offset is valid for any segment, so that is
// all that the caller needs to store.
type ScrubCursor struct {
	Offset int64

	scope    *verifyScope // position is valid only while this is the segment's scope
	position int64
}

// ScrubPart verifies about size bytes from the cursor on, quarantines corrupt ranges, and advances the cursor. done is
// true at the end of the segment. It bypasses the page cache, so it checks the bytes on the disk and leaves the cached
// pages to consumers. It queues a rebuild of a time index that lacks the largest timestamp. See Scrub for pace.
func (s *Segment) ScrubPart(c *ScrubCursor, size int64, pace func(bytes int) error) (done bool, err error) {
	g := s.health.scope.Load()
	if g == nil || g.end == 0 {
		return true, nil
	}
	file, err := s.log.openUncached()
	if err != nil {
		return false, err
	}
	defer file.Close()
	var from *boundary
	switch {
	case c.scope == g:
		from = &boundary{c.position, c.Offset}
	case c.Offset <= s.base:
		from = &boundary{0, s.base}
	}
	f := &openFile{File: uncachedFile{file, pagecache.Uncached(file, g.end)}}
	seen := s.health.quarantine.Load()
	sp, err := s.verifyAt(f, g, from, c.Offset, size, pace)
	if err == errStale {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if s.health.quarantine.Load() != seen {
		// Cached pages may differ from the disk. A verification that read them would lift the quarantine without a
		// repair.
		pagecache.Evict(file, 0, 0)
	}
	s.maybeQueueStaleTimeIndex()
	*c = ScrubCursor{Offset: sp.to.offset, scope: g, position: sp.to.position}
	return sp.to.position >= g.end, nil
}

type uncachedFile struct {
	vfs.File
	reader io.ReaderAt
}

func (f uncachedFile) ReadAt(p []byte, position int64) (int, error) {
	return f.reader.ReadAt(p, position)
}
