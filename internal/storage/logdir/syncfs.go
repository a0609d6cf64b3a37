package logdir

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A fileSystem is the file system of a log directory, if one call can make all of its files durable and reports every
// failed write (docs/decisions/0009).
type fileSystem interface {
	// holds reports whether a partition's directory is on this file system. It may be a symbolic link or a mount point.
	holds(dir string) bool
	// sync makes all files durable. It fails if any write has failed since the directory was locked.
	sync() error
}

// sharedSyncLogs is the number of written logs from which a shutdown syncs the whole file system instead of several
// files for each log. With fewer logs, it is not worth waiting for the data of other programs.
const sharedSyncLogs = 250

// sharesSync reports whether the logs are to be closed with one sync of the file system.
func (d *dir) sharesSync(entries []entry) bool {
	if d.fileSystem == nil {
		return false
	}
	written := 0
	for i := 0; i < len(entries) && written < sharedSyncLogs; i++ {
		if entries[i].log.CloseSyncs() {
			written++
		}
	}
	return written == sharedSyncLogs
}

// syncClosed syncs the file system for the logs that were closed without syncs, which deferred marks. Their recovery
// points advance only if that succeeds.
func (m *Manager) syncClosed(d *dir, entries []entry, deferred []bool) error {
	err := d.fileSystem.sync()
	for i, e := range entries {
		switch {
		case !deferred[i]:
		case err == nil:
			e.log.MarkSynced()
		default:
			m.discardFailedWrites(e.log)
		}
	}
	return err
}

// discardFailedWrites syncs the segments that the next startup will recover. If the sync of a file fails, vfs drops its
// cached pages, so that recovery reads what the disk really holds.
func (m *Manager) discardFailedWrites(l *commitlog.Log) {
	segments := l.Segments()
	for i, s := range segments {
		isActive := i == len(segments)-1
		if isActive || segments[i+1].BaseOffset > l.RecoveryPoint() {
			path := filepath.Join(l.Dir(), segment.Name(s.BaseOffset, segment.LogFile, ""))
			_ = checkpoint.Sync(m.cfg.FS, path) // the caller already returns the error of the shared sync
		}
	}
}
