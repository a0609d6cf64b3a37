package logdir

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Status reports whether a directory accepts writes.
type Status struct {
	Path      string
	ID        uuid.UUID
	HoldsLogs bool  // false for a metadata.log.dir that is not one of log.dirs
	Err       error // why the directory is offline, or nil
	Full      bool  // free space is below gregor.disk.reserve.bytes
}

// Statuses returns the status of each directory, including the metadata directory. It does not access the disks, and
// its cost does not depend on the number of logs.
func (m *Manager) Statuses() []Status {
	list := make([]Status, len(m.dirs))
	for i, d := range m.dirs {
		list[i] = Status{
			Path:      d.path,
			ID:        d.id,
			HoldsLogs: d.holdsLogs,
			Err:       errors.Unwrap(d.failure()),
			Full:      d.holdsLogs && d.space.Full(),
		}
	}
	return list
}

// WatchSpace keeps Status.Full up to date until ctx ends. It is for a node without logs, which does not call Start.
func (m *Manager) WatchSpace(ctx context.Context) {
	if m.cfg.DiskReserve > 0 {
		m.space().watch(ctx)
	}
}

// OnlineDataDirs returns the paths of the directories that hold logs and have not failed.
func (m *Manager) OnlineDataDirs() (paths []string) {
	for _, d := range m.Statuses() {
		if d.HoldsLogs && d.Err == nil {
			paths = append(paths, d.Path)
		}
	}
	return paths
}
