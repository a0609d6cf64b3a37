package remote

import (
	"context"
	"errors"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// entryOverhead is the approximate memory of an entry, apart from its content.
	entryOverhead = 320

	// failureLifetime is how long a failed download keeps read-ahead from repeating it, and how long its error waits
	// for a reader that gave up before the failure.
	failureLifetime = time.Second

	// A pooled buffer has a capacity of a power of two, and room for the overhead of encryption.
	minPooledSize = 64 << 10
	bufferSlack   = 64
)

// An item is a part of a segment that is cached as a whole. The items from 0 on are the blocks of the log.
const manifestItem int32 = -1

func indexItem(kind IndexKind) int32 { return -2 - int32(kind) }

type itemKey struct {
	topicID, id     uuid.UUID
	start           int64
	partition, item int32
}

func keyOf(seg *Segment, item int32) itemKey {
	return itemKey{seg.TopicID, seg.ID, seg.Start, seg.Index, item}
}

// content is the result of a download.
type content struct {
	data      []byte
	buffer    []byte        // the result of cache.buffer that holds data, or nil
	blockSize int64         // of the manifest under which a block was downloaded
	mismatch  *CorruptError // data is a plain block that does not match its checksum
	manifest  *manifest
	size      int64 // memory of the manifest
	err       error
}

// An entry is an item that is being downloaded, is cached, or has failed. cache.mu guards its fields, except that
// content may be read without it after done is closed, while the reader holds a reference.
type entry struct {
	content
	cache *cache
	key   itemKey
	done  chan struct{}

	finished     bool
	failedAt     time.Time
	awaited      bool // a reader has waited for it and has not received the result
	references   int  // waiting readers and unreleased Chunks
	period       int  // in which it was last used
	newer, older *entry
}

func (e *entry) cost() int64 { return entryOverhead + int64(max(cap(e.data), cap(e.buffer))) + e.size }

// A cache holds the least recently used items and limits their downloads.
type cache struct {
	size atomic.Int64 // Options.CacheSize, until Storage.SetCacheSize; changes under mu

	options    *Options
	ctx        context.Context // ends at close
	cancel     context.CancelFunc
	running    sync.WaitGroup
	buffers    [bits.UintSize]sync.Pool // of *[]byte, by the binary logarithm of the capacity
	downloaded atomic.Int64
	failed     chan struct{} // has room for one signal

	mu      sync.Mutex
	entries map[itemKey]*entry
	order   entry       // head of the ring of finished entries; order.older is the most recently used one
	queue   []*waiter   // in order of arrival
	expiry  *time.Timer // runs while there are entries
	period  int         // number of expiries
	stats   Stats
	blocks  int64 // the part of stats.CacheBytes that is used by blocks of logs

	transfers map[*transfer]bool
	failures  map[itemKey]*Failure
}

func (c *cache) init(o *Options) {
	c.options, c.entries = o, map[itemKey]*entry{}
	c.size.Store(o.CacheSize)
	c.transfers, c.failures, c.failed = map[*transfer]bool{}, map[itemKey]*Failure{}, make(chan struct{}, 1)
	c.order.newer, c.order.older = &c.order, &c.order
	c.ctx, c.cancel = context.WithCancel(context.Background())
}

func (c *cache) close() {
	c.mu.Lock()
	c.cancel() // under the lock, so that no download starts afterwards
	c.mu.Unlock()
	c.running.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.order.newer != &c.order {
		c.remove(c.order.newer)
	}
	if c.expiry != nil {
		c.expiry.Stop()
	}
}

// A download fetches consecutive items of a segment with one request.
type download struct {
	first, count int32
	memory       int64

	// run calls deliver for each item in order. Its error is the result of the items that it has not delivered.
	run func(ctx context.Context, deliver func(content)) error

	then func() // if not nil, is called after a success
}

// A priority is the number of quarters of the download limits that a download may fill.
type priority int64

const (
	forReadAhead priority = 3
	forReader    priority = 4
)

// start begins a download of items that the cache lacks, unless the limits forbid it. The caller must hold mu.
func (c *cache) start(seg *Segment, d download, p priority) bool {
	fits := 4*int64(c.stats.Downloads+1) <= int64(p)*int64(c.options.Downloads) &&
		c.stats.InFlightBytes+d.memory <= c.size.Load()/8*int64(p)
	if c.ctx.Err() != nil || !fits && (p == forReadAhead || c.stats.Downloads > 0) {
		return false
	}
	pending := make([]*entry, d.count)
	for i := range pending {
		e := &entry{cache: c, key: keyOf(seg, d.first+int32(i)), done: make(chan struct{})}
		if failed := c.entries[e.key]; failed != nil {
			c.remove(failed)
		}
		c.entries[e.key], pending[i] = e, e
	}
	c.stats.Downloads++
	c.stats.Requests++
	c.stats.InFlightBytes += d.memory
	t := &transfer{segment: *seg, item: d.first, advanced: time.Now()}
	c.transfers[t] = true
	c.running.Go(func() { c.run(d, t, pending) })
	return true
}

func (c *cache) run(d download, t *transfer, pending []*entry) {
	ctx, cancel := context.WithTimeout(c.ctx, c.options.DownloadTimeout)
	defer cancel()
	// The last item is published together with the end of the download, so that its reader finds the capacity free.
	var last *content
	err := d.run(ctx, func(result content) {
		if len(pending) == 1 {
			last = &result
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.finish(pending[0], result)
		c.recordOutcome(t, pending[0])
		pending = pending[1:]
	})
	if err != nil && c.ctx.Err() != nil {
		err = ErrClosed
	}
	if last == nil {
		last = &content{err: err}
	}
	c.mu.Lock()
	for _, e := range pending {
		c.finish(e, *last)
		c.recordOutcome(t, e)
	}
	delete(c.transfers, t)
	c.stats.Downloads--
	c.stats.InFlightBytes -= d.memory
	if last.err != nil {
		c.stats.Failures++
	}
	c.admitQueued()
	c.mu.Unlock()
	if last.err == nil && d.then != nil {
		d.then()
	}
}

// finish publishes the result of a download and evicts older entries.
func (c *cache) finish(e *entry, result content) {
	e.content, e.finished = result, true
	if e.err != nil {
		e.failedAt = time.Now()
	}
	if e.mismatch != nil || errors.Is(e.err, record.ErrCorrupt) {
		c.stats.Corrupt++
	}
	close(e.done)
	c.touch(e)
	c.charge(e, e.cost())
	c.makeRoomFor(e)
	if c.expiry == nil && c.options.CacheRetention > 0 {
		c.expiry = time.AfterFunc(c.options.CacheRetention, c.expire)
	}
}

func (c *cache) charge(e *entry, bytes int64) {
	c.stats.CacheBytes += bytes
	if e.key.item >= 0 {
		c.blocks += bytes
	}
}

// makeRoomFor evicts the least recently used entries until the newest one fits. Manifests and indexes stay while they
// use at most a quarter of the cache, because they cost a request like a block and are much smaller.
func (c *cache) makeRoomFor(newest *entry) {
	size := c.size.Load()
	for c.stats.CacheBytes > size && c.order.newer != newest {
		oldest := c.order.newer
		if oldest.key.item < 0 && c.stats.CacheBytes-c.blocks <= size/4 && newest.cost() <= size/2 {
			c.touch(oldest)
			continue
		}
		c.stats.Evictions++
		c.remove(oldest)
	}
}

// demote makes the items from first to last the next ones to be evicted.
func (c *cache) demote(seg *Segment, first, last int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for item := first; item <= last; item++ {
		if e := c.entries[keyOf(seg, item)]; e != nil && e.finished {
			e.newer.older, e.older.newer = e.older, e.newer
			e.newer, e.older, e.period = c.order.newer, &c.order, c.period-1
			e.newer.older, c.order.newer = e, e
		}
	}
}

// expire drops the entries that were not used since its last call.
func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.order.newer != &c.order && c.order.newer.period < c.period {
		c.remove(c.order.newer)
	}
	c.period++
	if c.order.newer == &c.order {
		c.expiry = nil
	} else {
		c.expiry.Reset(c.options.CacheRetention)
	}
}

// touch makes a finished entry the most recently used one.
func (c *cache) touch(e *entry) {
	if e.newer != nil {
		e.newer.older, e.older.newer = e.older, e.newer
	}
	e.newer, e.older, e.period = &c.order, c.order.older, c.period
	e.older.newer, c.order.older = e, e
}

// remove evicts a finished entry.
func (c *cache) remove(e *entry) {
	e.newer.older, e.older.newer = e.older, e.newer
	e.newer, e.older = nil, nil
	delete(c.entries, e.key)
	c.charge(e, -e.cost())
	c.recycleIfUnused(e)
}

func (c *cache) recycleIfUnused(e *entry) {
	if e.buffer != nil && e.newer == nil && e.references == 0 {
		c.recycle(e.buffer)
		e.data, e.buffer = nil, nil
	}
}

// release returns a reference that cached or await has taken.
func (e *entry) release() {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	e.references--
	e.cache.recycleIfUnused(e)
}

// drop evicts the items from first to last.
func (c *cache) drop(seg *Segment, first, last int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for item := first; item <= last; item++ {
		if e := c.entries[keyOf(seg, item)]; e != nil && e.finished {
			c.remove(e)
		}
	}
}

// lacks reports whether an item has to be downloaded. The caller must hold mu.
func (c *cache) lacks(seg *Segment, item int32, p priority) bool {
	e := c.entries[keyOf(seg, item)]
	if e == nil || e.err == nil {
		return e == nil
	}
	return time.Since(e.failedAt) > failureLifetime || p == forReader && !e.awaited
}

// cached returns an item with a reference, or nil.
func (c *cache) cached(seg *Segment, item int32) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[keyOf(seg, item)]
	if e == nil || !e.finished || e.err != nil {
		return nil
	}
	c.touch(e)
	e.references++
	c.stats.Hits++
	return e
}

// await returns an item with a reference. If the cache lacks it, await calls plan under the lock and starts that
// download in its turn. The download continues if ctx ends.
func (c *cache) await(ctx context.Context, seg *Segment, item int32, plan func() download) (*entry, error) {
	if e := c.cached(seg, item); e != nil {
		return e, nil
	}
	e, err := c.join(ctx, seg, item, plan)
	if err != nil {
		return nil, err
	}
	select {
	case <-e.done:
	case <-ctx.Done():
		e.release()
		return nil, ctx.Err()
	}
	if e.err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.awaited = false
		return nil, e.err
	}
	return e, nil
}

// buffer returns memory for a block, which is not cleared. Sizes near a power of two are pooled, so a sequential
// reader causes no allocation and no garbage collection.
func (c *cache) buffer(size int64) []byte {
	class := bits.Len64(uint64(size - bufferSlack - 1))
	if size < minPooledSize || size < 7<<class/8 {
		return make([]byte, size)
	}
	if b, ok := c.buffers[class].Get().(*[]byte); ok {
		return (*b)[:size]
	}
	return make([]byte, size, 1<<class+bufferSlack)
}

// recycle takes back a result of buffer.
func (c *cache) recycle(b []byte) {
	if size := cap(b) - bufferSlack; size >= minPooledSize && bits.OnesCount(uint(size)) == 1 {
		c.buffers[bits.Len(uint(size-1))].Put(&b)
	}
}
