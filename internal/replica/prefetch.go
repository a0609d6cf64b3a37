package replica

import (
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/pagecache"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// One response carries all partitions of a follower's fetcher. If the leader read old records from its disk for that
// response, the acks=all producers of the other partitions would wait for the disk too. So a partition whose fetch
// offset is below the high watermark returns no records until a background read has brought them into the page cache.
// Such a follower is not in sync. The background read is only a hint: the fetch then reads the log as usual, and
// reports any error.

const (
	// prefetchWorkers limits the concurrent reads for one fetcher of a follower.
	prefetchWorkers = 8
	// prefetchStride is the distance between the reads that wait for a slice to be cached.
	prefetchStride = 64 << 10
)

// A prefetch is a background read of one partition for one follower.
type prefetch struct {
	p        *Partition
	offset   int64
	maxBytes int
	state    atomic.Int32
}

// The states of a prefetch.
const (
	prefetchRunning int32 = iota
	prefetchDone
	prefetchSkipped // the partitions before it have filled a response
)

// A prefetchPlan collects what one read of a follower's fetch has found to prefetch.
type prefetchPlan struct {
	enabled bool // the fetch has several partitions, and waits for records
	running bool // earlier prefetches have not ended
	wanted  []*FetchPartition
}

// awaitsPrefetch reports whether a follower's fetch must return no records of the partition yet. room is the number of
// bytes that the response and the quota have left for it.
func (p *Partition) awaitsPrefetch(log *commitlog.Log, f *FetchPartition, req *FetchRequest, room int) bool {
	o := log.Offsets()
	switch {
	case f.Offset >= o.HighWatermark:
		return false // the follower may be in sync, so a delay could hold up acks=all producers
	case f.Offset < o.LocalStart():
		return false // the read fails without using the disk
	case f.MaxBytes <= 0 || req.MaxBytes <= 0:
		return false // a prefetch would have nothing to read
	}
	last := p.lastPrefetch(req.Follower.ID)
	plan := &req.prefetches
	switch {
	case last != nil && last.state.Load() == prefetchRunning:
		plan.running = true
	case last != nil && last.state.Load() == prefetchDone && last.offset == f.Offset:
		return false // these records have been prefetched
	case room > 0 && !plan.running: // one round at a time, and only for records that the response can take
		plan.wanted = append(plan.wanted, f)
	}
	return true
}

func (p *Partition) lastPrefetch(follower int32) *prefetch {
	p.followers.Lock()
	defer p.followers.Unlock()
	r := p.State().follower(follower)
	if r == nil {
		return nil
	}
	return r.prefetch
}

func (p *Partition) setPrefetch(follower int32, next *prefetch) {
	p.mu.RLock() // a change of the state copies the followers
	defer p.mu.RUnlock()
	p.followers.Lock()
	defer p.followers.Unlock()
	r := p.State().follower(follower)
	if r != nil {
		r.prefetch = next
	}
}

// start starts the wanted prefetches, unless earlier ones are still running.
func (plan *prefetchPlan) start(req *FetchRequest) {
	if plan.running || len(plan.wanted) == 0 {
		return
	}
	list := make([]*prefetch, len(plan.wanted))
	for i, f := range plan.wanted {
		list[i] = &prefetch{p: f.partition, offset: f.Offset, maxBytes: min(f.MaxBytes, req.MaxBytes)}
		f.partition.setPrefetch(req.Follower.ID, list[i])
	}
	m := list[0].p.topic.manager
	maxBytes := req.MaxBytes
	started := m.fetchers.background(func() { runPrefetches(list, maxBytes) })
	if !started {
		// The broker is closing. The fetches must not wait for reads that will never run.
		for _, f := range list {
			f.state.Store(prefetchDone)
		}
	}
}

// runPrefetches reads about one response, because more might be evicted before it is sent. It wakes the waiting fetch
// only at the end, because each wakeup reads all partitions of the fetch again.
func runPrefetches(list []*prefetch, maxBytes int) {
	var bytes atomic.Int64
	parallel.NewPoolOf(prefetchWorkers).Each(len(list), func(i int) {
		f := list[i]
		if bytes.Load() >= int64(maxBytes) {
			f.state.Store(prefetchSkipped)
			return
		}
		bytes.Add(int64(f.read()))
		f.state.Store(prefetchDone)
	})
	for _, f := range list {
		f.p.wakeFetches()
	}
}

// read brings the records and the index pages that locate them into memory, and returns the size of the records.
func (f *prefetch) read() int {
	log, _, err := f.p.leading(NoEpoch)
	if err != nil {
		return 0
	}
	log.LatestEpoch() // the first use of the leader epochs reads batches, and the next fetch needs them
	r, err := log.Read(f.offset, f.maxBytes, commitlog.ReadLogEnd, segment.WholeFirst)
	if err != nil {
		return 0
	}
	defer r.Slice.Release()
	size := r.Slice.Size()
	chunk := prefetchStride
	if size > prefetchStride && pagecache.StartReading(r.Slice, r.Slice.Position(), int64(size)) {
		chunk = 1 // it is enough to wait for the pages, without copying them
	}
	buf := make([]byte, min(chunk, size))
	for at := 0; at < size && err == nil; at += prefetchStride {
		_, err = r.Slice.ReadAt(buf, int64(min(at+prefetchStride, size)-len(buf)))
	}
	return size
}
