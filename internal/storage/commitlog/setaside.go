package commitlog

import (
	"errors"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A disposal takes the files of segments that have left the log out of its directory, in the given order.
type disposal func(dir string, segments []*segment.Segment) error

// LastRecordEpoch returns the leader epoch of the last offset, or -1 if the log is empty or has no leader epochs.
func (l *Log) LastRecordEpoch() int32 {
	if o := l.Offsets(); o.End > o.LogStart {
		return l.EpochForOffset(o.End - 1)
	}
	return -1
}

// HasRecordsAfter reports whether the log has records of a later leader epoch. If it has none, no file is read.
func (l *Log) HasRecordsAfter(epoch int32) bool {
	// The latest epoch may have no records yet, so it only rules out the lookup, which may read files.
	return l.epochs.LatestEpoch() > epoch && l.LastRecordEpoch() > epoch
}

// SegmentTail returns the bytes that a truncation to offset removes from the last segment that it keeps, and a base
// offset for a file of them. It returns nil if there are none. The log must not change while the caller reads them.
func (l *Log) SegmentTail(offset int64) (base int64, tail *io.SectionReader, err error) {
	o := l.offsets.Load()
	if offset < o.segments[0].BaseOffset() {
		return 0, nil, nil
	}
	s := o.segments[segment.Floor(o.segments, offset)]
	first, found, err := s.Translate(offset, 0)
	if !found {
		return 0, nil, err
	}
	tail = io.NewSectionReader(segmentReader{s}, first.Position, s.Size()-first.Position)
	return min(first.BaseOffset, offset), tail, nil
}

// TruncateInto is like TruncateTo, but moves the segments that leave the log into another directory of the same file
// system. The caller must first copy SegmentTail(offset) there.
func (l *Log) TruncateInto(dir string, offset int64) error {
	return l.truncate(offset, l.moveInto(dir))
}

// TruncateFullyInto is like TruncateFullyAndStartAt, but moves all segments into another directory of the same file
// system.
func (l *Log) TruncateFullyInto(dir string, offset int64) error {
	return l.truncateFully(offset, l.moveInto(dir))
}

// moveInto returns the disposal that moves each segment durably into the directory to.
func (l *Log) moveInto(to string) disposal {
	return func(from string, segments []*segment.Segment) error {
		defer l.releaseLater(segments, func(s *segment.Segment) error {
			s.Abandon()
			return nil
		})
		for _, s := range segments {
			// No later sync of the log covers the segment, and it may have the only copy of its records.
			if err := errors.Join(s.Seal(), s.Flush()); err != nil {
				return err
			}
			if err := s.MoveTo(to); err != nil {
				return err
			}
			// The new name is synced first, so that a crash cannot take both names.
			if err := errors.Join(l.fs.SyncDir(to), l.fs.SyncDir(from)); err != nil {
				return err
			}
		}
		return nil
	}
}
