//go:build unix

package repair

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

const canTestLock = true

// testLock returns vfs.ErrLocked if another process has locked the file. It needs no write access.
func testLock(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	err = syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock)
	if err != nil {
		return &fs.PathError{Op: "test lock", Path: path, Err: err}
	}
	if lock.Type != syscall.F_UNLCK {
		return vfs.ErrLocked
	}
	return nil
}

// asOwnerOf returns a file system that gives new files to the user of a log directory's broker, if this process is
// root. The directory itself often belongs to root, so a file that the broker has written comes first.
func asOwnerOf(fsys vfs.FS, dir string) vfs.FS {
	if fsys != vfs.OS || os.Geteuid() != 0 {
		return fsys
	}
	for _, name := range []string{
		checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.MetaPropertyFile, ".",
	} {
		var stat syscall.Stat_t
		if syscall.Stat(filepath.Join(dir, name), &stat) == nil && stat.Uid != 0 {
			return ownerFS{fsys, int(stat.Uid), int(stat.Gid)}
		}
	}
	return fsys
}

// An ownerFS changes the owner of what it creates.
type ownerFS struct {
	vfs.FS
	uid, gid int
}

func (o ownerFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := o.FS.OpenFile(name, flag, perm)
	if err != nil || flag&os.O_CREATE == 0 {
		return f, err
	}
	if err := os.Lchown(name, o.uid, o.gid); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (o ownerFS) Mkdir(name string, perm fs.FileMode) error {
	if err := o.FS.Mkdir(name, perm); err != nil {
		return err
	}
	return os.Lchown(name, o.uid, o.gid)
}

// Lock changes the owner too, because the file remains if the process is killed.
func (o ownerFS) Lock(name string) (io.Closer, error) {
	l, err := o.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	if err := os.Lchown(name, o.uid, o.gid); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
