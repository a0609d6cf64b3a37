package logdir

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A checkpointKind is one of the offset checkpoints that the manager keeps.
type checkpointKind int

const (
	recoveryPoints checkpointKind = iota
	logStarts
	highWatermarks
	checkpointKinds
)

// allCheckpoints lists the log start offsets last. When a log restarts below its old start offset and the broker
// crashes between the writes, the old start offset explains a high watermark that was not lowered yet.
var allCheckpoints = []checkpointKind{recoveryPoints, highWatermarks, logStarts}

var checkpointNames = [checkpointKinds]string{
	recoveryPoints: checkpoint.RecoveryPoints,
	logStarts:      checkpoint.LogStartOffsets,
	highWatermarks: checkpoint.HighWatermarks,
}

// offsets holds the content of the checkpoints of one directory.
type offsets [checkpointKinds]map[topic.Partition]int64

func (o *offsets) forget(p topic.Partition) {
	for _, entries := range o {
		delete(entries, p)
	}
}

// partitions returns the partitions that have an entry in any checkpoint.
func (o *offsets) partitions() []topic.Partition {
	set := make(map[topic.Partition]bool)
	for _, entries := range o {
		for p := range entries {
			set[p] = true
		}
	}
	return slices.Collect(maps.Keys(set))
}

// offsetOf returns the offset of a log that this kind of checkpoint records.
func (k checkpointKind) offsetOf(l *commitlog.Log) int64 {
	switch k {
	case recoveryPoints:
		return l.RecoveryPoint()
	case logStarts:
		return l.Offsets().LogStart
	default:
		// After a truncation the log can end with a gap. Recovery would take a checkpoint in that gap for a sign of
		// missing records.
		return min(l.Offsets().HighWatermark, l.DataEnd())
	}
}

// entryOfLocked returns the checkpoint entry for a log of the directory. The caller must hold d.writing.
func (d *dir) entryOfLocked(k checkpointKind, l *commitlog.Log) int64 {
	offset := k.offsetOf(l)
	limit, truncating := d.truncating[l]
	if truncating && k != logStarts { // a lower log start offset would bring deleted records back
		return min(offset, limit)
	}
	return offset
}

// current returns the entries that a checkpoint should have now. Log start offsets are listed only if they differ from
// the base offset of the first segment, and current stores them in gregor-log-starts first.
func (m *Manager) current(d *dir, k checkpointKind) (map[topic.Partition]int64, error) {
	if k == logStarts {
		return m.replaceLogStarts(d)
	}
	// In this order no log is missed, because a log is registered before it is unparked.
	carried := d.carriedOver(k)
	logs := m.registry.allOf(d)
	entries := make(map[topic.Partition]int64, len(carried)+len(logs))
	maps.Copy(entries, carried)
	for _, e := range logs {
		entries[e.log.Partition()] = d.entryOfLocked(k, e.log)
	}
	return entries, nil
}

// carriedOver returns the checkpoint entries from startup of the partitions that have no open log.
func (d *dir) carriedOver(k checkpointKind) map[topic.Partition]int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	entries := make(map[topic.Partition]int64)
	for p, offset := range d.mu.found[k] {
		if _, parked := d.mu.parked[p]; parked || d.mu.missing[p] {
			entries[p] = offset
		}
	}
	return entries
}

// writeCheckpoint writes one checkpoint file, unless it is already up to date.
func (m *Manager) writeCheckpoint(d *dir, k checkpointKind) error { return m.writeCheckpoints(d, k) }

func (m *Manager) writeCheckpoints(d *dir, kinds ...checkpointKind) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	return m.writeCheckpointsLocked(d, kinds...)
}

func (m *Manager) writeCheckpointsLocked(d *dir, kinds ...checkpointKind) error {
	for _, k := range kinds {
		if err := m.writeCheckpointLocked(d, k); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) writeCheckpointLocked(d *dir, k checkpointKind) error {
	if m.isCurrentLocked(d, k) {
		return d.failure()
	}
	entries, err := m.current(d, k)
	// The logs of a failed directory may no longer be registered, and the file would lose their entries.
	if err := cmp.Or(d.failure(), err); err != nil {
		return err
	}
	contentsKnown := d.written[k] != nil // maps.Equal takes nil for an empty file
	if contentsKnown && maps.Equal(d.written[k], entries) {
		return nil
	}
	return m.storeCheckpointLocked(d, k, entries)
}

func (m *Manager) storeCheckpointLocked(d *dir, k checkpointKind, entries map[topic.Partition]int64) error {
	d.written[k] = nil // an error may come after the rename
	if err := checkpoint.WriteOffsets(m.cfg.FS, d.file(checkpointNames[k]), entries); err != nil {
		return err
	}
	d.written[k] = entries
	return nil
}

// isCurrentLocked reports whether a checkpoint is known to list exactly the open logs with their offsets.
func (m *Manager) isCurrentLocked(d *dir, k checkpointKind) bool {
	written := d.written[k]
	if k == logStarts {
		return false // it lists only some logs, and gregor-log-starts may need a rewrite too
	}
	if written == nil {
		return false // the contents of the file are unknown
	}
	if len(d.carriedOver(k)) > 0 || len(m.registry.allFutures(d)) > 0 {
		return false // the comparison below covers only live logs
	}
	logs := m.registry.entriesOf(d)
	return len(logs) == len(written) && !slices.ContainsFunc(logs, func(e entry) bool {
		offset, ok := written[e.log.Partition()]
		return !ok || offset != d.entryOfLocked(k, e.log)
	})
}

// writeAllCheckpoints brings Kafka's checkpoint files completely up to date, including pending truncations and
// deletions.
func (m *Manager) writeAllCheckpoints(d *dir) error {
	if err := m.writeCheckpoints(d, allCheckpoints...); err != nil {
		return err
	}
	return errors.Join(m.foldTruncations(d), m.dropAllEntries(d), m.writeSkippedIfDue(d))
}

// checkpointCopy stores what a complete copy needs to become the live log. Its recovery point and high watermark wait
// for the periodic checkpoints, unless it has corrupt ranges, which recovery would otherwise mistake for torn writes.
func (m *Manager) checkpointCopy(e entry) error {
	if len(e.log.Quarantine()) > 0 {
		return m.writeCheckpoints(e.dir, allCheckpoints...)
	}
	return errors.Join(m.storeLogStart(e.dir, e.log, true), m.lowerCheckpoints(e))
}

// checkpointAll writes one kind of checkpoint in every online directory.
func (m *Manager) checkpointAll(k checkpointKind) {
	for _, d := range m.dirs.online() {
		m.checkpointDir(d, k)
	}
}

// checkpointDir writes one kind of checkpoint. A disk error takes the directory offline.
func (m *Manager) checkpointDir(d *dir, k checkpointKind) {
	err := errors.Join(m.foldTruncations(d), m.refreshCheckpoint(d, k), m.writeSkippedIfDue(d))
	if err == nil && k == recoveryPoints {
		err = m.refreshMarker(d)
	}
	if err != nil {
		m.failSoon(d, err)
	}
}

// refreshCheckpoint is writeCheckpoint for the periodic tasks. It usually visits only the logs that have changed.
func (m *Manager) refreshCheckpoint(d *dir, k checkpointKind) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	changed, removed := m.registry.changes.Since(&d.refreshed[k])
	entries := d.written[k]
	// The loop below only updates known entries in place. It cannot drop the entry of a removed log, and it does not
	// maintain gregor-log-starts. For an offline directory, writeCheckpointLocked returns the error.
	startsChanged := k == logStarts && len(changed) > 0
	needsAllLogs := entries == nil || removed || startsChanged
	if needsAllLogs || d.failure() != nil {
		err := m.writeCheckpointLocked(d, k)
		if err != nil {
			d.refreshed[k] = 0 // the next call must see the same changes again
		}
		return err
	}
	stale := false
	for _, l := range changed {
		if m.registry.holds(d, l) { // changed has the logs of all directories
			old, listed := entries[l.Partition()]
			offset := d.entryOfLocked(k, l)
			entries[l.Partition()] = offset
			if !listed || offset != old {
				stale = true
			}
		}
	}
	if !stale {
		return nil
	}
	return m.storeCheckpointLocked(d, k, entries)
}

// readCheckpoint reads a checkpoint file at startup. Lines that cannot be parsed are ignored, because recovery
// compensates for missing entries. A lack of descriptors or memory is an error, because the entries must not be lost.
func (m *Manager) readCheckpoint(d *dir, k checkpointKind) (map[topic.Partition]int64, error) {
	path := d.file(checkpointNames[k])
	entries, err := checkpoint.ReadOffsets(m.cfg.FS, path)
	if vfs.FaultOf(err) == vfs.ProcessFault {
		return nil, err
	}
	if err != nil {
		m.logger.Error("checkpoint file is corrupt; entries that cannot be read are treated as offset 0",
			"file", path,
			"read", len(entries),
			"err", err)
	}
	return entries, nil
}
