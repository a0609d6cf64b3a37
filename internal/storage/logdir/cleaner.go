package logdir

import (
	"iter"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Cleaner compacts logs and applies retention to compacted logs. The manager pauses it before changing a log other
// than by appending, and reports the change afterwards. The manager holds its locks during these calls, so the Cleaner
// must not call back into it.
type Cleaner interface {
	// Pause suspends cleaning of a log until Resume, and waits until the running cleaning has stopped. Pauses nest.
	Pause(p topic.Partition)
	Resume(p topic.Partition)
	// Abort aborts the running cleaning of a log.
	Abort(p topic.Partition)

	// Truncated reports that a paused log was truncated to offset.
	Truncated(dir string, p topic.Partition, offset int64) error
	// CopyState copies the cleaner checkpoint of a paused log to another directory.
	CopyState(p topic.Partition, from, to string) error
	// Forget drops the state of logs that were removed from a directory, or that are about to be created in it.
	Forget(dir string, partitions ...topic.Partition) error
	// DirFailed drops the state of an offline directory and its logs. It does not block.
	DirFailed(dir string, partitions ...topic.Partition)
}

// noCleaner is the Cleaner that is used if none is configured.
type noCleaner struct{}

func (noCleaner) Pause(topic.Partition)                           {}
func (noCleaner) Resume(topic.Partition)                          {}
func (noCleaner) Abort(topic.Partition)                           {}
func (noCleaner) Truncated(string, topic.Partition, int64) error  { return nil }
func (noCleaner) CopyState(topic.Partition, string, string) error { return nil }
func (noCleaner) Forget(string, ...topic.Partition) error         { return nil }
func (noCleaner) DirFailed(string, ...topic.Partition)            {}

// FailSoon reports an error of a directory, and takes the directory offline asynchronously if its disk is at fault.
func (m *Manager) FailSoon(path string, cause error) {
	for _, d := range m.dirs {
		if d.path == path {
			m.failSoon(d, cause)
		}
	}
}

// Placed yields the open logs with their directories, in no particular order.
func (m *Manager) Placed() iter.Seq2[*commitlog.Log, string] { return placed(m.registry.entries()) }

func placed(list []entry) iter.Seq2[*commitlog.Log, string] {
	return func(yield func(*commitlog.Log, string) bool) {
		for _, e := range list {
			if !yield(e.log, e.dir.path) {
				return
			}
		}
	}
}

// compactedLogs remembers which logs are compacted, so that the cleaner does not visit the others.
type compactedLogs struct {
	mu         sync.Mutex // taken before registry.mu
	cursor     commitlog.Cursor
	partitions map[topic.Partition]bool
}

// Compacted is like Placed, but yields only the logs whose cleanup.policy includes compact.
func (m *Manager) Compacted() iter.Seq2[*commitlog.Log, string] {
	c := &m.compacted
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.partitions == nil {
		c.partitions = map[topic.Partition]bool{}
	}
	for _, l := range m.Changed(&c.cursor) {
		if l.Config().Compact {
			c.partitions[l.Partition()] = true
		}
	}
	list := make([]entry, 0, len(c.partitions))
	for p := range c.partitions {
		if e, ok := m.registry.entry(p); ok && e.log.Config().Compact {
			list = append(list, e)
		} else {
			delete(c.partitions, p)
		}
	}
	return placed(list)
}

// Place returns the log of a partition and its directory, or nil and "" if there is no such log.
func (m *Manager) Place(p topic.Partition) (*commitlog.Log, string) {
	if e, ok := m.registry.entry(p); ok {
		return e.log, e.dir.path
	}
	return nil, ""
}
