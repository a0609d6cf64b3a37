package logdir

import "context"

// loadTimestamps reads the largest timestamp of each segment that lacks it. On a cold disk that can take many minutes, so
// it is not part of the retention task.
func (m *Manager) loadTimestamps(ctx context.Context) {
	stop := func() bool { return m.halted.Load() || ctx.Err() != nil }
	for _, l := range m.Logs() {
		l.LoadTimestamps(stop)
	}
}
