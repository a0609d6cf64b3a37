package segment

import (
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// If a rebuilt index does not fit on the disk, the error says so, and does not report the unwritten file as missing.
func TestCloseWithRebuiltIndexesOnFullDisk(t *testing.T) {
	s, m, _ := coldSegment(t, 20, 1)
	for _, kind := range indexKinds {
		must(t, m.Remove(testDir+"/"+Name(0, kind, "")))
	}
	_, _, err := s.MaxTimestamp()
	must(t, err)
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := s.Close(); !vfs.IsFull(err) {
		t.Errorf("got %v, want only a full disk", err)
	}
}
