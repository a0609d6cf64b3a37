package replica

import (
	"context"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// An ISRRequest is an ISRChange together with its partition.
type ISRRequest struct {
	PartitionID
	*ISRChange
}

// An isrSender sends ISR changes to the controller, batching all queued changes into one request. Its goroutine runs
// only while there are changes to send. (Kafka class AlterPartitionManager.)
type isrSender struct {
	m      *Manager
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	// mu guards the queue.
	//
	// Invariant: busy is set while the queue is not empty. At most one goroutine sends, so at most one AlterPartition
	// request is in flight.
	mu struct {
		sync.Mutex
		queue  []isrItem
		busy   bool // the goroutine is running
		closed bool
	}
}

// An isrItem is a partition's pending ISR change. A partition has at most one.
type isrItem struct {
	p *Partition
	c *ISRChange
}

// isrBackoff is the delay before resending a change whose outcome is unknown.
const isrBackoff = 50 * time.Millisecond

func (s *isrSender) init(m *Manager) {
	s.m = m
	s.ctx, s.cancel = context.WithCancel(context.Background())
}

// send queues a change.
func (s *isrSender) send(p *Partition, c *ISRChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return
	}
	s.mu.queue = append(s.mu.queue, isrItem{p, c})
	if !s.mu.busy {
		s.mu.busy = true
		s.done.Go(s.run)
	}
}

func (s *isrSender) run() {
	for list := s.take(nil); len(list) > 0; {
		again := s.submit(list)
		if len(again) > 0 {
			backoff.Sleep(s.ctx, isrBackoff) // after close, take returns nothing
		}
		list = s.take(again)
	}
}

// take empties the queue and returns its changes, preceded by again. If the result is empty, the goroutine must exit.
func (s *isrSender) take(again []isrItem) []isrItem {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := again
	list = append(list, s.mu.queue...)
	if s.mu.closed {
		list = nil
	}
	s.mu.queue = nil
	s.mu.busy = len(list) > 0
	return list
}

// submit sends the changes that are still pending, and returns those that must be sent again.
func (s *isrSender) submit(list []isrItem) (again []isrItem) {
	var wanted []isrItem
	var requests []ISRRequest
	for _, i := range list {
		// Newer metadata may have resolved the change while it was queued.
		if i.p.State().Pending == i.c {
			wanted = append(wanted, i)
			requests = append(requests, ISRRequest{i.p.PartitionID(), i.c})
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	responses, err := s.m.o.AlterPartition(s.ctx, requests)
	for n, i := range wanted {
		a := &ISRResponse{Err: err}
		if err == nil {
			a = &responses[n]
		}
		if i.p.ApplyISRResponse(i.c, a) {
			again = append(again, i)
		}
	}
	return again
}

func (s *isrSender) close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.cancel()
	s.done.Wait()
}
