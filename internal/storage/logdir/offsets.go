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
		return min(l.Offsets().HighWatermark, l.DataEnd())
	}
}

// current returns the entries that a checkpoint should have now. Log start offsets are listed only if they differ from
// the base offset of the first segment, and current stores them in gregor-log-starts first.
func (m *Manager) current(d *dir, k checkpointKind) (map[topic.Partition]int64, error) {
	if k == logStarts {
		return m.replaceLogStarts(d)
	}
	carried, logs := d.carriedOver(k), m.registry.allOf(d)
	entries := make(map[topic.Partition]int64, len(carried)+len(logs))
	maps.Copy(entries, carried)
	for _, e := range logs {
		entries[e.log.Partition()] = k.offsetOf(e.log)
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
	if err := cmp.Or(d.failure(), err); err != nil { // the logs of a failed directory may no longer be registered
		return err
	}
	if d.written[k] != nil && maps.Equal(d.written[k], entries) {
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
	if k == logStarts || written == nil || len(d.carriedOver(k)) > 0 || len(m.registry.allFutures(d)) > 0 {
		return false
	}
	logs := m.registry.entriesOf(d)
	return len(logs) == len(written) && !slices.ContainsFunc(logs, func(e entry) bool {
		offset, ok := written[e.log.Partition()]
		return !ok || offset != k.offsetOf(e.log)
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
	if err := errors.Join(m.foldTruncations(d), m.refreshCheckpoint(d, k), m.writeSkippedIfDue(d)); err != nil {
		m.failSoon(d, err)
	}
}

// refreshCheckpoint is writeCheckpoint for the periodic tasks. It usually visits only the logs that have changed.
func (m *Manager) refreshCheckpoint(d *dir, k checkpointKind) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	changed, removed := m.registry.changes.Since(&d.refreshed[k])
	entries, stale := d.written[k], false
	if entries == nil || removed || k == logStarts && len(changed) > 0 || d.failure() != nil {
		err := m.writeCheckpointLocked(d, k)
		if err != nil {
			d.refreshed[k] = 0
		}
		return err
	}
	for _, l := range changed {
		if m.registry.holds(d, l) {
			old, listed := entries[l.Partition()]
			offset := k.offsetOf(l)
			entries[l.Partition()], stale = offset, stale || !listed || offset != old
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
		m.logger.Error("checkpoint file is corrupt; entries that cannot be read are treated as offset 0", "file", path, "read", len(entries), "err", err)
	}
	return entries, nil
}
