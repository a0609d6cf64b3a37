package diskspace

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/gregor-kafka/gregor/vfs"
)

// blockSize is the assumed unit of allocation. Measurements correct the error on a file system with another one.
const blockSize = 4 << 10

var errReserved = fmt.Errorf("%w outside gregor.disk.reserve.bytes", syscall.ENOSPC)

// FS returns the file system that counts and limits writes, and takes space from the reserve file when the disk has none.
// It never repeats a sync.
func (l *Ledger) FS() vfs.FS {
	if l.reserve == 0 {
		return l.fs
	}
	return countingFS{l.fs, l}
}

type countingFS struct {
	vfs.FS
	ledger *Ledger
}

// run runs an operation that allocates about size bytes. While it fails for lack of space, run shrinks the reserve file
// and repeats it. The steps begin small, because another program may take whatever is left over. d may be nil.
func (d *Dir) run(u Use, size int64, op func() error) error {
	err := op()
	if d == nil {
		return err
	}
	for step := size + blockSize; err != nil && vfs.IsFull(err); step *= 2 {
		level, _ := d.Measure() // it marks the directory as full
		if u <= Copies || !d.file.release(min(step, d.ledger.reserve), level.kept(u)) {
			break
		}
		err = op()
	}
	if size > 0 {
		d.ledger.written.Add(size)
	}
	return err
}

func (c countingFS) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	d := c.ledger.Dir(name)
	if d == nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return c.FS.OpenFile(name, flag, perm)
	}
	u, isLog := useOfFile(name)
	err = d.run(max(u, Checkpoints), 0, func() error { // retention needs an empty segment to delete the last one
		f, err = c.FS.OpenFile(name, flag, perm)
		return err
	})
	if err != nil {
		return nil, err
	}
	counting := &countingFile{f, d, u, isLog}
	if u == Spooled {
		return &spoolFile{countingFile: counting}, nil
	}
	return counting, nil
}

// Space counts the spool files of a directory as free.
func (c countingFS) Space(name string) (total, free int64, err error) {
	d := c.ledger.Dir(name)
	if d == nil {
		return c.FS.Space(name)
	}
	total, free, _, err = d.space(name)
	return total, free, err
}

func (c countingFS) Mkdir(name string, perm fs.FileMode) error {
	d, u := c.ledger.Dir(name), useOfDir(name)
	if d != nil && !d.admits(u, blockSize, 0) {
		return &fs.PathError{Op: "mkdir", Path: name, Err: errReserved}
	}
	return d.run(u, blockSize, func() error { return c.FS.Mkdir(name, perm) })
}

// Rename may use all of the reserve file, because each deletion begins with a longer name.
func (c countingFS) Rename(oldname, newname string) error {
	return c.ledger.Dir(newname).run(Metadata, 0, func() error { return c.FS.Rename(oldname, newname) })
}

// Remove needs space on a copy-on-write file system.
func (c countingFS) Remove(name string) error {
	return c.ledger.Dir(name).run(Metadata, 0, func() error { return c.FS.Remove(name) })
}

func (c countingFS) Lock(name string) (lock io.Closer, err error) {
	err = c.ledger.Dir(name).run(Metadata, 0, func() error {
		lock, err = c.FS.Lock(name)
		return err
	})
	return lock, err
}

type countingFile struct {
	vfs.File
	dir   *Dir
	use   Use
	isLog bool
}

func (f *countingFile) WriteAt(p []byte, off int64) (n int, err error) {
	u, size := f.use, WholeBlocks(off+int64(len(p)))-WholeBlocks(off)
	if u == Rebuildable && !f.dir.conserving.Load() {
		u = Completion
	}
	switch {
	case f.isLog && f.dir.conserving.Load():
		u = Metadata // the replay of the journal restores acknowledged records, and then frees more than it has taken
	case f.isLog && u == Completion && !f.dir.Full():
		u = NewRecords // the append may be a producer's, admitted just before another program filled the disk
	case !f.isLog && size > 0 && (u < Checkpoints || f.dir.exhausted.Load()):
		taken, ok := f.dir.Take(u, size)
		if !ok {
			return 0, &fs.PathError{Op: "write", Path: f.Name(), Err: errReserved}
		}
		defer f.dir.Done(taken)
	}
	if f.isLog && f.dir.grain() == coarseGrain {
		size = ((off+int64(len(p)))/coarseGrain - off/coarseGrain) * coarseGrain
	}
	err = f.dir.run(u, size, func() error {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

// A spoolFile counts its size in Dir.spooled until it is closed. It has one writer, which only appends.
type spoolFile struct {
	*countingFile
	size int64
}

func (f *spoolFile) WriteAt(p []byte, off int64) (n int, err error) {
	f.resize(off + int64(len(p))) // first, because a measurement during the write may already see its bytes
	n, err = f.countingFile.WriteAt(p, off)
	f.resize(off + int64(n))
	return n, err
}

func (f *spoolFile) Close() error {
	defer f.resize(0)
	return f.countingFile.Close()
}

func (f *spoolFile) resize(size int64) {
	f.dir.spooled.Add(WholeBlocks(size) - WholeBlocks(f.size))
	f.size = size
}

// WholeBlocks returns the space that a file of the given size occupies.
func WholeBlocks(size int64) int64 { return (size + blockSize - 1) &^ (blockSize - 1) }

// ReadsFrom implements diskqueue.Wrapper.
func (f *countingFile) ReadsFrom() vfs.File { return f.File }
