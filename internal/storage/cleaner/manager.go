package cleaner

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Logs is the part of the log manager that a Manager uses. The Manager holds no locks when it calls these methods, and
// never calls them in the middle of a task.
type Logs interface {
	// Placed yields the open logs, each with its log directory.
	Placed() iter.Seq2[*commitlog.Log, string]
	// Compacted is like Placed, but may omit the logs that are not compacted.
	Compacted() iter.Seq2[*commitlog.Log, string]
	// Place returns the log of a partition and its directory, or nil and "" if there is no such log.
	Place(p topic.Partition) (*commitlog.Log, string)
	// FailSoon takes a log directory offline asynchronously.
	FailSoon(dir string, cause error)
}

// ManagerOptions configure a Manager.
type ManagerOptions struct {
	FS     vfs.FS // nil means the host's file system
	Config Config
	Logger *slog.Logger     // nil discards log messages
	Now    func() time.Time // nil means time.Now
	Random io.Reader        // source of hash keys, must not fail; nil means the host's

	// OutOfSync returns the assigned replicas of a partition that are not in its ISR. Tombstones and transaction
	// markers are kept while there are any. A nil function means that partitions have no other replicas.
	OutOfSync func(topic.Partition) []int32
	// Holds decides whether compaction and retention may remove records. It may be nil.
	Holds hold.Gate
}

// A Manager runs the cleaner threads of a broker and deletes old segments of compacted logs (Kafka's LogCleaner and
// LogCleanerManager). All methods are safe for concurrent use, but the owner must call Start and Close only once. A
// caller must Pause a log before it changes the log other than by appending.
//
// Lock order: changing, choosing, then at most one of states.mu, the mutexes of checkpoints, and mu.
type Manager struct {
	fs       vfs.FS
	logger   *slog.Logger
	now      func() time.Time
	random   io.Reader
	throttle *throttle.Throttler
	maps     *memlimit.Budget // for the offset maps of the threads and of a forced cleaning

	holds     hold.Gate
	outOfSync func(topic.Partition) []int32

	states      *states
	checkpoints *checkpoints
	forcing     chan struct{} // holds a token while a forced cleaning runs

	logs Logs            // set by Start
	life context.Context // canceled by Close
	stop context.CancelFunc
	work sync.WaitGroup // forced cleanings

	changing sync.Mutex // held while threads are started or stopped
	choosing sync.Mutex // held while a thread picks the next log

	mu struct {
		sync.Mutex
		cfg         Config
		pool        *pool // nil before Start
		closed      bool
		uncleanable map[string]map[topic.Partition]error // by directory
		lastOutcome map[topic.Partition]*Outcome         // outcome of the last cleaning
		lastForced  *Outcome
		totals      Totals
		lastChoice  choice
	}
}

// NewManager returns a Manager that is not started yet. Logs can already be paused.
func NewManager(o ManagerOptions) *Manager {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.OutOfSync == nil {
		o.OutOfSync = func(topic.Partition) []int32 { return nil }
	}
	m := &Manager{
		fs: o.FS, logger: o.Logger, now: o.Now, random: o.Random, outOfSync: o.OutOfSync, holds: o.Holds,
		throttle:    throttle.New(o.Config.BytesPerSecond),
		maps:        memlimit.NewBudget(o.Config.DedupeBytes),
		states:      newStates(),
		checkpoints: newCheckpoints(o.FS, o.Logger),
		forcing:     make(chan struct{}, 1),
	}
	m.life, m.stop = context.WithCancel(context.Background())
	m.mu.cfg = o.Config
	m.mu.uncleanable = make(map[string]map[topic.Partition]error)
	m.mu.lastOutcome = make(map[topic.Partition]*Outcome)
	return m
}

// Start starts the cleaner threads. All logs must be loaded, because checkpoint entries of unknown logs are dropped.
func (m *Manager) Start(logs Logs) {
	m.logs = logs
	m.dropUnknown()
	m.changing.Lock()
	defer m.changing.Unlock()
	m.startThreads(m.config())
}

// Close aborts all cleanings and waits for them to end. Pause and Resume still work afterwards.
func (m *Manager) Close() {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.mu.Lock()
	m.mu.closed = true
	m.mu.Unlock()
	m.stop()
	m.stopThreads()
	m.work.Wait()
}

func (m *Manager) config() Config {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.cfg
}

// Reconfigure applies new settings. If they differ from the current ones, it aborts the running cleanings and restarts
// the threads, as Kafka does. Enabled cannot be changed.
func (m *Manager) Reconfigure(c Config) {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.mu.Lock()
	c.Enabled = m.mu.cfg.Enabled
	same := c == m.mu.cfg
	running := m.mu.pool != nil && !m.mu.closed
	m.mu.cfg = c
	m.mu.Unlock()
	if same {
		return
	}
	if running {
		m.stopThreads() // before the rate changes, or they would continue at the new rate
	}
	m.throttle.SetRate(c.BytesPerSecond)
	m.maps.SetSize(c.DedupeBytes)
	if running {
		m.startThreads(c)
	}
}

// MapMemory returns the memory that running cleanings have reserved for their offset maps, and its limit.
func (m *Manager) MapMemory() (used, limit int64) { return m.maps.InUse(), m.maps.Size() }

// dropUnknown removes the checkpoint entries of logs that do not exist.
func (m *Manager) dropUnknown() {
	known := make(map[string]map[topic.Partition]bool)
	for l, dir := range m.logs.Placed() {
		if known[dir] == nil {
			known[dir] = make(map[topic.Partition]bool)
		}
		known[dir][l.Partition()] = true
	}
	for dir, logs := range known {
		m.checkpoints.retain(dir, func(p topic.Partition) bool { return logs[p] })
	}
}

// Pause suspends cleaning and retention of a log until Resume. It aborts the log's running task and waits for it to
// end. Pauses nest: each needs its own Resume.
func (m *Manager) Pause(p topic.Partition) { m.states.pause(p) }

// Resume undoes one call to Pause.
func (m *Manager) Resume(p topic.Partition) { m.states.resume(p) }

// Abort aborts the running task of a log and waits for it to end.
func (m *Manager) Abort(p topic.Partition) {
	m.states.pause(p)
	m.states.resume(p)
}

// Truncated lowers the checkpoint of a paused log that was truncated to offset, and writes the checkpoint file.
func (m *Manager) Truncated(dir string, p topic.Partition, offset int64) error {
	return m.checkpoints.lower(dir, p, offset)
}

// CopyState copies the checkpoint entry and the uncleanable mark of a paused log to the directory that the log moves
// to. The caller then calls Forget for the old directory.
func (m *Manager) CopyState(p topic.Partition, from, to string) error {
	m.mu.Lock()
	if reason, ok := m.mu.uncleanable[from][p]; ok {
		m.setUncleanableLocked(to, p, reason)
	}
	m.mu.Unlock()
	return m.checkpoints.carry(p, from, to)
}

// Forget drops the state of logs that were removed from a directory, and writes the directory's checkpoint file.
func (m *Manager) Forget(dir string, partitions ...topic.Partition) error {
	m.mu.Lock()
	for _, p := range partitions {
		delete(m.mu.uncleanable[dir], p)
		delete(m.mu.lastOutcome, p)
	}
	m.mu.Unlock()
	return m.checkpoints.forget(dir, partitions...)
}

// DirFailed drops the state of a directory that goes offline and aborts its tasks. It does not wait for them, because
// the disk may hang.
func (m *Manager) DirFailed(dir string, partitions ...topic.Partition) {
	m.checkpoints.dropDir(dir)
	m.mu.Lock()
	delete(m.mu.uncleanable, dir)
	for _, p := range partitions {
		delete(m.mu.lastOutcome, p)
	}
	m.mu.Unlock()
	for _, p := range partitions {
		m.states.abort(p)
	}
}

func (m *Manager) setUncleanableLocked(dir string, p topic.Partition, reason error) {
	if m.mu.uncleanable[dir] == nil {
		m.mu.uncleanable[dir] = make(map[topic.Partition]error)
	}
	m.mu.uncleanable[dir][p] = reason
}

// uncleanable returns the error for which a log was marked uncleanable, or nil.
func (m *Manager) uncleanable(dir string, p topic.Partition) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.uncleanable[dir][p]
}
