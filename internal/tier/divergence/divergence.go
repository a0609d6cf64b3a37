// Package divergence finds the remote segments of a partition that belong to different histories of its log.
//
// Leader epochs tell histories apart after an unclean election. They do not after a return to a disk snapshot, because
// the cluster then uses epochs and offsets again. Such a divergence shows in two segments that have different batches at the
// same offset and epoch, or in an epoch that goes back between two uploads. The later upload continues the log.
package divergence

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// clockSkewMs is by how much the upload times of two brokers must differ to outweigh their leader epochs.
const clockSkewMs = 5000

// A Conflict is a pair of segments that have different records at an offset.
type Conflict struct {
	Earlier, Later *remote.Segment // by the time of their upload
	Offset         int64           // the last one that both have

	// Rollback is false if an unclean election explains the conflict.
	Rollback bool
}

// Time returns when the later segment was uploaded.
func (c Conflict) Time() string {
	return time.UnixMilli(c.Later.EventTimestamp).UTC().Format(time.RFC3339Nano)
}

func (c Conflict) String() string {
	cause := "an unclean election or a return to a disk snapshot"
	if c.Rollback {
		cause = "a return to a disk snapshot or the start of a clone"
	}
	return fmt.Sprintf("%v conflicts with segment %s, uploaded later at %s: they have different records at offset %d, as after %s",
		c.Earlier, c.Later.ID, c.Time(), c.Offset, cause)
}

// A Result describes the histories of a partition.
type Result struct {
	// Conflicts has the first conflict of each segment with a later one.
	Conflicts []Conflict
	// Losers has the IDs of the segments that a rollback has discarded. Leader epochs order the others.
	Losers map[uuid.UUID]bool
	// Interleaved is set if two histories were uploaded at the same time, so that Losers cannot separate them.
	Interleaved bool
}

// A ReadError is the failure to read a segment for a comparison.
type ReadError struct {
	Segment *remote.Segment
	Err     error
}

func (e *ReadError) Error() string { return e.Err.Error() }
func (e *ReadError) Unwrap() error { return e.Err }

// Find compares the segments of one partition, which are sorted by start offset. It reads only segments that overlap.
// The error is a *ReadError.
func Find(ctx context.Context, storage *remote.Storage, segments []*remote.Segment) (Result, error) {
	first := map[*remote.Segment]Conflict{}
	for i, a := range segments {
		for _, b := range segments[i+1:] {
			if b.Start > a.End {
				break
			}
			c, differ, err := compare(ctx, storage, a, b)
			if err != nil {
				return Result{}, err
			}
			known, found := first[c.Earlier]
			if differ && (!found || c.precedes(known)) {
				first[c.Earlier] = c
			}
		}
	}
	var conflicts []Conflict
	for _, s := range segments {
		if c, found := first[s]; found {
			conflicts = append(conflicts, c)
		}
	}
	return resolve(segments, conflicts), nil
}

// precedes orders the conflicts of one segment. Rollbacks come first.
func (c Conflict) precedes(other Conflict) bool {
	if c.Rollback != other.Rollback {
		return c.Rollback
	}
	return c.Later.EventTimestamp < other.Later.EventTimestamp
}

// compare looks at the last common offset, because histories that have diverged do not meet again.
func compare(ctx context.Context, storage *remote.Storage, a, b *remote.Segment) (_ Conflict, differ bool, err error) {
	if b.EventTimestamp < a.EventTimestamp {
		a, b = b, a
	}
	c := Conflict{Earlier: a, Later: b, Offset: min(a.End, b.End)}
	if epochAt(a, c.Offset) == epochAt(b, c.Offset) {
		c.Rollback, err = batchesDiffer(ctx, storage, a, b, c.Offset)
		return c, c.Rollback, err
	}
	elapsedMs := b.EventTimestamp - a.EventTimestamp
	certainlyLater := elapsedMs > clockSkewMs || elapsedMs > 0 && a.BrokerID == b.BrokerID
	c.Rollback = epochAt(b, b.End) <= epochAt(a, a.End) && certainlyLater
	return c, true, nil
}

// resolve finds the losers of the conflicts: each earlier segment, and those that continued it before the later upload.
func resolve(segments []*remote.Segment, conflicts []Conflict) Result {
	r := Result{Conflicts: conflicts, Losers: map[uuid.UUID]bool{}}
	for i := range conflicts {
		c := &conflicts[i]
		epoch := epochAt(c.Earlier, c.Offset)
		continuation := slices.DeleteFunc(slices.Clone(segments), func(s *remote.Segment) bool {
			continues := s.End >= c.Offset && s.EventTimestamp < c.Later.EventTimestamp && epochAt(s, s.End) >= epoch
			return s != c.Earlier && !continues
		})
		// An election gives the later segment a higher epoch than all that were uploaded before it.
		c.Rollback = c.Rollback || slices.ContainsFunc(continuation, func(s *remote.Segment) bool {
			return s.Start > c.Offset && epoch < epochAt(c.Later, c.Offset) && epochAt(s, s.End) >= epochAt(c.Later, c.Later.End)
		})
		for _, s := range continuation {
			if c.Rollback {
				r.Losers[s.ID] = true
			}
		}
	}
	for _, c := range conflicts {
		r.Interleaved = r.Interleaved || c.Rollback && !r.Losers[c.Later.ID] && slices.ContainsFunc(conflicts, func(next Conflict) bool {
			return next.Rollback && next.Earlier.Start == c.Earlier.End+1 && next.Earlier.EventTimestamp > c.Later.EventTimestamp
		})
	}
	return r
}

// epochAt returns the leader epoch of an offset in a segment, or -1.
func epochAt(s *remote.Segment, offset int64) int32 {
	for _, e := range slices.Backward(s.Epochs) {
		if e.StartOffset <= offset {
			return e.Epoch
		}
	}
	return -1
}
