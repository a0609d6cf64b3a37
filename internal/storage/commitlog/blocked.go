package commitlog

// Blocked reports whether a write would have to wait for the log's own files now: for the append lock, for a commit that
// does not use the journal, or for the files of a new log. A busy log is often blocked for a moment, but then progress
// differs between calls. Blocked never waits.
func (l *Log) Blocked() (progress int64, blocked bool) {
	end := l.Offsets().End
	if !l.mu.TryLock() {
		return end, true
	}
	l.mu.Unlock()
	progress = l.SyncedEnd()
	if c := l.commit.Load(); c != nil && c.ownSyncs.Load() > 0 {
		return progress, true
	}
	// The first append to a log can also sync leader-epoch-checkpoint, and partition.metadata if that is pending.
	waitsForNewFiles := end == 0 || l.metadataPending.Load()
	return progress, waitsForNewFiles
}
