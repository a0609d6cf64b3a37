package logdir

import (
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// readPreviousEpoch returns the broker epoch of the last clean shutdown, or unknownEpoch. The broker needs it before
// Load, because it registers first. By presenting that epoch the broker asserts that it has lost no records, and so
// stays eligible for leadership (KIP-966).
func (m *Manager) readPreviousEpoch() int64 {
	dirs := m.dirs.online()
	present := map[topic.Partition]bool{}
	for _, d := range dirs {
		// A marker that cannot be read counts as none here. Load reports the error.
		d.startedClean, d.brokerEpoch, _ = checkpoint.ReadCleanShutdown(m.cfg.FS, d.cleanShutdown())
		for i := range d.listing.live {
			present[d.listing.live[i].Partition] = true
		}
	}
	for _, d := range dirs {
		for p := range d.listing.states {
			if !present[p] { // it was removed while the broker was stopped, so its records are lost
				return unknownEpoch
			}
		}
	}
	return commonEpoch(m.dirs)
}

// renewMarker writes the current broker epoch into the clean-shutdown marker of a directory that was never loaded. The
// broker may have registered before its startup was interrupted, and the controller would take the old epoch for an
// unclean shutdown.
func (m *Manager) renewMarker(d *dir) error {
	epoch := m.brokerEpoch.Load()
	marker, err := m.cfg.FS.Stat(d.cleanShutdown())
	if err != nil || !d.startedClean {
		return nil // a new marker would disable a recovery that the logs may need
	}
	if epoch == unknownEpoch {
		return nil // the broker has not registered, so the old epoch is still right
	}
	if err := checkpoint.WriteCleanShutdown(m.cfg.FS, d.cleanShutdown(), epoch); err != nil {
		return err
	}
	return m.cfg.FS.SetModTime(d.cleanShutdown(), marker.ModTime()) // the time ties gregor-clean-state to the marker
}
