package commitlog

import (
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A failure has one of three scopes. A single operation fails with a StepError or a DiskFullError and leaves the log
// unchanged. The log fails with a StorageError and rejects changes until it is reopened. Whether the whole log
// directory has failed is for the log's owner to decide, with vfs.FaultOf.

// fail makes the log reject all changes until it is reopened, because the content of a file is unknown after a failed
// write.
func (l *Log) fail(op string, err error) error {
	if errors.Is(err, ErrStorage) { // an inner step has already decided whether the log fails
		return err
	}
	if vfs.FaultOf(err) == vfs.DiskFault {
		l.commits().diskFailed.Store(true)
	}
	e := &StorageError{l.partition, op, err}
	first := l.setFailure(e)
	if first {
		l.MarkChanged()
		l.logger.Error("log failed and rejects writes until it is reopened",
			"partition", l.partition,
			"op", op,
			"err", err)
		if l.onFailure != nil {
			l.onFailure(e)
		}
	}
	return e
}

// stepError reports a failed operation that left the log unchanged. The log stays writable unless its files or its disk
// caused the error.
func (l *Log) stepError(op string, err error) error {
	switch vfs.FaultOf(err) {
	case vfs.SpaceFault:
		return &DiskFullError{l.partition, op, err}
	case vfs.ValueFault, vfs.ProcessFault: // invalid values, or a lack of descriptors or memory
		if _, ok := errors.AsType[*StepError](err); ok || errors.Is(err, ErrStorage) { // already wrapped
			return err
		}
		return &StepError{l.partition, op, err}
	}
	return l.fail(op, err)
}

// syncFailed reports a failed sync, which fails the log unless no fsync was attempted.
func (l *Log) syncFailed(err error) error {
	switch vfs.FaultOf(err) {
	case vfs.NoFault:
		return nil
	case vfs.ValueFault, vfs.ProcessFault:
		return l.stepError("flush", err) // the next sync can do the work
	}
	return l.fail("flush", err)
}

// readFailed fails the log if the disk has caused a read error, so that another replica takes over (KAFKA-16304).
func (l *Log) readFailed(err error) {
	if vfs.FaultOf(err) == vfs.DiskFault {
		_ = l.fail("read", err) // the reader returns err itself
	}
}

// appendFailed reports a failed append to s. The log fails if the partial write could not be undone.
func (l *Log) appendFailed(s *segment.Segment, err error) error {
	if errors.Is(err, segment.ErrTorn) {
		return l.fail("append", err)
	}
	// A power loss could otherwise bring the undone bytes back among those of the next append. Recovery would take the
	// mixture for corruption, and a replay would not replace a whole batch in it.
	if vfs.IsFull(err) {
		if syncErr := s.WriteBack(); syncErr != nil {
			return l.fail("undo an append", errors.Join(err, syncErr))
		}
	}
	return l.stepError("append", err)
}
