package remote

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/gregor-kafka/gregor/internal/objectstore"
)

// A Storage reads and writes the segments in one store. It is safe for concurrent use.
type Storage struct{}

// New returns a Storage. It sends no request and starts no goroutine.
func New(store objectstore.Store, o Options) (*Storage, error) { o.complete(); return &Storage{}, nil }

// Close cancels the downloads and waits for them.
func (s *Storage) Close() {}

// ParseKeyPair reads the contents of PEM files. Either may be empty.
func ParseKeyPair(publicPEM, privatePEM []byte) (KeyPair, error) {
	return KeyPair{}, errors.ErrUnsupported
}

// Upload stores a segment and returns its CustomMetadata. It rejects indexes that a read would reject.
func (s *Storage) Upload(ctx context.Context, seg *Segment, f Files) (custom []byte, err error) {
	return nil, errors.ErrUnsupported
}

// Delete removes a segment's objects. It needs Partition, ID and Start, and only deletes under Options.Prefix.
func (s *Storage) Delete(ctx context.Context, seg *Segment) error { return errors.ErrUnsupported }

// Index returns a verified index, which the caller must not modify. A segment without that index has an empty one.
func (s *Storage) Index(ctx context.Context, seg *Segment, kind IndexKind) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// CachedIndex is Index without waiting or downloading.
func (s *Storage) CachedIndex(seg *Segment, kind IndexKind) ([]byte, bool) { return nil, false }

// ReadAt copies bytes of the log, like io.ReaderAt. It does not read ahead.
func (s *Storage) ReadAt(ctx context.Context, seg *Segment, p []byte, position int64) (int, error) {
	return 0, errors.ErrUnsupported
}

// A Chunk is a range of a segment's log in the cache's memory.
type Chunk struct {
	Data     []byte // must not be modified, and is valid until Release
	Verified bool   // false: the caller must verify the batches, and pass a failure to Reject
}

// Release lets the cache reuse the memory. Call it at most once. Without it the garbage collector frees the memory.
func (c Chunk) Release() {}

// Chunks appends the bytes [position, position+length) of the log to dst without copying them; the range is cut at
// the segment's size. On an error it also returns the chunks before the one that failed.
func (s *Storage) Chunks(ctx context.Context, dst []Chunk, seg *Segment, position, length int64) ([]Chunk, error) {
	return dst, errors.ErrUnsupported
}

// CachedChunks is Chunks without waiting or downloading. It stops at the first chunk that is not cached, and reports
// whether it has appended the whole range.
func (s *Storage) CachedChunks(dst []Chunk, seg *Segment, position, length int64) ([]Chunk, bool) {
	return dst, false
}

// ReadAhead records that a consumer has read the bytes [from, to) of the log, and starts the downloads that it will
// need next if it reads sequentially. following, which may be nil, yields the segments after seg. It never waits.
func (s *Storage) ReadAhead(seg *Segment, from, to int64, following iter.Seq[Segment]) {}

// Reject reports that the caller has found the bytes [position, position+length) of the log corrupt. It drops them
// from the cache and returns the error that names the object and the offsets.
func (s *Storage) Reject(seg *Segment, position, length int64, reason error) *CorruptError {
	return &CorruptError{Err: reason}
}

// Object returns the key of a segment's log.
func (s *Storage) Object(seg *Segment) string { return "" }

// Listed is a segment whose objects were found in the store.
type Listed struct {
	Segment  Segment // has only Partition, ID and Start
	Objects  []objectstore.Object
	Complete bool      // all objects of a finished upload exist
	Size     int64     // bytes of all objects
	Modified time.Time // of the newest object
}

// List calls each for every segment that has an object under the prefix, ordered by partition and start offset.
func (s *Storage) List(ctx context.Context, each func(Listed) error) error {
	return errors.ErrUnsupported
}

// ListPartition is List for one partition.
func (s *Storage) ListPartition(ctx context.Context, p Partition, each func(Listed) error) error {
	return errors.ErrUnsupported
}

// Describe reads a segment's metadata from its objects. The state is CopyFinished.
func (s *Storage) Describe(ctx context.Context, l Listed) (Segment, []Outcome, error) {
	return Segment{}, nil, errors.ErrUnsupported
}

// CustomWithPrefix returns CustomMetadata that makes readers look for a segment under another prefix than their own.
func CustomWithPrefix(prefix string) []byte { return nil }

// Stats are the counters of the cache.
type Stats struct {
	CacheBytes, InFlightBytes int64
	Downloads                 int   // running now
	Hits, Misses              int64 // items that reads found in the cache, and items that they had to wait for
	Requests, Failures        int64 // downloads, and those that failed
	DownloadedBytes           int64
	Corrupt                   int64 // corrupt or missing items that were found
}

// Stats returns the current counters.
func (s *Storage) Stats() Stats { return Stats{} }
