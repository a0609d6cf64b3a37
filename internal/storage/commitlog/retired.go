package commitlog

import (
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// retiredSegments lists the segments that have left the log and whose .deleted files are still in its directory. They
// must follow a rename of the directory, or their removal would not find the files.
type retiredSegments struct {
	mu       sync.Mutex
	segments []*segment.Segment
}

func (r *retiredSegments) add(segments []*segment.Segment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.segments = append(r.segments, segments...)
}

func (r *retiredSegments) forget(s *segment.Segment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.segments) > 1 && r.segments[0] == s { // the usual order, which needs no search among thousands
		r.segments[0] = nil
		r.segments = r.segments[1:]
		return
	}
	r.segments = slices.DeleteFunc(r.segments, func(other *segment.Segment) bool { return other == s })
}

func (r *retiredSegments) list() []*segment.Segment {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.segments)
}

// removeLater removes .deleted files after file.delete.delay.ms, once no CleanerView is in use.
func (l *Log) removeLater(segments []*segment.Segment) {
	l.retired.add(segments)
	l.releaseLater(segments, func(s *segment.Segment) error {
		defer l.retired.forget(s)
		return s.Remove()
	})
}

// removeSnapshotsOf removes the producer snapshots at the base offsets of segments that have left the log, without
// blocking appends. The caller must hold Log.files, which keeps the directory from being renamed. An error fails the
// log.
func (l *Log) removeSnapshotsOf(gone []*segment.Segment) error {
	for _, s := range gone {
		l.mu.Lock()
		listed := l.mu.snapshots.Forget(s.BaseOffset())
		snapshots := l.mu.snapshots
		l.mu.Unlock()
		if !listed {
			continue
		}
		if err := snapshots.Discard(s.BaseOffset()); err != nil {
			return l.fail("remove producer snapshot", err)
		}
	}
	return nil
}
