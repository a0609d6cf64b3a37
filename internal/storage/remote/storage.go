package remote

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// A Storage reads and writes the segments in one store. It is safe for concurrent use.
type Storage struct {
	store   objectstore.Store
	options Options
	cache   cache
	readers sequentialReaders
	zstd    zstdCoders
}

// New returns a Storage. It sends no request and starts no goroutine.
func New(store objectstore.Store, o Options) (*Storage, error) {
	o.complete()
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Storage{store: store, options: o}
	s.cache.init(&s.options)
	return s, nil
}

// Layout returns Options.Layout.
func (s *Storage) Layout() Layout { return s.options.Layout }

// SetCacheSize replaces Options.CacheSize with a positive size, and evicts what no longer fits.
func (s *Storage) SetCacheSize(bytes int64) {
	c := &s.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.size.Store(bytes)
	if newest := c.order.older; newest != &c.order {
		c.makeRoomFor(newest)
	}
}

// Close cancels the downloads, waits for them and empties the cache.
func (s *Storage) Close() { s.cache.close() }

// Delete removes a segment's objects. It needs Partition, ID and Start. Like Aiven's plugin it deletes only under
// Options.Prefix, even if the CustomMetadata names another prefix, which may belong to another cluster.
func (s *Storage) Delete(ctx context.Context, seg *Segment) error {
	var keys []string
	for _, suffix := range slices.Backward(s.options.Layout.suffixes()) { // the last one marks the upload as complete
		keys = append(keys, s.stem(seg)+suffix)
	}
	err := s.store.Delete(ctx, keys...)
	s.cache.drop(seg, indexItem(indexKinds-1), manifestItem)
	if err != nil {
		return fmt.Errorf("delete %s: %w", seg, err)
	}
	return nil
}

// Stats are the counters of the cache.
type Stats struct {
	CacheBytes, InFlightBytes int64
	Downloads                 int   // running now
	Waiting                   int   // readers whose downloads the limits do not allow yet
	CacheSize                 int64 // the limit of CacheBytes
	Evictions                 int64 // items that were dropped to make room
	Hits, Misses              int64 // items that reads found in the cache, and items that they had to wait for
	Requests, Failures        int64 // downloads, and those that failed
	DownloadedBytes           int64
	Corrupt                   int64 // corrupt or missing items that were found
}

// Stats returns the current counters.
func (s *Storage) Stats() Stats {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	stats := s.cache.stats
	stats.DownloadedBytes = s.cache.downloaded.Load()
	stats.Waiting, stats.CacheSize = len(s.cache.queue), s.cache.size.Load()
	return stats
}
