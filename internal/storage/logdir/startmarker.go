package logdir

import (
	"errors"
	"io/fs"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// The start marker is an empty gregor-clean-state. It tells the startup after a crash that no log of the directory has
// deleted segments without first writing its leader epochs, so that these show missing segments. Earlier releases write
// the epochs later. They remove a file of this name at startup, so the marker does not outlast a rollback.

// takeCleanState invalidates the clean state, and reports the same as removeCleanState. If the leader epochs are
// reliable, it leaves the start marker, so that they stay so after a crash during this startup.
func (m *Manager) takeCleanState(d *dir) bool {
	info, err := m.cfg.FS.Stat(d.file(checkpoint.CleanState))
	if err == nil && info.Size() == 0 { // the file is the start marker of the last run, and stays
		d.disk.EpochsShowStart.Store(true)
		return true
	}
	if !m.removeCleanState(d) {
		return false
	}
	_, err = m.cfg.FS.Stat(d.cleanShutdown())
	if err == nil { // every release, and Kafka, writes the leader epochs at a clean shutdown
		m.writeStartMarker(d)
	}
	return true
}

// writeStartMarker creates the marker, unless a log has failed to write its leader epochs. It is not synced, because
// its loss only disables a check.
func (m *Manager) writeStartMarker(d *dir) {
	if !d.holdsLogs {
		return
	}
	if d.starts.staleEpochs.Load() {
		return // with the marker, the next startup would report deleted segments as lost
	}
	alreadyMarked := d.disk.EpochsShowStart.Swap(true)
	if alreadyMarked {
		return
	}
	if err := writeHint(m.cfg.FS, d.file(checkpoint.CleanState), nil); err != nil {
		m.logger.Warn("cannot create a marker file; a startup after a crash will not detect that a log's oldest segments are missing",
			"file", d.file(checkpoint.CleanState),
			"err", err)
	}
}

// removeStartMarker durably removes the marker for the rest of this run. That also works on a full disk.
func (m *Manager) removeStartMarker(d *dir) error {
	d.starts.staleEpochs.Store(true)
	d.disk.EpochsShowStart.Store(false)
	err := m.cfg.FS.Remove(d.file(checkpoint.CleanState))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return m.cfg.FS.SyncDir(d.path)
}
