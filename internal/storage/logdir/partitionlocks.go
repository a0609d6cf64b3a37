package logdir

import (
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// partitionLocks holds one lock per partition, so that only one operation at a time creates, deletes, moves or reopens
// it. Operations on different partitions run concurrently, even in the same directory.
//
// Lock order: partition locks in partition order, then dir.changing in the order of the directories, then dir.writing,
// then registry.mu, dir.mu or the locks of a log.
type partitionLocks struct {
	// mu guards held, which has an entry exactly for the partitions that are locked. It is not held during a wait.
	mu   sync.Mutex
	held map[topic.Partition]chan struct{} // the holder closes the channel to unlock
}

// lock acquires the locks of the partitions in a fixed order, and holds them until release is called.
func (c *partitionLocks) lock(partitions ...topic.Partition) (release func()) {
	sorted := slices.SortedFunc(slices.Values(partitions), topic.Partition.Compare)
	sorted = slices.Compact(sorted) // locking a partition twice would deadlock
	for _, p := range sorted {
		c.lockOne(p)
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, p := range sorted {
			close(c.held[p])
			delete(c.held, p)
		}
	}
}

func (c *partitionLocks) lockOne(p topic.Partition) {
	for {
		c.mu.Lock()
		other, taken := c.held[p]
		if !taken {
			if c.held == nil {
				c.held = make(map[topic.Partition]chan struct{})
			}
			c.held[p] = make(chan struct{})
		}
		c.mu.Unlock()
		if !taken {
			return
		}
		<-other
	}
}

// change locks partitions and enters the directories that hold their logs, until leave is called.
func (m *Manager) change(partitions ...topic.Partition) (leave func(), err error) {
	release := m.partitionLocks.lock(partitions...)
	exit, err := m.enter(m.dirsOf(partitions)...)
	if err != nil {
		release()
		return nil, err
	}
	return func() { exit(); release() }, nil
}

// enter read-locks directories, so that they are neither taken offline nor closed until leave is called. It ignores nil
// directories, and returns ErrClosed after Close.
func (m *Manager) enter(dirs ...*dir) (leave func(), err error) {
	var entered []*dir
	leave = func() {
		for _, d := range entered {
			d.changing.RUnlock()
		}
	}
	for _, d := range m.dirs { // always lock in the order of m.dirs
		if slices.Contains(dirs, d) {
			d.changing.RLock()
			entered = append(entered, d)
		}
	}
	// Close sets the flag before it locks the directories. It therefore waits for every caller that passes this check.
	if m.closed.Load() {
		leave()
		return nil, ErrClosed
	}
	return leave, nil
}
