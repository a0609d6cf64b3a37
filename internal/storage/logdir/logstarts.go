package logdir

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A startsFile is the file gregor-log-starts of a directory. It does not exist until a log is tiered or its log start
// offset is above the base offset of its first segment.
type startsFile struct {
	// token is a channel of capacity 1 that locks the fields below. It is held across a sync while requests wait for
	// it, and waiting on a mutex would stop the virtual clock of tests.
	token    chan struct{}
	entries  map[topic.Partition]checkpoint.LogStart // the contents of the file; nil if it does not exist
	size     int64                                   // position of the next append; 0 if a rewrite must come first
	appended int                                     // entries appended since the last rewrite

	syncQueued atomic.Bool
}

// The file is rewritten after appendedMin appends, or after one append per entry if it has more entries than that.
const appendedMin = 4096

func (f *startsFile) lock() (unlock func()) {
	f.token <- struct{}{}
	return func() { <-f.token }
}

// offset returns the stored log start offset of a partition, or 0.
func (f *startsFile) offset(p topic.Partition) int64 {
	defer f.lock()()
	return f.entries[p].Offset
}

// logStartRaised stores a log start offset. Like a record, it survives a process crash immediately. It survives a power
// failure immediately if flush.messages is set, and otherwise after a background sync or SyncLogStarts.
func (m *Manager) logStartRaised(d *dir, l *commitlog.Log) error {
	hasFlushMessages := l.Config().FlushMessages != math.MaxInt64
	return m.storeLogStart(d, l, hasFlushMessages)
}

// tieringSwitched stores the start offset of a log whose tiering was switched on or off. A tiered log starts at its
// stored offset even if that is below its first segment, so a stale entry would bring deleted records back after a
// crash.
func (m *Manager) tieringSwitched(d *dir, l *commitlog.Log) {
	err := m.storeLogStart(d, l, false)
	if err != nil {
		m.logger.Warn("cannot store the log start offset; deleted remote records may reappear if the broker crashes before the next checkpoint",
			"partition", l.Partition(),
			"err", err)
	}
}

// SyncLogStarts makes the log start offsets of the partitions durable, with one sync per directory. It returns an error
// for each partition whose offset cannot be written or synced.
func (m *Manager) SyncLogStarts(partitions []topic.Partition) map[topic.Partition]error {
	results := make(map[*dir]error)
	failed := make(map[topic.Partition]error)
	for _, p := range partitions {
		e, ok := m.registry.entry(p)
		if !ok {
			continue
		}
		// On a full disk the offset may have been raised only in memory, and a crash would bring the records back.
		if err := e.log.ConfirmLogStart(); err != nil {
			failed[p] = err
			continue
		}
		if e.dir.starts.offset(p) == 0 { // there is no entry to sync, and the file may not exist
			continue
		}
		if _, synced := results[e.dir]; !synced {
			results[e.dir] = m.syncLogStarts(e.dir)
		}
		if err := results[e.dir]; err != nil {
			failed[p] = &commitlog.StorageError{Partition: p, Op: "store the log start offset", Err: err}
		}
	}
	return failed
}

func (m *Manager) syncLogStarts(d *dir) error {
	err := checkpoint.Sync(m.cfg.FS, d.file(checkpoint.LogStarts))
	if err != nil {
		m.failSoon(d, err)
	}
	return cmp.Or(err, d.failure()) // a concurrent sync may have consumed the error
}

// storeLogStart brings the entry of one log up to date, at a cost that does not depend on the number of logs.
func (m *Manager) storeLogStart(d *dir, l *commitlog.Log, durable bool) error {
	listed, err := m.appendLogStart(d, l)
	switch {
	case err != nil:
		return err
	case !listed: // nothing needs a sync
		return nil
	case durable:
		return m.syncLogStarts(d)
	case !d.starts.syncQueued.Swap(true): // one queued sync covers all appends before it
		m.enqueue(func() {
			// This precedes the sync, so that an append during the sync queues another one.
			d.starts.syncQueued.Store(false)
			_ = m.syncLogStarts(d) // it reports errors itself
		})
	}
	return nil
}

// appendLogStart appends the log's start offset to the file, or rewrites the file. listed reports whether the log has
// an entry that may still need a sync.
func (m *Manager) appendLogStart(d *dir, l *commitlog.Log) (listed bool, err error) {
	f := &d.starts
	p := l.Partition()
	defer f.lock()()
	if !m.registry.holds(d, l) {
		// The directory is offline, or the log was deleted. In that case the entry may belong to a new log.
		return false, d.failure()
	}
	start, needed := l.StoredLogStart()
	stored, listed := f.entries[p]
	switch {
	case listed && stored.Offset == start.Offset:
		return true, nil // the call that wrote the entry may not have synced it
	case !listed && !needed:
		// The first segment shows the offset. An existing entry is updated even then, because startup takes an offset
		// below the first segment for a sign of remote records.
		return false, nil
	}
	cannotAppend := f.size == 0
	hasGrown := f.appended >= max(appendedMin, len(f.entries))
	if cannotAppend || hasGrown {
		_, err := m.replaceLogStartsLocked(d)
		return false, err // a rewrite is already durable
	}
	f.size, err = checkpoint.AppendLogStart(m.cfg.FS, d.file(checkpoint.LogStarts), f.size, p, start)
	if err != nil {
		return false, err
	}
	f.entries[p] = start
	f.appended++
	return true, nil
}

// replaceLogStarts brings the whole file up to date, and returns the entries for Kafka's checkpoint.
func (m *Manager) replaceLogStarts(d *dir) (map[topic.Partition]int64, error) {
	defer d.starts.lock()()
	return m.replaceLogStartsLocked(d)
}

func (m *Manager) replaceLogStartsLocked(d *dir) (map[topic.Partition]int64, error) {
	f := &d.starts
	entries := make(map[topic.Partition]checkpoint.LogStart)
	for p, offset := range d.carriedOver(logStarts) { // first, because a log is registered before it is unparked
		// A log that is not open keeps its entry, whose topic ID and leader epoch apply only to the same offset.
		entries[p] = f.entries[p]
		if entries[p].Offset != offset {
			entries[p] = checkpoint.LogStart{Offset: offset, LeaderEpoch: -1}
		}
	}
	for _, e := range m.registry.allOf(d) {
		if start, needed := e.log.StoredLogStart(); needed {
			entries[e.log.Partition()] = start
		}
	}
	offsets := make(map[topic.Partition]int64, len(entries))
	for p, start := range entries {
		offsets[p] = start.Offset
	}
	same := func(a, b checkpoint.LogStart) bool { return a.Offset == b.Offset && a.TopicID == b.TopicID }
	needsNoFile := f.entries == nil && len(entries) == 0
	// Appended entries may not be synced yet, so a file that has any is rewritten even if its offsets are right.
	current := f.size > 0 && f.appended == 0 && maps.EqualFunc(f.entries, entries, same)
	if needsNoFile || current {
		return offsets, nil
	}
	if err := d.failure(); err != nil { // its logs may already have been removed from the registry
		return nil, err
	}
	size, err := checkpoint.WriteLogStarts(m.cfg.FS, d.file(checkpoint.LogStarts), entries)
	if err != nil {
		f.size = 0 // the error may have come after the rename
		return nil, err
	}
	f.entries = entries
	f.size = size
	f.appended = 0
	return offsets, nil
}

// resolveLogStarts reads gregor-log-starts at startup and uses it to correct the entries of Kafka's checkpoint in read.
// It reports whether the files must be rewritten.
func (m *Manager) resolveLogStarts(
	d *dir,
	live []FoundPartition,
	read offsets,
	configOf func(topic string) commitlog.Config,
) (stale bool, err error) {
	path := d.file(checkpoint.LogStarts)
	table, err := checkpoint.ReadLogStarts(m.cfg.FS, path)
	if vfs.FaultOf(err) == vfs.ProcessFault {
		// The file may be intact, and rebuilding it would lose its entries.
		return false, err
	}
	if err != nil {
		m.logger.Error("log start offsets file is corrupt; rebuilding it from "+checkpoint.LogStartOffsets,
			"file", path,
			"err", err)
	}
	stale = err != nil || table.Appended
	d.starts.entries = table.Entries
	if err != nil && table.Entries == nil {
		d.starts.entries = make(map[topic.Partition]checkpoint.LogStart) // not nil, because the file exists
	}
	// A stale file keeps the size 0, so that it is rewritten before the next append.
	if info, err := m.cfg.FS.Stat(path); err == nil && !stale {
		d.starts.size = info.Size()
	}
	unused := len(table.Entries) // the entry of a deleted log must not apply to a new one with its name
	for _, at := range live {
		p := at.Partition
		listed := read[logStarts][p]
		own, stored := table.Entries[p]
		if stored {
			unused--
		}
		start, err := table.Resolve(m.cfg.FS, checkpoint.FoundLog{
			Partition:     p,
			Dir:           at.Path,
			TopicID:       at.TopicID,
			LogStart:      listed,
			RecoveryPoint: read[recoveryPoints][p],
			Clean:         d.startedClean,
			// The configuration matters only if the files disagree.
			Tiered: own.Offset != listed && configOf(p.Topic).Tiered,
		})
		if vfs.FaultOf(err) == vfs.ProcessFault {
			return false, err
		}
		if err != nil { // loading the log reports the error; keep deleted records hidden
			start = max(listed, table.Entries[p].Offset)
		}
		corrected := start != listed
		lagsAfterCrash := !d.startedClean && listed < start // normal, because Kafka's file is written periodically
		if corrected && !lagsAfterCrash {
			m.logger.Error(checkpoint.LogStartOffsets+" is missing or corrupt; the log start offset is restored",
				"dir", d.path,
				"partition", p,
				"found", listed,
				"restored", start)
		}
		confirmsOwnEntry := stored && start == own.Offset // a tiered log also needs an entry of 0
		if corrected || confirmsOwnEntry {
			read[logStarts][p] = start
		}
		filesDisagree := corrected || start != own.Offset
		// Resolve ignores an entry with another topic ID, so the entry must get the ID of this log.
		otherTopic := start > 0 && own.TopicID != at.TopicID
		stale = stale || filesDisagree || otherTopic
	}
	return stale || unused > 0, nil
}

// deleteAllRecords durably advances the log start offset to the log end offset. A crash while the segments are removed
// then does not look like a loss of checkpointed records.
func (m *Manager) deleteAllRecords(e entry) error {
	// The log start offset cannot pass the high watermark, which SetHighWatermark limits to the log end offset.
	end := e.log.SetHighWatermark(math.MaxInt64)
	return errors.Join(e.log.IncrementLogStart(end), m.storeLogStart(e.dir, e.log, true))
}
