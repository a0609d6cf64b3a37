package commitlog

// Blocked reports whether a write would have to wait now: for the append lock, for a sync that flush.messages or an
// abort of version 1 requires, or for the files of a new log. A busy log is often blocked for a moment, but then
// progress differs between calls. Blocked never waits.
func (l *Log) Blocked() (progress int64, blocked bool) {
	end := l.Offsets().End
	if !l.mu.TryLock() {
		return end, true
	}
	l.mu.Unlock()
	due := l.flushTarget(end, l.config.Load()) > 0 // FlushDue would take the lock
	progress = l.RecoveryPoint()
	waitsForSync := due || l.flush.callers.Load() > 0
	if waitsForSync {
		return progress, true
	}
	// The first append to a log also syncs leader-epoch-checkpoint, and partition.metadata if that is pending.
	waitsForNewFiles := end == 0 || l.metadataPending.Load()
	return progress, waitsForNewFiles
}
