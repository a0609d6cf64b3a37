package catalog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// attemptTimeout limits the wait for an offset, which never arrives if an unclean election has truncated the log.
const attemptTimeout = 30 * time.Second

// Await returns a view of p that has every change that any broker completed before the call. A new leader must call it
// before it acts on the remote segments. It costs a request to another broker, and retries until ctx is done.
func (c *Catalog) Await(ctx context.Context, p remote.Partition) (*View, error) {
	if c.o.Log == nil {
		return c.Partition(p)
	}
	return c.readUpTo(ctx, p, func(ctx context.Context, _ Topic, partition int32, l Leader) (int64, error) {
		q := []Query{{Partition: partition, LeaderEpoch: l.Epoch}}
		c.o.Log.Ends(ctx, l.ID, q)
		return q[0].Offset, q[0].Err
	})
}

// write appends values as one batch, and returns a view that reflects them. A retry may append them again, which the
// replay ignores.
func (c *Catalog) write(ctx context.Context, p remote.Partition, values ...[]byte) (*View, error) {
	if c.o.Log == nil {
		if err := c.Replay(values...); err != nil {
			return nil, err
		}
		return c.Partition(p)
	}
	records := make([]record.Record, len(values))
	for i, value := range values {
		records[i].Value = value
	}
	return c.writeRecords(ctx, p, records)
}

// writeRecords is write for a catalog that has a Log.
func (c *Catalog) writeRecords(ctx context.Context, p remote.Partition, records []record.Record) (*View, error) {
	return c.readUpTo(ctx, p, func(ctx context.Context, t Topic, partition int32, l Leader) (int64, error) {
		batch, err := c.batchOf(records)
		if err != nil {
			return 0, err
		}
		base, err := c.o.Log.Append(ctx, t.ID, l.ID, partition, batch)
		return base + int64(len(records)), err
	})
}

func (c *Catalog) batchOf(records []record.Record) ([]byte, error) {
	b, now := record.NewBuilder(record.BuilderOptions{}), c.o.Now().UnixMilli()
	for i, r := range records {
		r.Offset, r.Timestamp = int64(i), now
		if err := b.Append(r); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRejected, err)
		}
	}
	return b.Build(), nil
}

// A request is sent to the leader of a partition of the topic. It returns the offset that the replay must reach.
type request func(ctx context.Context, t Topic, partition int32, l Leader) (int64, error)

// readUpTo repeats a request until it succeeds and the replay has reached its offset. It returns the view of p then.
func (c *Catalog) readUpTo(ctx context.Context, p remote.Partition, send request) (*View, error) {
	retry := backoff.Exponential(10*time.Millisecond, time.Second)
	var last error
	for {
		v, err := c.attempt(ctx, p, send)
		if err == nil {
			return v, nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if errors.Is(err, ErrRejected) {
			return nil, fmt.Errorf("%s: %w", topic.RemoteLogMetadata, err)
		}
		if err := retry.Wait(ctx); err != nil {
			return nil, fmt.Errorf("%w while waiting for %s: %v", err, topic.RemoteLogMetadata, last)
		}
	}
}

func (c *Catalog) attempt(ctx context.Context, p remote.Partition, send request) (*View, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	// No record is written before the replay is usable, because the partition count may be wrong until then.
	if err := c.waitUntil(ctx, func() error { _, err := c.Partition(p); return err }); err != nil {
		return nil, err
	}
	r := c.replay.Load()
	t, _ := c.o.Log.Topic()
	if r == nil || !r.follows(t) {
		return nil, ErrNotReady
	}
	s := r.shardOf(p)
	if t.Leaders[s.index].ID < 0 {
		return nil, fmt.Errorf("partition %d has no leader", s.index)
	}
	offset, err := send(ctx, t, s.index, t.Leaders[s.index])
	if err == nil {
		err = c.waitUntil(ctx, func() error {
			if at, _ := s.progress(); at.next < offset && c.replay.Load() == r {
				return errLagging
			}
			return nil
		})
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("partition %d: %w", s.index, err)
	case c.replay.Load() != r:
		return nil, ErrNotReady
	}
	return c.Partition(p)
}

var errLagging = errors.New("this broker has not read the latest records")

// waitUntil calls check after every step of the replay until it returns nil. When ctx is done, it returns the last error.
func (c *Catalog) waitUntil(ctx context.Context, check func() error) error {
	for {
		c.mu.Lock()
		if c.mu.progress == nil {
			c.mu.progress = make(chan struct{})
		}
		progress := c.mu.progress
		c.mu.Unlock()
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-progress:
		case <-ctx.Done():
			if failed := c.creation.current.Load(); failed != nil {
				return fmt.Errorf("cannot create the topic: %w", failed.err)
			}
			return err
		}
	}
}

// wake makes the callers of waitUntil check again.
func (c *Catalog) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.progress != nil {
		close(c.mu.progress)
		c.mu.progress = nil
	}
}
