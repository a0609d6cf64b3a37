package deadletter

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	groupsMax   = 1000             // with counters of their own; further groups share those of the empty ID
	warnAfter   = 10 * time.Second // of failed attempts
	logInterval = time.Minute      // between two messages of one kind about one group
)

// Stats count the dead letters of one group since the broker has started.
type Stats struct {
	Written  atomic.Int64
	Uncopied atomic.Int64 // written without the requested copy, because the original is deleted or corrupt
	Dropped  atomic.Int64 // not written, because the group no longer has a dead letter topic
	Pending  atomic.Int64 // neither written nor dropped yet

	Requests, FailedRequests atomic.Int64 // attempts to produce a batch
}

type counters struct {
	Stats
	droppedLog, waitingLog logLimit
}

// A logLimit allows one message per logInterval.
type logLimit struct{ nextNs atomic.Int64 }

func (l *logLimit) allow() bool {
	now, next := time.Now().UnixNano(), l.nextNs.Load()
	return now >= next && l.nextNs.CompareAndSwap(next, now+int64(logInterval))
}

type statsTable struct {
	mu      sync.Mutex
	byGroup map[string]*counters
}

func (t *statsTable) of(group string) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byGroup == nil {
		t.byGroup = map[string]*counters{}
	}
	if t.byGroup[group] == nil && len(t.byGroup) >= groupsMax {
		group = ""
	}
	if t.byGroup[group] == nil {
		t.byGroup[group] = &counters{}
	}
	return t.byGroup[group]
}

// GroupStats are the live counters of one group.
type GroupStats struct {
	Group string
	*Stats
}

// Stats returns the counters of the groups that have had dead letters, sorted by group ID.
func (w *Writer) Stats() (list []GroupStats) {
	w.stats.mu.Lock()
	defer w.stats.mu.Unlock()
	for _, group := range slices.Sorted(maps.Keys(w.stats.byGroup)) {
		list = append(list, GroupStats{group, &w.stats.byGroup[group].Stats})
	}
	return list
}
