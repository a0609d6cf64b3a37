package commitlog

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// One rule keeps the replay of the journal safe: before anything but an append changes a log, its entries are durably
// void. Every such change begins with leaveJournal. TestChangesLeaveTheJournal checks that for each function that
// destruction.md lists.

// leaveJournal syncs the records that the journal has, and voids their entries. Commits then flush the log until the
// caller calls rejoinJournal, which it must do unless there is an error. The caller may hold only Log.files.
func (l *Log) leaveJournal() error {
	c := l.commits()
	c.Lock()
	c.changing++
	member := c.member
	c.Unlock()
	if member == nil {
		return nil
	}
	err := l.disk.Journal.Void(member)
	if err == nil {
		return nil
	}
	l.rejoinJournal()
	if errors.Is(err, ErrStorage) { // the sync of the log has failed
		return err
	}
	// The log is unchanged, and the journal reports its own failures.
	if vfs.IsFull(err) {
		return &DiskFullError{l.partition, "void journal entries", err}
	}
	return &StepError{l.partition, "void journal entries", err}
}

func (l *Log) rejoinJournal() {
	c := l.commits()
	c.Lock()
	defer c.Unlock()
	c.changing--
}

// VoidJournal ends the log's entries in the journal. It is for a log that has failed and is about to be reopened, and
// lets a caller that will delete many logs have them share their syncs.
func (l *Log) VoidJournal() error {
	if err := l.leaveJournal(); err != nil {
		return err
	}
	l.rejoinJournal()
	return nil
}

// setDirName records whether the log's directory has the name under which a replay looks for it.
func (l *Log) setDirName(dir string) {
	otherName := filepath.Base(dir) != l.partition.String()
	if !otherName && l.commit.Load() == nil {
		return
	}
	c := l.commits()
	c.Lock()
	defer c.Unlock()
	c.hasOtherName = otherName
}

// A journaledLog is a Log as a journal.Log.
type journaledLog Log

func (j *journaledLog) Unsynced() (journal.Span, bool) {
	l := (*Log)(j)
	c := l.commits()
	c.Lock()
	defer c.Unlock()
	span, fits := l.spanLocked(c)
	return span, fits && !c.unnamed
}

func (j *journaledLog) Committed(s *journal.Span, durable bool) {
	l := (*Log)(j)
	switch {
	case s == nil: // the log has changed since the commit began, so endCommit chooses its way again
	case !durable:
		go l.commitByFlush()
		return
	default:
		if s.NewDir {
			l.DirIsDurable()
		}
		l.commits().advance(s.Generation, s.Segment, s.To)
		l.offsets.raiseSyncedEnd(s.End)
	}
	l.endCommit(nil)
}

// SyncRecords syncs the segments above the recovery point. Unlike a flush it writes no file, so it also works on a full
// disk.
func (j *journaledLog) SyncRecords() error {
	l := (*Log)(j)
	err := l.syncOnce(func() error { return l.eachUnsynced((*segment.Segment).Flush) })
	if l.Failed() == nil {
		return err
	}
	// A log that has failed or is closed no longer syncs, but it must not occupy the journal for good.
	l.flush.await()
	if l.commits().diskFailed.Load() {
		return l.Failed() // the kernel may have dropped the records, so the next startup needs their entries
	}
	err = l.eachUnsynced(func(s *segment.Segment) error {
		if err := checkpoint.Sync(l.fs, s.Path(segment.LogFile)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil // the file has left the log's directory
	})
	return l.syncFailed(err)
}

func (l *Log) eachUnsynced(sync func(*segment.Segment) error) error {
	o := l.offsets.Load()
	for _, s := range o.segments[max(0, o.floor(l.RecoveryPoint())):] {
		if err := sync(s); err != nil {
			return err
		}
	}
	return nil
}
