package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
)

// fetchBytesMin keeps replication efficient for a follower of very many leaders.
const fetchBytesMin = 256 << 10

// responsesPerFetcher is the number of responses that must fit in a connection's share. On a slow disk, a fetcher has the
// current one, the copies for its workers, and the one that an overdue append still uses.
const responsesPerFetcher = 3

// FetchBuffers divides memory equally among the connections of the replica fetchers. It lowers the size of their
// requests and never makes one wait, because a leader that hangs must not delay replication from the others.
type FetchBuffers struct {
	limit       atomic.Int64 // 0: no limit
	connections atomic.Int64
	used        atomic.Int64
}

// Memory returns the bytes that the connections hold, and their limit, which is 0 if there is none.
func (f *FetchBuffers) Memory() (used, limit int64) { return f.used.Load(), f.limit.Load() }

// maxBytes returns how much one fetch may request.
func (f *FetchBuffers) maxBytes(wanted int) int {
	limit := f.limit.Load()
	if limit == 0 {
		return wanted
	}
	return int(min(int64(wanted), max(limit/responsesPerFetcher/max(f.connections.Load(), 1), fetchBytesMin)))
}

// Add gives a connection its share until it is closed.
func (f *FetchBuffers) Add(leader replica.Leader) replica.Leader {
	f.connections.Add(1)
	return &budgetedLeader{Leader: leader, buffers: f}
}

// A budgetedLeader is a connection that has a share of FetchBuffers.
type budgetedLeader struct {
	replica.Leader
	buffers *FetchBuffers
	needed  time.Time // when a response last filled a good part of the buffer; owned by the caller of Fetch

	mu struct {
		sync.Mutex
		largest int64 // bytes of records in one response; the connection keeps a buffer of that size
		closed  bool
	}
}

// Fetch implements replica.Leader. It may lower q.MaxBytes, and set q.KeepRecords.
func (l *budgetedLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	q.MaxBytes = min(q.MaxBytes, max(l.buffers.maxBytes(q.MaxBytes), q.MinBytes))
	if l.dropsBuffer() {
		q.KeepRecords = true
	}
	resp, err := l.Leader.Fetch(ctx, q)
	if err != nil {
		return nil, err
	}
	var size int64
	for i := range resp.Partitions {
		size += int64(len(resp.Partitions[i].Records))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if size > l.mu.largest && !l.mu.closed {
		l.buffers.used.Add(size - l.mu.largest)
		l.mu.largest = size
	}
	if size > fetchBytesMin && size > l.mu.largest/4 {
		l.needed = time.Now()
	}
	return resp, nil
}

// bufferIdleMax is how long a connection keeps a large buffer that its responses do not need.
const bufferIdleMax = 10 * time.Second

// dropsBuffer reports whether the connection must give up its buffer, and then no longer counts it.
func (l *budgetedLeader) dropsBuffer() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.largest <= fetchBytesMin || l.mu.closed || time.Since(l.needed) < bufferIdleMax {
		return false
	}
	l.buffers.used.Add(-l.mu.largest)
	l.mu.largest = 0
	return true
}

// Close implements replica.Leader.
func (l *budgetedLeader) Close() {
	l.Leader.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.closed {
		l.mu.closed = true
		l.buffers.connections.Add(-1)
		l.buffers.used.Add(-l.mu.largest)
	}
}
