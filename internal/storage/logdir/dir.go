package logdir

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A dir is a log directory, or a metadata.log.dir that is not one of log.dirs.
type dir struct {
	path      string
	absolute  string    // path made absolute
	holdsLogs bool      // false if it holds only the metadata log
	id        uuid.UUID // set by Open; zero if the directory was offline then
	lock      io.Closer // set by Open; released when the directory goes offline, or by Close
	onHost    bool      // set by Open: the directory is not in memory

	fileSystem fileSystem // set by Load and valid as long as lock; nil if it cannot be synced as a whole

	found   FoundDir // the state in which Open found it
	listing listing  // read by Open and consumed by Load

	meta    checkpoint.MetaProperties // the intended contents of meta.properties
	metaDue bool                      // meta has not been written yet

	skipped        map[topic.Partition]int64 // the contents of gregor-left-alone at startup
	skippedCorrupt bool                      // part of that file could not be parsed
	skippedDue     atomic.Bool               // that file is yet to be updated

	cordoned atomic.Bool // accepts no new logs

	disk  commitlog.Disk
	space *diskspace.Dir
	meter loadMeter

	// Set by Load for Close: whether the clean-shutdown marker existed, and its broker epoch.
	startedClean bool
	tornTails    bool // see commitlog.Options.TornTails
	brokerEpoch  int64

	// mu guards the state of the directory. It is never held across I/O.
	//
	// Invariant: err, listed and loaded are never reset, so a directory stays offline until the broker restarts. loaded
	// implies listed.
	mu struct {
		sync.Mutex
		err    error // the *DirError that took the directory offline, or nil
		listed bool  // Load has read the checkpoints and filled parked
		loaded bool  // Load has finished
		// parked holds the partitions that have a directory here but no open log: those that are not loaded yet,
		// corrupt or skipped, and future logs. Their checkpoint entries are preserved.
		parked map[topic.Partition]parkedLog
		// missing holds the partitions that the checkpoints list but that have no directory. Their entries are kept
		// until they are recreated.
		missing map[topic.Partition]bool
		// gone counts, by partition, the departures whose checkpoint entries may not be dropped yet. See dropEntries.
		gone  map[topic.Partition]int
		found offsets // the checkpoint entries that were read at startup
		// stale is set if the checkpoint files list partitions that are gone.
		stale bool
		// tooHigh is set if an offset in the checkpoint files is above that of its log.
		tooHigh bool
		// tooLow is set if a log that was closed cleanly has a higher recovery point than the checkpoint file.
		tooLow bool
		states cleanStates // the states of the logs at the last clean shutdown
	}

	logCount int // open logs plus logs being created; guarded by registry.mu

	// changing is read-locked, across file operations, by each operation that changes a partition in this directory. It
	// is write-locked to close the directory or take it offline. See enter.
	changing sync.RWMutex

	// writing is held while checkpoint files are written. It guards written, refreshed, truncations and truncating.
	writing     sync.Mutex
	written     offsets                           // the contents of the checkpoint files; nil where they are unknown
	refreshed   [checkpointKinds]commitlog.Cursor // the changes that written is known to include
	truncations truncations
	truncating  map[*commitlog.Log]int64 // see limitCheckpoints

	// nextDrop is when the removal of deleted partitions may next rewrite the checkpoints. mu guards it.
	nextDrop time.Time

	marker startMarker

	// journal is disk.Journal for the goroutines that may run before Load has set that.
	journal      atomic.Pointer[journal.Journal]
	setAsideEnds map[topic.Partition]int64 // set by Load; see commitlog.Options.SetAsideEnd

	starts startsFile
	// startsStale is set by Load if the files of log start offsets disagree.
	startsStale bool
}

// failure returns why the directory is offline, or nil.
func (d *dir) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.err
}

// setFailure marks the directory as offline and reports whether it was online before.
func (d *dir) setFailure(cause error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.err != nil {
		return false
	}
	d.mu.err = &DirError{d.path, cause}
	return true
}

// A parkedLog is a partition directory whose log is not open.
type parkedLog struct {
	path string
	err  error // why the log is not open
}

func (d *dir) park(p topic.Partition, path string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.parked[p] = parkedLog{path, err}
}

// unpark forgets a parked or missing partition, including its checkpoint entries from startup.
func (d *dir) unpark(p topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unparkLocked(p)
}

func (d *dir) unparkLocked(p topic.Partition) {
	delete(d.mu.parked, p)
	delete(d.mu.missing, p)
	d.mu.found.forget(p)
}

// isMissing reports whether the partition's directory was missing at startup and has not been recreated.
func (d *dir) isMissing(p topic.Partition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.missing[p]
}

// loaded unparks the partition of a log that was opened, and records whether a checkpoint disagrees with the log.
func (d *dir) loaded(l *commitlog.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := l.Partition()
	o := l.Offsets()
	recoveryPointTooHigh := d.mu.found[recoveryPoints][p] > l.RecoveryPoint()
	highWatermarkTooHigh := d.mu.found[highWatermarks][p] > o.End
	logStartTooHigh := d.mu.found[logStarts][p] > o.LogStart
	if recoveryPointTooHigh || highWatermarkTooHigh || logStartTooHigh {
		// correctCheckpoints rewrites the files, because such an entry would look valid once the log has grown.
		d.mu.tooHigh = true
	}
	if d.mu.found[recoveryPoints][p] < l.RecoveryPoint() {
		d.mu.tooLow = true
	}
	d.unparkLocked(p)
}

func (d *dir) parked(p topic.Partition) (parkedLog, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l, ok := d.mu.parked[p]
	return l, ok
}

// unlock releases the directory's lock file.
func (d *dir) unlock() error {
	if d.lock == nil {
		return nil
	}
	err := d.lock.Close()
	d.lock = nil
	return err
}

// A Dir describes a log directory.
type Dir struct {
	Path     string    // as it is configured
	Absolute string    // the path by which clients know the directory
	ID       uuid.UUID // zero if the directory was already offline at startup
	Online   bool
	Cordoned bool             // accepts no new logs
	Err      error            // why it is offline, or nil
	Logs     []*commitlog.Log // in no particular order
	// Futures are the future logs of partitions that are moving to this directory.
	Futures []Future

	fs vfs.FS
}

// A Future is the copy of a partition that is being moved to another directory.
type Future struct {
	Log *commitlog.Log
	Lag int64 // how many offsets it lags behind the current log
}

// Space returns the total and free bytes of the directory's file system.
func (d *Dir) Space() (total, free int64, err error) { return d.fs.Space(d.Path) }

// Dirs describes the log directories, in the order of the configuration.
func (m *Manager) Dirs() []Dir { return m.dirsWith(m.registry.entries(), m.registry.allFutures(nil)) }

// DirsWith is like Dirs, but lists only the logs of the given partitions, which must be distinct.
func (m *Manager) DirsWith(partitions []topic.Partition) []Dir {
	current := make([]entry, 0, len(partitions))
	var future []entry
	for _, p := range partitions {
		if e, ok := m.registry.entry(p); ok {
			current = append(current, e)
		}
		if e, ok := m.registry.future(p); ok {
			future = append(future, e)
		}
	}
	return m.dirsWith(current, future)
}

func (m *Manager) dirsWith(current, future []entry) []Dir {
	logs := make(map[*dir][]*commitlog.Log)
	for _, e := range current {
		logs[e.dir] = append(logs[e.dir], e.log)
	}
	futures := make(map[*dir][]Future)
	for _, e := range future {
		if live := m.Log(e.log.Partition()); live != nil {
			lag := max(0, live.Offsets().End-e.log.Offsets().End)
			futures[e.dir] = append(futures[e.dir], Future{Log: e.log, Lag: lag})
		}
	}
	var list []Dir
	for _, d := range m.dirs {
		if d.holdsLogs {
			err := d.failure()
			list = append(list, Dir{
				Path:     d.path,
				Absolute: d.absolute,
				ID:       d.id,
				Online:   err == nil,
				Cordoned: d.cordoned.Load(),
				Err:      errors.Unwrap(err),
				Logs:     logs[d],
				Futures:  futures[d],
				fs:       m.cfg.FS,
			})
		}
	}
	return list
}
