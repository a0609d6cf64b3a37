package readonly

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

func TestLockedDirectory(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, "kafka-0.8.2.2"), "data")
	f, err := os.Create(filepath.Join(dir, checkpoint.LockFile))
	must(t, err)
	defer f.Close()
	// This kind of lock conflicts with those of its own process, so it stands for another process.
	must(t, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	wantRejected(t, options(t, []string{dir}), "a running broker has locked")
	must(t, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}))
	keepUnchanged(t, dir)
	serve(t, dir) // a crashed broker leaves the file behind
}

// A link gives a deleted partition its name back.
func TestLinkToDeletedPartition(t *testing.T) {
	t.Parallel()
	root, links := unpack(t, threeNodes), t.TempDir()
	deleted := filepath.Join(root, "data1", "diverged-0.0123-delete")
	must(t, os.Rename(filepath.Join(root, "data1", "diverged-0"), deleted))
	must(t, os.Symlink(deleted, filepath.Join(links, "rescued-0")))
	keepUnchanged(t, root)
	if got := serve(t, filepath.Join(root, "data1"), links).offsetsOf("rescued", 0); len(got) != 115 {
		t.Errorf("got %d records, want 115", len(got))
	}
}
