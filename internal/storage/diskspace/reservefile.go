package diskspace

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// A reserveFile is the file gregor-reserve of a directory. Its contents are never read.
type reserveFile struct {
	fs   vfs.FS
	path string
	size atomic.Int64

	// token is a channel of capacity 1 that is held while the size changes. Only operations that have failed for lack of
	// space wait for it.
	token     chan struct{}
	allocated bool // this process has allocated the file; one that was copied may be sparse
}

func (r *reserveFile) init(fsys vfs.FS, dir string) {
	r.fs, r.path, r.token = fsys, filepath.Join(dir, checkpoint.Reserve), make(chan struct{}, 1)
}

func (r *reserveFile) lock() (unlock func()) {
	r.token <- struct{}{}
	return func() { <-r.token }
}

// statLocked updates and returns the size. An operator may have removed the file.
func (r *reserveFile) statLocked() (size int64) {
	info, err := r.fs.Stat(r.path)
	if err == nil {
		size = info.Size()
	}
	r.size.Store(size)
	return size
}

// Load finds the reserve file and takes the first measurement. It removes the file if the reserve is disabled. The caller
// must hold the directory's lock file.
//
// If the disk and the reserve file have too little room for a startup with that many partitions, wanted is the free space
// that the caller should make. Otherwise it is 0. The disk is exhausted if they do not even have StartupRoom. Checkpoints
// leave the last blocks of such a disk to the metadata log.
func (d *Dir) Load(partitions int) (wanted int64, exhausted bool) {
	r := &d.file
	defer r.lock()()
	if r.statLocked() > 0 && d.ledger.reserve == 0 && r.fs.Remove(r.path) == nil {
		r.size.Store(0)
	}
	level, err := d.Measure()
	lacks := func(room int64) bool {
		return err == nil && level.Reserve > 0 && level.Free+level.Held < room && vfs.IsFull(d.probe(room))
	}
	wanted = level.startupRoom(partitions)
	if !lacks(wanted) {
		return 0, false
	}
	exhausted = lacks(StartupRoom)
	d.exhausted.Store(exhausted)
	return wanted, exhausted
}

// probe writes and removes a file of the given size. That can succeed without free space, as it does for root on ext4.
func (d *Dir) probe(size int64) error {
	path := filepath.Join(d.path, checkpoint.DiskProbe)
	f, err := d.ledger.fs.OpenFile(path, os.O_RDWR|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	return errors.Join(fill(f, 0, size), f.Close(), d.ledger.fs.Remove(path))
}

// Hold gives the reserve file its complete size, if that leaves half of the reserve free. The caller must hold the
// directory's lock file.
func (d *Dir) Hold(l Level) error {
	r := &d.file
	defer r.lock()()
	size, want := r.statLocked(), l.heldMax()
	const tolerance = 16 // the size of a pooled file system varies, and the reserve with it
	complete := r.allocated && max(size-want, want-size) <= want/tolerance
	if want == 0 || complete || l.Free-(want-size) < l.Reserve/2 {
		return nil
	}
	f, err := r.fs.OpenFile(r.path, os.O_RDWR|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	if size > want {
		err = f.Truncate(want)
	} else {
		err = allocate(f, size, want)
	}
	r.allocated = err == nil
	d.exhausted.Store(false)
	d.ledger.written.Add(max(r.statLocked()-size, 0))
	return errors.Join(err, f.Close())
}

// fill extends a file with bytes that a file system can neither compress nor deduplicate.
func fill(f vfs.File, size, want int64) error {
	source, buf := rand.NewChaCha8([32]byte{}), make([]byte, 64<<10)
	for ; size < want; size += int64(len(buf)) {
		_, _ = source.Read(buf) // it never fails
		_, err := f.WriteAt(buf[:min(int64(len(buf)), want-size)], size)
		if err != nil {
			return err
		}
	}
	return nil
}

// release shrinks the file by up to size bytes, but not below kept. It reports whether it freed anything.
func (r *reserveFile) release(size, kept int64) bool {
	defer r.lock()()
	before := r.statLocked()
	if before <= kept {
		return false
	}
	f, err := r.fs.OpenFile(r.path, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if f.Truncate(max(before-size, kept)) == nil {
		_ = f.Sync() // some file systems reuse blocks only after a commit; the repeated operation shows the result
	}
	return r.statLocked() < before
}
