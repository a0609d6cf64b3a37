package sharestate

import (
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
)

const (
	repairsKept    = 1000
	repairShownFor = time.Hour
)

// A RepairLog holds the recent repairs of one broker in memory, for reports. The zero value is ready for concurrent use.
type RepairLog struct {
	mu     sync.Mutex
	recent []extension.ShareRepair // oldest first
	counts map[string]int64        // by cause
}

// RecordRepair adds a repair, and sets its time.
func (l *RepairLog) RecordRepair(r extension.ShareRepair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts == nil {
		l.counts = map[string]int64{}
	}
	l.counts[r.Cause]++
	r.Time = time.Now()
	l.recent = append(l.recent[max(0, len(l.recent)+1-repairsKept):], r)
}

// RecentRepairs returns the last hour's repairs of a group, or of all groups if group is empty.
func (l *RepairLog) RecentRepairs(group string) []extension.ShareRepair {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.recent), func(r extension.ShareRepair) bool {
		return time.Since(r.Time) > repairShownFor || group != "" && r.Group != group
	})
}

// RepairCount returns the number of repairs with one cause since startup.
func (l *RepairLog) RepairCount(cause string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[cause]
}
