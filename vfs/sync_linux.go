package vfs

import "golang.org/x/sys/unix"

// syncData is fdatasync: bytes and size, but not the modification time, become durable.
func syncData(fd int) error {
	err := unix.Fdatasync(fd)
	if err == unix.ENOSYS { // nothing was attempted, so this does not retry a failed sync
		return unix.Fsync(fd)
	}
	return err
}

const (
	syncStep     = 8 << 20
	pacedSyncMin = 4 * syncStep
)

// paceSync writes a large range to the disk before a sync, with at most two steps in the disk's queue. The sync alone would
// fill that queue, and the small syncs of other files would wait for all of it. The sync must fail if paceSync fails,
// because the kernel reports a failed write only once.
func paceSync(fd int, start, end int64) error {
	return writeInSteps(start, end, func(position int64, flags int) error {
		return unix.SyncFileRange(fd, position, syncStep, flags)
	})
}

func writeInSteps(start, end int64, syncRange func(position int64, flags int) error) error {
	if end-start < pacedSyncMin {
		return nil
	}
	for position := start; position < end; position += syncStep {
		err := syncRange(position, unix.SYNC_FILE_RANGE_WRITE)
		if err != nil {
			break // the call may be unsupported; it does not wait, so it leaves a failed write for the sync to report
		}
		if position > start {
			err = ignoringEINTR(func() error { return syncRange(position-syncStep, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}
