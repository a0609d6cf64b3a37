package replica

import (
	"bytes"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The numbers of workers of a pool.
const (
	activeWorkers = 64
	otherWorkers  = 16
)

// smallRecordsMax is the size up to which a step's records may use another quarter of bytesMax. A few partitions that
// hang with large responses then do not stop those with little traffic.
const smallRecordsMax = 64 << 10

// A poolKey separates steps that must not queue after each other: those of different disks, and those of active
// partitions from the first writes to a large new topic.
type poolKey struct {
	dir    uuid.UUID
	active bool
}

func (r *stepRunner) poolOf(key poolKey) *stepPool {
	p := r.pools[key]
	if p == nil {
		p = &stepPool{runner: r, workersMax: otherWorkers}
		if key.active {
			p.workersMax = activeWorkers
		}
		r.pools[key] = p
	}
	p.bytesMax = r.f.request.MaxBytes // the connection may have lowered it to its share of the memory
	return p
}

// A stepPool runs steps in the background, with limited goroutines and memory. It has no goroutine while it is idle.
type stepPool struct {
	runner     *stepRunner
	workersMax int

	// Only the fetcher's loop uses these fields.
	//
	// Invariant: bytes > 0 while dropped is not empty, so a later release ends the dropped steps. bytes may exceed
	// bytesMax; see hasRoom.
	bytesMax int
	bytes    int           // of the records that steps have copied
	dropped  []droppedStep // oldest first

	// Invariant: workers <= workersMax, and workers > 0 while the queue is not empty.
	mu struct {
		sync.Mutex
		queue   []*step
		workers int
	}
}

// A droppedStep is a step whose records did not fit. Its partition stays busy until there is room, and then fetches
// them again.
type droppedStep struct {
	*step
	size int
}

// hasRoom reports whether size more bytes may be copied. One step may exceed the limit, so that any batch fits
// eventually.
func (p *stepPool) hasRoom(size int) bool {
	if size == 0 || p.bytes <= p.bytesMax {
		return true
	}
	// Small steps have a reserve, so that a few partitions that hang with large responses do not stop the others.
	return size <= smallRecordsMax && p.bytes-p.bytesMax < p.bytesMax/4
}

// add queues a step. It copies the records, because the next fetch overwrites them.
func (p *stepPool) add(s *step) {
	size := len(s.response.Records)
	if !p.hasRoom(size) {
		// The records are dropped. The partition stays busy until there is room, and then fetches them again.
		s.kind = stepIgnore
		s.response = ResponsePartition{}
		p.dropped = append(p.dropped, droppedStep{s, size})
		return
	}
	p.bytes += size
	p.runner.hold(s, size)
	s.response.Records = bytes.Clone(s.response.Records)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.queue = append(p.mu.queue, s)
	if p.mu.workers < p.workersMax {
		p.mu.workers++
		p.runner.f.m.fetchers.done.Go(p.work)
	}
}

// release frees the records of a step that has ended, and ends as many dropped steps as can take its place. Ending more
// would only fetch and drop their records again. An empty pool ends all, because no later release may come.
func (p *stepPool) release(s *step) {
	freed := len(s.response.Records)
	p.bytes -= freed
	if freed == 0 {
		return
	}
	for room := p.bytesMax - p.bytes; len(p.dropped) > 0 && (room >= 0 || p.bytes == 0); {
		room -= p.dropped[0].size
		p.runner.end(p.dropped[0].step)
		p.dropped = p.dropped[1:]
	}
}

func (p *stepPool) work() {
	r := p.runner
	for s := p.take(); s != nil; s = p.take() {
		began := r.clock()
		if r.f.ctx.Err() == nil {
			r.f.do(s)
		} else {
			s.w.fail() // the step was skipped, so no request may report its position
		}
		s.took = r.clock() - began
		r.end(s)
	}
}

// take returns the next step. If it returns nil, the worker must exit.
func (p *stepPool) take() *step {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.queue) == 0 {
		p.mu.workers--
		return nil
	}
	s := p.mu.queue[0]
	p.mu.queue[0] = nil // so that the queue's array does not keep the records alive
	p.mu.queue = p.mu.queue[1:]
	return s
}
