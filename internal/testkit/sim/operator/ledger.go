package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A value is the value of a record. Each is sent only once, so it identifies the record.
type value string

func (v value) isIn(p topic.Partition) bool { return strings.HasPrefix(string(v), p.String()+"#") }

// A commit is a record that was acknowledged with acks=all.
type commit struct {
	value     value
	partition topic.Partition
	offset    int64
	sent      time.Time
}

func (c commit) String() string {
	return fmt.Sprintf("offset %d of %v (sent at %s)", c.offset, c.partition, c.sent.Format("04:05.000"))
}

// A ledger records what the cluster has promised, and which promises the operator has made impossible to keep.
type ledger struct {
	// Only the operator's goroutine uses these fields.
	destroyed     map[value]bool // the operator has removed the last copy, and has not brought one back
	waived        map[value]bool // the operator has made the cluster continue without the record, so it may be set aside
	deletedAt     time.Time      // the operator has deleted the records that were sent until then
	deletedTopics []string

	// noBestLog holds the partitions that have been scattered since the last audit.
	noBestLog map[topic.Partition]bool

	mu struct {
		sync.Mutex
		commits []commit // only appended to
	}
}

func newLedger() *ledger {
	return &ledger{destroyed: map[value]bool{}, waived: map[value]bool{}, noBestLog: map[topic.Partition]bool{}}
}

func (l *ledger) add(c commit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.commits = append(l.mu.commits, c)
}

func (l *ledger) commits() []commit {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.mu.commits)
}

func (l *ledger) count() int { return len(l.commits()) }

// owed returns the records of which the cluster must have a copy.
func (l *ledger) owed() []commit {
	return slices.DeleteFunc(slices.Clone(l.commits()), func(c commit) bool {
		return l.destroyed[c.value] || !c.sent.After(l.deletedAt) || slices.Contains(l.deletedTopics, c.partition.Topic)
	})
}

// served returns the records that a consumer must be able to read.
func (l *ledger) served() []commit {
	return slices.DeleteFunc(l.owed(), func(c commit) bool { return l.waived[c.value] })
}

// disksChanged records what the operator has done to the disks. It includes records that are not acknowledged yet,
// because their response may be in flight.
func (l *ledger) disksChanged(before, after inventory) {
	for v, had := range before {
		left, exists := after[v]
		if !exists {
			l.destroyed[v] = true
		}
		if len(had.inLog) > 0 && len(left.inLog) == 0 && !left.inTier {
			l.waived[v] = true
		}
	}
	for v := range after {
		delete(l.destroyed, v)
	}
	maps.Copy(l.noBestLog, l.scattered(after))
	for p := range l.noBestLog {
		l.waivePartition(p, after)
	}
}

// scattered returns the partitions of which no single log has all remaining records, so that there is no best log.
func (l *ledger) scattered(found inventory) map[topic.Partition]bool {
	complete, scattered := map[topic.Partition][]*node{}, map[topic.Partition]bool{}
	for _, c := range l.owed() {
		if l.waived[c.value] || found[c.value].inTier {
			continue
		}
		holders := found[c.value].inLog
		earlier, seen := complete[c.partition]
		if seen {
			holders = without(holders, without(holders, earlier...)...)
		}
		complete[c.partition] = holders
		if len(holders) == 0 {
			scattered[c.partition] = true
		}
	}
	return scattered
}

func (l *ledger) waivePartition(p topic.Partition, all inventory) {
	for v := range all {
		if v.isIn(p) {
			l.waived[v] = true
		}
	}
}

// waiveForks permits the cluster to set aside records of the partitions that have accepted writes under stale metadata,
// because it can serve only one branch of each.
func (l *ledger) waiveForks(since time.Time, all inventory) {
	forked := map[topic.Partition]bool{}
	for _, c := range l.commits() {
		if c.sent.After(since) && !forked[c.partition] {
			forked[c.partition] = true
			l.waivePartition(c.partition, all)
		}
	}
}

// waiveAllBut permits the cluster to set aside each record that is not in one of the available logs.
func (l *ledger) waiveAllBut(available, all inventory) {
	for v := range all {
		if len(available[v].inLog) == 0 {
			l.waived[v] = true
		}
	}
}
