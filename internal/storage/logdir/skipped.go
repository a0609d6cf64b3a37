package logdir

import (
	"errors"
	"io/fs"
	"maps"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The file gregor-left-alone lists the partitions that the last successful startup skipped, so that the next startup
// does not need the operator's confirmation again. It has the format of an offset checkpoint and exists only while
// there are such partitions. Kafka ignores it. Instead of an offset, each entry records whether the log was clean when
// it was skipped, because the directory's clean-shutdown marker covers only the loaded logs.
const (
	skippedClean   = 0
	skippedUnclean = 1
)

// readSkipped reads the file. If it is corrupt, the lines that can be parsed are used, and all other logs of the
// directory are treated as unclean.
func (m *Manager) readSkipped(d *dir) (map[topic.Partition]int64, error) {
	list, err := checkpoint.ReadOffsets(m.cfg.FS, d.file(checkpoint.LeftAlone))
	if errors.Is(err, checkpoint.ErrCorrupt) {
		d.skippedCorrupt = true
		m.logger.Warn("list of skipped partitions is corrupt and will be rebuilt; all logs that it does not list are recovered",
			"file", d.file(checkpoint.LeftAlone),
			"read", len(list),
			"err", err)
		err = nil
	}
	d.skipped = list
	return list, err
}

// writeSkippedIfDue calls writeSkipped until that has succeeded once, because the disk may be full at startup.
func (m *Manager) writeSkippedIfDue(d *dir) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if !d.skippedDue.Load() {
		return nil
	}
	err := m.writeSkipped(d)
	d.skippedDue.Store(err != nil)
	return err
}

// writeSkipped updates the file to list the partitions that Load has skipped.
func (m *Manager) writeSkipped(d *dir) error {
	list := make(map[topic.Partition]int64)
	d.mu.Lock()
	for p, l := range d.mu.parked {
		if errors.Is(l.err, ErrSkipped) {
			list[p] = skippedClean
			if !d.isClean(p) {
				list[p] = skippedUnclean
			}
		}
	}
	d.mu.Unlock()
	switch {
	case maps.Equal(list, d.skipped) && !d.skippedCorrupt: // a corrupt file is replaced in any case
		return nil
	case len(list) > 0:
		return checkpoint.WriteOffsets(m.cfg.FS, d.file(checkpoint.LeftAlone), list)
	}
	err := m.cfg.FS.Remove(d.file(checkpoint.LeftAlone))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return m.cfg.FS.SyncDir(d.path)
}

// isClean reports whether a log was closed cleanly before this startup.
func (d *dir) isClean(p topic.Partition) bool {
	state, listed := d.skipped[p]
	if !listed {
		// An unreadable line of gregor-left-alone may have listed this log as unclean.
		return d.startedClean && !d.skippedCorrupt
	}
	// The clean-shutdown marker does not cover a log that was skipped.
	return d.startedClean && state == skippedClean
}
