package quorum

import (
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// publisherQueue limits the batches that are committed but not yet published. raft stops applying entries while the
// queue is full.
const publisherQueue = 64

// A publisher runs queued work in order on its own goroutine, so that raft continues while subscribers create logs.
type publisher struct {
	queue chan func()
	ended chan struct{} // closed when the goroutine has exited

	busySince atomic.Pointer[time.Time] // nil while the goroutine is idle

	publishedEnd atomic.Int64 // the offset after the newest image that all subscribers have seen
	publications broadcast    // woken after publishedEnd has changed

	// These fields belong to the publisher's goroutine.
	subscribers []func(*metadata.Image, *metadata.Delta)
	closed      bool
}

// A publication tracks the delivery of a batch to the subscribers.
type publication struct {
	done chan struct{} // closed when the subscribers have seen the batch or it has failed
	err  error
}

func newPublisher() publisher {
	return publisher{queue: make(chan func(), publisherQueue), ended: make(chan struct{})}
}

// enqueue queues work. Work that is queued after close never runs.
func (p *publisher) enqueue(work func()) {
	select {
	case p.queue <- work:
	case <-p.ended:
	}
}

// flush waits until all work that was queued earlier has run.
func (p *publisher) flush() {
	done := make(chan struct{})
	p.enqueue(func() { close(done) })
	select {
	case <-done:
	case <-p.ended:
	}
}

// run runs the queued work until close.
func (p *publisher) run() {
	defer close(p.ended)
	for !p.closed {
		work := <-p.queue
		p.busySince.Store(new(time.Now()))
		work()
		p.busySince.Store(nil)
	}
}

// busyFor returns how long the current piece of work has taken, or 0 if there is none.
func (p *publisher) busyFor() time.Duration {
	if since := p.busySince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// close stops the goroutine after all work that was queued earlier.
func (p *publisher) close() {
	p.enqueue(func() { p.closed = true })
	<-p.ended
}

// publish calls the subscribers.
func (p *publisher) publish(img *metadata.Image, d *metadata.Delta) {
	for _, f := range p.subscribers {
		f(img, d)
	}
	p.recordPublished(img)
}

func (p *publisher) recordPublished(img *metadata.Image) {
	p.publishedEnd.Store(img.Offset + 1)
	p.publications.wake()
}
