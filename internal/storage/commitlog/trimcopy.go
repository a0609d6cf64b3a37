package commitlog

import "fmt"

// TrimCopy deletes the sealed segments of l, a copy of from, whose records have all left the disk of from. It takes the
// place of retention, which could delete more from the copy because its segments have other boundaries.
func (l *Log) TrimCopy(from *Log) error {
	if err := l.prepare(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	o := l.offsets.Load()
	c := l.config.Load()
	// As with retention, only committed records are deleted, or the log start would pass the high watermark.
	count := o.floor(min(from.Offsets().LocalStart(), o.HighWatermark))
	if count <= 0 {
		return nil
	}
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	// Remote records stay in the log, and only the producer snapshot at the first segment knows their transactions.
	staysRemote := c.Tiered && o.LogStart < o.segments[count].BaseOffset()
	if staysRemote {
		if err := l.keepProducers(o, count); err != nil {
			return fmt.Errorf("%v: %w", l.partition, err)
		}
	}
	l.mu.Lock()
	gone, err := l.dropOldestLocked(o, count, c)
	dir := l.dirLocked()
	l.unlockRolled()
	if err == nil {
		err = l.removeSnapshotsOf(gone)
	}
	if err != nil {
		return err
	}
	// The name of the new first segment must be durable, or a crash could leave no file that shows the used offsets.
	err = l.fs.SyncDir(dir)
	if err == nil {
		err = l.recordStart() // or recovery would report the deleted segments as lost
	}
	if err == nil {
		err = l.retire(dir, gone)
	}
	if err != nil {
		return l.fail("delete segments", err)
	}
	return nil
}
