package logdir

import (
	"context"
	"iter"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const unknownEpoch = checkpoint.UnknownBrokerEpoch

// A Manager manages all logs of a broker. The owner calls Open, Load, Start, Halt and Close once each and in this
// order, except that Halt may be called earlier or omitted. All other methods are safe for concurrent use.
type Manager struct {
	cfg    Config // with defaults filled in
	logger *slog.Logger
	dirs   directories // fixed by Open

	clusterID     string // set by Open
	nodeID        int32
	previousEpoch int64 // set by Open
	brokerEpoch   atomic.Int64
	ignoresCase   atomic.Bool // set by Open
	afterCrash    atomic.Bool // see StartedAfterCrash

	progress      progress
	deletions     deletions
	setAside      inventory
	compacted     compactedLogs
	kept          keptLogs
	logTasks      taskQueue
	callbacks     logCallbacks
	failedLogs    failedLogs
	shortage      atomic.Pointer[error] // the lack of process resources that makes Load fail
	mover         mover
	live          liveSettings
	scrubber      Scrubber
	flushTimes    metrics.Histogram
	producerCount atomic.Int64
	nextRetention atomic.Int64 // Unix time in ms

	// halted is set by Halt.
	halted atomic.Bool

	// tasks tracks the goroutines of Start, which stop cancels, and those that take a failed directory offline (at most
	// one per directory). Close waits for all of them. No goroutine is added once closing is set.
	tasks struct {
		sync.Mutex
		sync.WaitGroup
		closing bool
		stop    context.CancelFunc
	}

	// partitionLocks serializes the creation, deletion, move and reopening of each partition. The holder also enters
	// the directories involved (dir.changing).
	partitionLocks partitionLocks
	closed         atomic.Bool // set by Close; directories can no longer be entered

	registry registry
}

// Scrubber returns the scrubber, which periodically verifies all logs.
func (m *Manager) Scrubber() *Scrubber { return &m.scrubber }

// ClusterID returns the id of the cluster that the directories belong to.
func (m *Manager) ClusterID() string { return m.clusterID }

// NodeID returns the id of the broker that the directories belong to.
func (m *Manager) NodeID() int32 { return m.nodeID }

// PreviousBrokerEpoch returns the epoch under which the broker was last registered, or -1 if it did not shut down
// cleanly or its directories disagree.
func (m *Manager) PreviousBrokerEpoch() int64 { return m.previousEpoch }

// SetBrokerEpoch sets the epoch that Close writes to the clean-shutdown markers.
func (m *Manager) SetBrokerEpoch(epoch int64) { m.brokerEpoch.Store(epoch) }

// Log returns the log of a partition, or nil.
func (m *Manager) Log(p topic.Partition) *commitlog.Log {
	e, _ := m.registry.entry(p)
	return e.log
}

// FlushTimes returns the histogram of the flush durations of all logs.
func (m *Manager) FlushTimes() *metrics.Histogram { return &m.flushTimes }

// DirectoryID returns the id of the directory that a partition's log is in.
func (m *Manager) DirectoryID(p topic.Partition) (id uuid.UUID, ok bool) {
	e, ok := m.registry.entry(p)
	if !ok {
		return uuid.Zero, false
	}
	return e.dir.id, true
}

// MetadataDirectoryID returns the id of the directory that holds the metadata log.
func (m *Manager) MetadataDirectoryID() uuid.UUID {
	for _, d := range m.dirs {
		if d.path == filepath.Clean(m.cfg.MetadataDir) {
			return d.id
		}
	}
	return uuid.Zero
}

// Logs yields the open logs in no particular order.
func (m *Manager) Logs() iter.Seq2[topic.Partition, *commitlog.Log] {
	return func(yield func(topic.Partition, *commitlog.Log) bool) {
		for _, e := range m.registry.entries() {
			if !yield(e.log.Partition(), e.log) {
				return
			}
		}
	}
}

// Changed returns the open logs that have changed after cursor, and advances it. See commitlog.Changes.
func (m *Manager) Changed(cursor *commitlog.Cursor) []*commitlog.Log {
	changed, _ := m.registry.changes.Since(cursor)
	// The list also has future logs.
	return slices.DeleteFunc(changed, func(l *commitlog.Log) bool { return m.Log(l.Partition()) != l })
}

// CordonedIDs returns the IDs of the online directories that accept no new logs.
func (m *Manager) CordonedIDs() []uuid.UUID {
	var ids []uuid.UUID
	for _, d := range m.dirs.online() {
		if d.cordoned.Load() {
			ids = append(ids, d.id)
		}
	}
	return ids
}

// HighWatermark returns a log's high watermark from the checkpoint at startup. Load has already applied it, limited to
// the offsets of the log.
func (m *Manager) HighWatermark(p topic.Partition) (int64, bool) {
	e, ok := m.registry.entry(p)
	return e.loadedHighWatermark, ok && e.loadedHighWatermark >= 0
}

// SetConfig applies a configuration to the live and future logs of a topic that has the given number of partitions.
func (m *Manager) SetConfig(topicName string, partitions int, c commitlog.Config) {
	for n := range partitions {
		p := topic.Partition{Topic: topicName, Partition: int32(n)}
		if e, ok := m.registry.entry(p); ok {
			wasTiered := e.log.Tiered()
			m.setConfig(e.log, c)
			if e.log.Tiered() != wasTiered {
				// The write runs in the background, because the caller holds a mutex whose waiters must not wait for
				// the disk.
				m.enqueue(func() { m.tieringSwitched(e.dir, e.log) })
			}
		}
		if e, ok := m.registry.future(p); ok {
			m.setConfig(e.log, c)
		}
	}
}

func (m *Manager) setConfig(l *commitlog.Log, c commitlog.Config) {
	before := l.Config()
	if before == c {
		return // avoid the log's mutex, which an append may hold for a long time
	}
	l.SetConfig(c)
	if before.Compact && !c.Compact {
		// A running cleaning would remove records that the new cleanup.policy keeps.
		m.cfg.Cleaner.Abort(l.Partition())
	}
}

// StartedAfterCrash reports whether Load has found logs that were not shut down cleanly.
func (m *Manager) StartedAfterCrash() bool { return m.afterCrash.Load() }
