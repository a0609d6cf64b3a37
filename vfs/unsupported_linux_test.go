package vfs

import (
	"syscall"
	"testing"
)

// procfs implements no fsync for directories, like CIFS.
func TestSyncDirWhereUnsupported(t *testing.T) {
	if err := OS.SyncDir("/proc/self"); err != nil {
		t.Error(err)
	}
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS} {
		if isUnsupported(failure) {
			t.Errorf("%v would be ignored", failure)
		}
	}
}
