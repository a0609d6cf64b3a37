package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// errUnusable means that a segment could not be read and may have been removed from the survey, so a new plan is needed.
var errUnusable = errors.New("a segment is unusable")

// skip records a warning if err shows that a segment is corrupt or has expired since the listing. Otherwise it returns
// an error, because a failure of the store must not shorten the restored log.
func (s *survey) skip(ctx context.Context, seg *remote.Segment, err error) error {
	switch {
	case !errors.As(err, new(*remote.CorruptError)):
		return fmt.Errorf("cannot read a segment of %v: %w", seg.Partition, err)
	case errors.Is(err, remote.ErrMissing) && !s.isGone(ctx, seg, err):
		return fmt.Errorf("%w, although it was listed; the store is failing or another cluster is changing it, so repeat the restore", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warnings = append(s.warnings, "a segment was skipped: "+err.Error())
	s.markUnreadable(seg)
	return nil
}

// isGone reports whether a new listing explains a missing object. Either retention has removed the segment and all
// earlier ones, or the object is an optional one that the segment does not have.
func (s *survey) isGone(ctx context.Context, seg *remote.Segment, missing error) bool {
	e, _ := errors.AsType[*remote.CorruptError](missing)
	var earlier, later, optional bool
	err := s.storage.ListPartition(ctx, seg.Partition, func(l remote.Listed) error {
		if l.Complete {
			earlier, later = earlier || l.Segment.Start <= seg.Start, later || l.Segment.Start > seg.Start
			optional = optional || l.Segment.ID == seg.ID && !slices.ContainsFunc(l.Objects, func(o objectstore.Object) bool { return o.Key == e.Object })
		}
		return nil
	})
	return err == nil && (optional || later && !earlier)
}

// markUnreadable records that the offsets of a segment were uploaded. Its End is below Start if it is unknown.
func (s *survey) markUnreadable(seg *remote.Segment) {
	s.unreadableEnd[seg.Partition] = max(s.unreadableEnd[seg.Partition], seg.Start+1, seg.End+1)
}

// drop handles the failure to read u. It returns errUnusable if the restore can continue. A segment is removed from the
// survey only at its second failure, because the first may have happened in transit.
func (s *survey) drop(ctx context.Context, u *upload, err error) error {
	if errors.As(err, new(*remote.CorruptError)) && !u.failed {
		u.failed = true
		return errUnusable
	}
	if err := s.skip(ctx, &u.Segment, err); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	partitions := s.topics[u.TopicID].partitions
	partitions[u.Index] = slices.DeleteFunc(slices.Clone(partitions[u.Index]), func(other *upload) bool { return other == u })
	return errUnusable
}

// uploadedEnd returns the offset after the last one that an unreadable segment of a partition is known to have.
func (s *survey) uploadedEnd(p remote.Partition) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unreadableEnd[p]
}
