package pagecache

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

type descriptor uintptr

func (d descriptor) Fd() (uintptr, bool) { return uintptr(d), true }

func TestResident(t *testing.T) {
	const size = 4 << 20
	f, err := os.Create(t.TempDir() + "/file")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteAt(make([]byte, size), size) // the hole before it has no pages
	if err != nil {
		t.Fatal(err)
	}
	var pages unix.Cachestat_t
	err = unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0)
	if errors.Is(err, unix.ENOSYS) || pages.Cache == 0 {
		t.Skip("cachestat does not work here")
	}
	d := descriptor(f.Fd())
	if !Resident(d, size+1, 100) || !Resident(d, size, 2*size) {
		t.Error("bytes that were just written are not resident")
	}
	if Resident(d, 0, 100) || Resident(d, 0, 2*size) {
		t.Error("bytes that were never read are resident")
	}
}
