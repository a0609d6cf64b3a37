package logdir

import (
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"
)

// liveSettings holds the settings that can change at run time, except for the move rate and the cordoned directories.
type liveSettings struct {
	recoveryThreads      atomic.Int64
	fileDeleteDelay      atomic.Int64 // nanoseconds
	producerIDExpiration atomic.Int64 // nanoseconds
}

// Reconfigure applies the settings that can change at run time: FileDeleteDelay, ProducerIDExpiration, MoveRate,
// Cordoned, and RecoveryThreads for directories that have not begun loading.
func (m *Manager) Reconfigure(c Config) {
	m.live.recoveryThreads.Store(int64(max(c.RecoveryThreads, 1)))
	m.live.fileDeleteDelay.Store(int64(c.FileDeleteDelay))
	m.mover.pace.SetRate(float64(c.MoveRate))
	for _, d := range m.dirs {
		isThisDir := func(path string) bool { return filepath.Clean(path) == d.path }
		d.cordoned.Store(slices.ContainsFunc(c.Cordoned, isThisDir))
	}
	previous := m.live.producerIDExpiration.Swap(int64(c.ProducerIDExpiration))
	if previous == int64(c.ProducerIDExpiration) {
		return
	}
	for _, e := range append(m.registry.entries(), m.registry.allFutures(nil)...) {
		e.log.SetProducerIDExpiration(c.ProducerIDExpiration)
	}
}

func (m *Manager) fileDeleteDelay() time.Duration {
	return time.Duration(m.live.fileDeleteDelay.Load())
}
