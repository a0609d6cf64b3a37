package commitlog

// The first entry of leader-epoch-checkpoint records where a log starts. If it is below the first segment, recovery
// concludes that segments are missing. The file must therefore be written before segments are deleted.

// recordStart writes the leader epochs after the log start offset has risen. A full disk must not prevent a deletion,
// so after a failed write the log directory stops relying on these files instead.
func (l *Log) recordStart() error {
	if l.epochs.Sync() == nil || l.disk.OnStaleEpochs == nil {
		return nil
	}
	return l.disk.OnStaleEpochs()
}

// maybeRecordStart is recordStart for a log that was just loaded, and whose leader epochs may have been stale.
func (l *Log) maybeRecordStart() {
	o := l.offsets.Load()
	// Stale epochs matter if they start below the first segment, as they can after retention has deleted older ones.
	startsAtLaterSegment := o.LogStart != 0 && o.LogStart == o.segments[0].BaseOffset()
	if !startsAtLaterSegment || len(l.epochs.Entries()) == 0 {
		return
	}
	if err := l.recordStart(); err != nil {
		l.logger.Warn("cannot store the log start offset in the leader epochs; after a crash, deleted segments may be reported as missing",
			"partition", l.partition,
			"err", err)
	}
}
