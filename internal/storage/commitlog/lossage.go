package commitlog

import (
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The timestamps of lost records are unknown, so retention estimates them from the records that follow. An estimate
// that is too early makes followers delete their intact copies. One that is too late keeps all later segments on the
// disk.

// retentionTimestamp returns the time from which retention.ms counts for segments[i], in ms.
func (o *Offsets) retentionTimestamp(i int) (int64, error) {
	s := o.segments[i]
	own, err := s.LargestTimestamp()
	if err != nil || !hasLoss(s) {
		return own, err
	}
	later := o.segments[i+1:]
	n := slices.IndexFunc(later, func(s *segment.Segment) bool { return s.Size() > 0 })
	if n < 0 { // no later record gives an estimate
		return own, nil
	}
	largest, largestErr := later[n].LargestTimestamp()
	first, firstErr := later[n].FirstTimestamp()
	written, writtenErr := later[n].ModTime()
	err = errors.Join(largestErr, firstErr, writtenErr)
	switch {
	case err != nil:
		return 0, err
	case s.Size() > 0: // the lost records came after the remaining ones
		return max(own, min(first, largest, written.UnixMilli())), nil
	case isSkipped(s): // the later files show only when the follower copied them
		return min(own, largest), nil
	}
	// own is when the loss was found. The time of the next file counts too, because timestamps can be out of order.
	return min(own, max(largest, written.UnixMilli())), nil
}

// isSkipped reports whether s is an empty segment that SkipLost has sealed since the log was opened.
func isSkipped(s *segment.Segment) bool {
	return s.Size() == 0 && slices.ContainsFunc(s.CorruptRanges(), func(d segment.Damage) bool {
		_, skipped := errors.AsType[lostOnLeader](d.Err)
		return skipped
	})
}

// backdateSkipped stores the estimates for skipped offsets, so that they survive a restart.
func (l *Log) backdateSkipped(o *Offsets) {
	for i, s := range o.segments {
		if isSkipped(s) {
			l.backdate(s, o, i)
		}
	}
}

// backdate gives the files of s the retention timestamp of source.segments[i]. A failure only delays retention. The
// caller must hold l.files.
func (l *Log) backdate(s *segment.Segment, source *Offsets, i int) {
	timestamp, err := source.retentionTimestamp(i)
	if err == nil {
		err = s.SetModTime(time.UnixMilli(timestamp))
	}
	if err != nil {
		l.logger.Warn("cannot store the age of lost records; retention may be delayed",
			"partition", l.partition,
			"segment", s.BaseOffset(),
			"err", err)
	}
}
