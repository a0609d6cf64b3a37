package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A sharedLeader is a Leader for concurrent steps, which cannot use the fetcher's connection while a fetch waits on it.
// It connects on demand, also after Close, and sends one request at a time. Its responses stay valid.
type sharedLeader struct {
	connect func() Leader
	turn    chan struct{} // full while conn is in use
	conn    Leader        // nil while closed
}

func newSharedLeader(connect func() Leader) *sharedLeader {
	return &sharedLeader{connect: connect, turn: make(chan struct{}, 1)}
}

func (l *sharedLeader) acquire() {
	l.turn <- struct{}{}
	if l.conn == nil {
		l.conn = l.connect()
	}
}

func (l *sharedLeader) release() { <-l.turn }

// Fetch implements Leader.
func (l *sharedLeader) Fetch(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	l.acquire()
	defer l.release()
	a, err := l.conn.Fetch(ctx, q)
	if err != nil {
		return nil, err
	}
	own := *a
	own.Partitions = slices.Clone(a.Partitions)
	for i := range own.Partitions {
		own.Partitions[i].Records = bytes.Clone(own.Partitions[i].Records)
	}
	return &own, nil
}

// LogOffsets implements Leader.
func (l *sharedLeader) LogOffsets(ctx context.Context, topic string, index, epoch int32) (start, end int64, err error) {
	l.acquire()
	defer l.release()
	return l.conn.LogOffsets(ctx, topic, index, epoch)
}

// Lookup implements Leader.
func (l *sharedLeader) Lookup(
	ctx context.Context,
	topic string,
	index, epoch int32,
	timestamp int64,
) (segment.TimestampOffset, error) {
	l.acquire()
	defer l.release()
	return l.conn.Lookup(ctx, topic, index, epoch, timestamp)
}

// EpochEnd implements Leader.
func (l *sharedLeader) EpochEnd(ctx context.Context, topic string, index, epoch, requested int32) (EpochEnd, error) {
	l.acquire()
	defer l.release()
	return l.conn.EpochEnd(ctx, topic, index, epoch, requested)
}

// Close closes the connection, if there is one. It must not run concurrently with other methods.
func (l *sharedLeader) Close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}
