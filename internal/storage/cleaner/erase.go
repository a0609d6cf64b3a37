package cleaner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// stableWaitMax is how long EraseKey waits for records to become stable. A follower learns that with its next fetch.
	stableWaitMax = 10 * time.Second

	eraseReadBytes = 1 << 20
)

// EraseKey returns nil once it has read a whole log without finding a value of a key. If the log has one, it is cleaned
// first, as by CleanNow with roll. The caller must have written the key's tombstone before the offset until.
func (m *Manager) EraseKey(ctx context.Context, p topic.Partition, key []byte, until int64) error {
	l, _ := m.logs.Place(p)
	if l == nil {
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	if err := awaitStable(ctx, l, until); err != nil {
		return err
	}
	if _, found, err := lastValueOf(ctx, l, key); err != nil || !found {
		return err
	}
	const roll = true // the tombstone may be in the active segment
	if err := m.prepareForced(p, roll); err != nil {
		return err
	}
	// Compaction skips a segment with an unstable record, and on a busy partition the rolled one ends with some.
	if err := awaitStable(ctx, l, l.Offsets().End); err != nil {
		return err
	}
	const rollAgain = false // that would seal records that are not stable yet
	_, cleanErr := m.CleanNow(ctx, p, rollAgain)
	// Only this read decides. A cleaning can succeed and keep the value, or fail after it has removed it.
	offset, found, err := lastValueOf(ctx, l, key)
	switch {
	case err != nil || !found:
		return err
	case offset >= until:
		return fmt.Errorf("the value at offset %d has no tombstone after it; a producer may still be writing the key", offset)
	case cleanErr != nil:
		return fmt.Errorf("the value at offset %d remains: %w", offset, cleanErr)
	}
	return fmt.Errorf("compaction has kept the value at offset %d, for example for min.compaction.lag.ms; "+
		"gregor explain %v@%[1]d shows why", offset, p)
}

// awaitStable waits until the last stable offset of a log has reached offset.
func awaitStable(ctx context.Context, l *commitlog.Log, offset int64) error {
	pause := backoff.Exponential(5*time.Millisecond, 250*time.Millisecond)
	began := time.Now()
	for {
		o := l.Offsets()
		expired := time.Since(began) >= stableWaitMax
		switch {
		case o.LastStable >= offset:
			return nil
		case expired && o.HighWatermark >= offset:
			return fmt.Errorf("a transaction is open since offset %d, where compaction stops", o.LastStable)
		case expired:
			return fmt.Errorf("the replica is behind: its high watermark is %d, and must reach %d", o.HighWatermark, offset)
		}
		if err := pause.Wait(ctx); err != nil {
			return err
		}
	}
}

// lastValueOf returns the offset of the last record of a key that is no tombstone. Aborted records count too. A batch
// that cannot be read is an error, because it may have a value of the key.
func lastValueOf(ctx context.Context, l *commitlog.Log, key []byte) (offset int64, found bool, _ error) {
	o := l.Offsets()
	for next := o.LogStart; next < o.End; {
		if err := ctx.Err(); err != nil {
			return 0, false, err
		}
		set, err := readAt(l, next)
		if err != nil {
			return 0, false, fmt.Errorf("cannot read offset %d: %w", next, err)
		}
		if len(set) == 0 { // compaction has removed the last records
			break
		}
		start := next
		for b, err := range record.Batches(set) {
			if errors.Is(err, record.ErrShort) && next > start { // the read has ended inside this batch
				break
			}
			if err == nil {
				err = b.Verify()
			}
			if err != nil {
				return 0, false, fmt.Errorf("cannot read offset %d: %w", next, err)
			}
			for r, err := range b.Records() {
				if err != nil {
					return 0, false, fmt.Errorf("cannot read offset %d: %w", next, err)
				}
				// bytes.Equal alone would take a null key for the empty one.
				hasKey := r.Key != nil && bytes.Equal(r.Key, key)
				isValue := !b.IsControl() && r.Value != nil
				if hasKey && isValue {
					offset = r.Offset
					found = true
				}
			}
			next = b.NextOffset()
		}
		if next <= start { // the loop would never end
			return 0, false, fmt.Errorf("cannot read offset %d: the log returns an earlier batch", start)
		}
	}
	return offset, found, nil
}

func readAt(l *commitlog.Log, offset int64) ([]byte, error) {
	read, err := l.Read(offset, eraseReadBytes, commitlog.ReadLogEnd, segment.WholeFirst)
	if err != nil {
		return nil, err
	}
	defer read.Slice.Release()
	set := make([]byte, read.Slice.Size())
	if len(set) == 0 {
		return nil, nil
	}
	_, err = io.ReadFull(io.NewSectionReader(read.Slice, 0, int64(len(set))), set)
	return set, err
}
