package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWriteInSteps(t *testing.T) {
	f := func(size int64, failing, want string, wantErr error) {
		t.Helper()
		var calls []string
		err := writeInSteps(syncStep, syncStep+size, func(position int64, flags int) error {
			call := fmt.Sprint("wait", position/syncStep)
			if flags == unix.SYNC_FILE_RANGE_WRITE {
				call = fmt.Sprint("start", position/syncStep)
			}
			calls = append(calls, call)
			if call == failing {
				return unix.EIO
			}
			return nil
		})
		if got := strings.Join(calls, " "); got != want || err != wantErr {
			t.Errorf("got %q and error %v, want %q and %v", got, err, want, wantErr)
		}
	}
	f(pacedSyncMin-1, "", "", nil)
	f(pacedSyncMin, "", "start1 start2 wait1 start3 wait2 start4 wait3", nil)
	f(pacedSyncMin, "start1", "start1", nil)
	f(pacedSyncMin, "wait1", "start1 start2 wait1", unix.EIO)
}

func TestLargeSyncIsPacedOnce(t *testing.T) {
	f, err := OS.OpenFile(filepath.Join(t.TempDir(), "file"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unsynced := &f.(*osFile).unsynced
	_, err = f.WriteAt(make([]byte, pacedSyncMin), 1)
	before := unsynced.Load()
	err = errors.Join(err, f.Sync())
	if err != nil || before != pacedSyncMin || unsynced.Load() != 0 {
		t.Errorf("got error %v and %d, then %d unsynced bytes; want %d, then 0", err, before, unsynced.Load(), pacedSyncMin)
	}
}
