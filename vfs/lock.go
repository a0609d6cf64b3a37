package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync"
)

// locked lists the files that this process has locked. It must be checked before a file is opened, because an fcntl
// lock does not exclude its own process, and closing any descriptor of the file drops the lock.
var locked struct {
	sync.Mutex
	files []os.FileInfo
}

func (osFS) Lock(name string) (io.Closer, error) {
	locked.Lock()
	defer locked.Unlock()
	for {
		l, err := tryLock(name)
		if err != errReplaced {
			return l, err
		}
	}
}

// errReplaced means that the previous lock holder removed the file after this process opened it.
var errReplaced = errors.New("lock file replaced")

func tryLock(name string) (io.Closer, error) {
	if info, err := os.Stat(name); err == nil && lockIndex(info) >= 0 {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: ErrLocked}
	}
	f, err := openLockFile(name)
	if err != nil {
		return nil, err
	}
	info, err := lockFile(f, name)
	if err != nil {
		f.Close()
		return nil, err
	}
	locked.files = append(locked.files, info)
	return &osLock{f: f, info: info}, nil
}

func lockFile(f *os.File, name string) (os.FileInfo, error) {
	if err := lockWhole(f); err != nil {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	mine, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if there, err := os.Stat(name); err != nil || !os.SameFile(mine, there) {
		return nil, errReplaced
	}
	return mine, nil
}

func lockIndex(info os.FileInfo) int {
	for i, l := range locked.files {
		if os.SameFile(l, info) {
			return i
		}
	}
	return -1
}

type osLock struct {
	f    *os.File
	info os.FileInfo
}

// Fd is like File.Fd. It lets the holder of the lock address the file system without a second descriptor.
func (l *osLock) Fd() (fd uintptr, ok bool) { return l.f.Fd(), runtime.GOOS != "windows" }

// Close removes the file before releasing the lock, so that no other process locks a file that is about to be removed.
func (l *osLock) Close() error {
	locked.Lock()
	defer locked.Unlock()
	i := lockIndex(l.info)
	if i < 0 {
		return &fs.PathError{Op: "unlock", Path: l.f.Name(), Err: fs.ErrClosed}
	}
	locked.files = append(locked.files[:i], locked.files[i+1:]...)
	err := os.Remove(l.f.Name())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, l.f.Close())
}
