package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// TruncateTo truncates a log to an offset. No checkpoint is above its new end afterwards.
func (m *Manager) TruncateTo(p topic.Partition, offset int64) error {
	stays := func(e entry) (int64, error) { return e.log.Offsets().TruncationEnd(offset), nil }
	return m.truncate(p, offset, stays, func(l *commitlog.Log) error { return l.TruncateTo(offset) })
}

// TruncateFullyAndStartAt empties a log, which continues at an offset.
func (m *Manager) TruncateFullyAndStartAt(p topic.Partition, offset int64) error {
	stays := func(e entry) (int64, error) {
		// If the stored log start offset is the log end offset, a crash during the truncation cannot look like data
		// loss, and the checkpoints need not be lowered. In all other cases they are lowered to 0.
		end := e.log.Offsets().End
		movesForward := offset >= end
		if movesForward && m.deleteAllRecords(e) == nil {
			return end, nil
		}
		return 0, nil
	}
	return m.truncate(p, offset, stays, func(l *commitlog.Log) error { return l.TruncateFullyAndStartAt(offset) })
}

// RestartAfter empties a tiered log, which continues after its remote records.
func (m *Manager) RestartAfter(p topic.Partition, r commitlog.RemoteState) error {
	// Validate first, because the next step destroys the local records.
	if err := r.Validate(); err != nil {
		return fmt.Errorf("%v: %w", p, err)
	}
	// This stores the log start offset first, because the files of the restarted log do not show it.
	if err := m.TruncateFullyAndStartAt(p, r.LogStart); err != nil {
		return err
	}
	stays := func(entry) (int64, error) { return r.LogStart, nil }
	return m.truncate(p, r.End, stays, func(l *commitlog.Log) error { return l.RestartAfter(r) })
}

// truncate lowers the checkpoints before any record is removed, so that a crash does not look like data loss. prepare
// runs first, and returns an offset below which the log end offset never drops during the truncation.
func (m *Manager) truncate(
	p topic.Partition,
	offset int64,
	prepare func(entry) (int64, error),
	truncate func(*commitlog.Log) error,
) error {
	// The cleaner must not replace segments while they are truncated.
	m.cfg.Cleaner.Pause(p)
	defer m.cfg.Cleaner.Resume(p)
	unlock := m.mover.steps.lock(p) // the future log is truncated together with the live log
	defer unlock()
	e, ok := m.registry.entry(p)
	if !ok {
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	stays, err := prepare(e)
	if err != nil {
		return err
	}
	release := e.limitCheckpoints(stays)
	defer release()
	e.log.PrepareTruncation(stays)
	// If this fails, the records stay. Recovery would otherwise report them as lost, because the checkpoints cover
	// them.
	if err := m.lowerCheckpoints(e); err != nil {
		m.failSoon(e.dir, err)
		return err
	}
	if err := truncate(e.log); err != nil {
		return err
	}
	if future, ok := m.registry.future(p); ok {
		err := m.mover.followTruncation(e.log, future.log, truncate)
		if err != nil {
			// The error is not returned, because the live log is truncated and only the future log has failed.
			m.logger.Warn("cannot truncate the future log of a move", "partition", p, "err", err)
		}
	}
	// With a cleaner checkpoint above the new end, compaction would take the next records for clean.
	err = m.cfg.Cleaner.Truncated(e.dir.path, p, offset)
	if err == nil {
		// The truncation may have lowered the offsets further: it removes a batch as a whole, and can lower the log
		// start offset.
		err = m.lowerCheckpoints(e)
	}
	if err != nil {
		m.failSoon(e.dir, err)
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(e.checkCheckpointsWithinLog())
	}
	return nil
}

// limitCheckpoints keeps the checkpointed recovery point and high watermark of a log at or below limit until release is
// called. Until the records are removed, a flush can raise the log's recovery point again, and a checkpoint would
// otherwise store it.
func (e entry) limitCheckpoints(limit int64) (release func()) {
	d := e.dir
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.truncating == nil {
		d.truncating = make(map[*commitlog.Log]int64)
	}
	d.truncating[e.log] = limit
	return func() {
		d.writing.Lock()
		defer d.writing.Unlock()
		delete(d.truncating, e.log)
		e.log.MarkChanged() // the periodic checkpoints visit only the logs that have changed
	}
}

// checkCheckpointsWithinLog checks that no checkpoint entry of a log, as the next startup would read it, is above the
// log end offset. Recovery would report the offsets in between as lost. The log must not be truncated concurrently.
func (e entry) checkCheckpointsWithinLog() error {
	d := e.dir
	if !d.writing.TryLock() {
		return nil // a check must not wait for the disk
	}
	defer d.writing.Unlock()
	p := e.log.Partition()
	end := e.log.Offsets().End
	if limit, limited := d.truncations.limits[p]; limited && limit <= end {
		return nil
	}
	for _, k := range allCheckpoints {
		if stored := d.written[k][p]; stored > end {
			return fmt.Errorf("%v: %s has offset %d, but the log ends at %d",
				p, d.file(checkpointNames[k]), stored, end)
		}
	}
	return nil
}

// truncations is the file gregor-truncations of a directory. dir.writing guards it.
type truncations struct {
	limits   map[topic.Partition]int64 // the contents of the file; nil if it does not exist
	size     int64
	rewrites int // rewrites by lowerCheckpoints since the last periodic checkpoint
}

// rewritesMax is how many truncations between two periodic checkpoints rewrite Kafka's checkpoint files, which lets
// Kafka open the directory directly after a crash. Further truncations are appended to gregor-truncations, because one
// rewrite per log would have quadratic cost.
const rewritesMax = 8

// lowerCheckpoints ensures that no checkpointed offset of a log is above the log's actual offset. A lower one is safe
// and is left for the periodic checkpoint, except for the log start offset of a tiered log.
func (m *Manager) lowerCheckpoints(e entry) error {
	if err := m.lowerKafkaCheckpoints(e); err != nil {
		return err
	}
	stored := e.dir.starts.offset(e.log.Partition())
	start := e.log.Offsets().LogStart
	if stored == start {
		return nil
	}
	// A tiered log starts at its stored offset even if that is below its first segment, so a low entry would bring
	// deleted records back after a crash. An entry that is too high would hide records of any log.
	if stored < start && !e.log.Tiered() {
		return nil
	}
	return m.storeLogStart(e.dir, e.log, true)
}

func (m *Manager) lowerKafkaCheckpoints(e entry) error {
	d := e.dir
	p := e.log.Partition()
	d.writing.Lock()
	defer d.writing.Unlock()
	if err := d.failure(); err != nil {
		return err
	}
	limit, limited := d.truncations.limits[p]
	lowest := int64(math.MaxInt64)
	var tooHigh []checkpointKind
	for _, k := range allCheckpoints {
		offset := d.entryOfLocked(k, e.log)
		if d.written[k] == nil { // the file's contents are unknown
			if err := m.writeCheckpointLocked(d, k); err != nil {
				return err
			}
		}
		// Startup applies a limit in gregor-truncations to the entry, so an entry with a low limit is harmless.
		alreadyLimited := limited && limit <= offset
		if d.written[k][p] > offset && !alreadyLimited {
			tooHigh = append(tooHigh, k)
			lowest = min(lowest, offset)
		}
	}
	switch {
	case len(tooHigh) == 0:
		return nil
	case d.truncations.rewrites < rewritesMax:
		// Kafka does not read gregor-truncations, so the first few truncations rewrite its files.
		d.truncations.rewrites++
		return m.writeCheckpointsLocked(d, tooHigh...)
	}
	return m.appendTruncationLocked(d, p, lowest)
}

// appendTruncationLocked durably adds a limit to gregor-truncations. The caller must hold d.writing.
func (m *Manager) appendTruncationLocked(d *dir, p topic.Partition, limit int64) error {
	t := &d.truncations
	path := d.file(checkpoint.Truncations)
	if t.limits == nil {
		// This precedes the write, so that foldTruncations also removes a file that a failed write has left.
		t.limits = make(map[topic.Partition]int64)
	}
	size, err := checkpoint.AppendTruncation(m.cfg.FS, path, t.size, p, limit)
	if err == nil {
		err = checkpoint.Sync(m.cfg.FS, path)
	}
	if err == nil && t.size == 0 { // the file is new, so its name must become durable too
		err = m.cfg.FS.SyncDir(d.path)
	}
	if err == nil {
		t.limits[p] = limit
		t.size = size
	}
	return err
}

// foldTruncations writes the checkpoints and removes gregor-truncations, if that file exists.
func (m *Manager) foldTruncations(d *dir) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.truncations.limits == nil {
		d.truncations.rewrites = 0
		return nil
	}
	// The checkpoints come first, because only the limits make their old entries harmless.
	if err := m.writeCheckpointsLocked(d, allCheckpoints...); err != nil {
		return err
	}
	err := m.cfg.FS.Remove(d.file(checkpoint.Truncations))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.truncations = truncations{}
	return m.cfg.FS.SyncDir(d.path)
}

// readTruncations applies a gregor-truncations file that a crash has left to the checkpoint entries in read. After a
// clean shutdown the file is stale, because Kafka must have run since it was written.
func (m *Manager) readTruncations(d *dir, read offsets) error {
	limits, err := checkpoint.ReadTruncations(m.cfg.FS, d.file(checkpoint.Truncations))
	if limits == nil { // the file is missing or cannot be read
		return err
	}
	if !d.startedClean {
		for _, entries := range read {
			checkpoint.ApplyTruncations(entries, limits)
		}
	}
	d.truncations.limits = make(map[topic.Partition]int64) // so that foldTruncations removes the file
	return nil
}
