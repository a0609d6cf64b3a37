package commitlog

// A log is durable while it has synced every record that it has committed. Recovery must know whether that was so
// before a crash, whatever the configuration is afterwards. The log directory therefore stores it, and this file has
// the transitions:
//
//	durable -> unsynced   before the first append under a configuration that allows it; see Disk.OnUnsynced
//	unsynced -> durable   after flush.messages has become 1 and the earlier records are synced; see BecomeDurable

// Durable reports whether every committed record is synced, and the configuration keeps it so. It takes no lock.
func (l *Log) Durable() bool { return l.config.Load().durable() && !l.commitsUnsynced.Load() }

// AllowUnsynced lets the log follow a flush.messages above 1. The caller must have stored that. It takes no lock.
func (l *Log) AllowUnsynced() { l.commitsUnsynced.Store(true) }

// prepareAppend is prepare for a change that adds records.
func (l *Log) prepareAppend() error {
	if err := l.prepare(); err != nil {
		return err
	}
	if l.commitsUnsynced.Load() || l.config.Load().durable() {
		return nil
	}
	if l.disk.OnUnsynced == nil {
		l.AllowUnsynced()
		return nil
	}
	if err := l.disk.OnUnsynced(l); err != nil {
		return l.stepError("record that the log is not durable", err)
	}
	return nil
}

// BecomeDurable syncs a log whose flush.messages has become 1. The caller stores its recovery point, and then calls
// confirm, which takes no lock. confirm is nil if there is nothing to change yet.
func (l *Log) BecomeDurable() (confirm func()) {
	c := l.config.Load()
	if !c.durable() || !l.commitsUnsynced.Load() {
		return nil
	}
	if l.HasPendingGaps() {
		return nil // the next recovery would quarantine them, as losses of a durable log
	}
	if l.FlushInBackground() != nil {
		return nil // the log reports a failed sync itself
	}
	return func() {
		if l.config.Load() == c {
			l.commitsUnsynced.Store(false)
		}
	}
}
