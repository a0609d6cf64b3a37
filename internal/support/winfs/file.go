package winfs

import (
	"io/fs"
	"slices"
	"sync"
	"time"
)

// A namedFile is an open file of an FS. Its handle is replaced when a directory above it is renamed. Unsynced
// writes are not affected, because a sync on Windows covers the writes of all handles of the file.
type namedFile struct {
	fs   *tracker
	name string
	flag int       // for opening the file again
	at   *openName // nil after Close

	mu   sync.RWMutex // read-locked during each operation
	file File         // nil after Close, or if the file could not be opened again
}

func (f *namedFile) Name() string { return f.name }

// Fd returns no descriptor, because a rename could close it while the caller uses it.
func (f *namedFile) Fd() (uintptr, bool) { return 0, false }

// suspend waits for running operations and closes the handle. Later operations wait for resume.
func (f *namedFile) suspend() {
	f.mu.Lock()
	if f.file != nil {
		_ = f.file.Close() // Windows reports write errors to Sync, not to Close
		f.file = nil
	}
}

// resume opens the file under its current name. If that fails, the next operation tries again and reports the error.
func (f *namedFile) resume() {
	_ = f.reopenLocked()
	f.mu.Unlock()
}

// reopenLocked opens the file unless it has a handle. The caller holds f.fs.mu and f.mu.
func (f *namedFile) reopenLocked() error {
	switch {
	case f.file != nil:
		return nil
	case f.at == nil:
		return &fs.PathError{Op: "open", Path: f.name, Err: fs.ErrClosed}
	}
	f.fs.openMu.Lock()
	replaced := f.fs.open[f.at.path] != f.at
	f.fs.openMu.Unlock()
	if replaced {
		return &fs.PathError{Op: "open", Path: f.name, Err: fs.ErrNotExist}
	}
	file, err := f.fs.openBase(f.at.path, f.flag, 0)
	if err == nil {
		f.file = file
	}
	return err
}

// rlock read-locks f.mu and ensures that the file has a handle. After an error, f.mu is not locked.
func (f *namedFile) rlock() error {
	for f.mu.RLock(); f.file == nil; f.mu.RLock() {
		f.mu.RUnlock()
		err := f.fs.retry(f.fs.mu.RLocker(), func() error {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.reopenLocked()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *namedFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.rlock(); err != nil {
		return 0, err
	}
	defer f.mu.RUnlock()
	return f.file.ReadAt(p, off)
}

func (f *namedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.rlock(); err != nil {
		return 0, err
	}
	defer f.mu.RUnlock()
	return f.file.WriteAt(p, off)
}

func (f *namedFile) Size() (int64, error) {
	if err := f.rlock(); err != nil {
		return 0, err
	}
	defer f.mu.RUnlock()
	return f.file.Size()
}

func (f *namedFile) Truncate(size int64) error {
	if err := f.rlock(); err != nil {
		return err
	}
	defer f.mu.RUnlock()
	return f.file.Truncate(size)
}

func (f *namedFile) Sync() error {
	if err := f.rlock(); err != nil {
		return err
	}
	defer f.mu.RUnlock()
	return f.file.Sync()
}

func (f *namedFile) ModTime() (time.Time, error) {
	if err := f.rlock(); err != nil {
		return time.Time{}, err
	}
	defer f.mu.RUnlock()
	return f.file.ModTime()
}

// Close closes the handle. If the file was removed and this was its last handle, Close removes the hidden name.
func (f *namedFile) Close() (err error) {
	n := f.fs
	n.mu.RLock()
	defer n.mu.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	at := f.at
	if at == nil {
		return &fs.PathError{Op: "close", Path: f.name, Err: fs.ErrClosed}
	}
	if f.file != nil {
		err = f.file.Close()
	}
	f.file, f.at = nil, nil

	n.openMu.Lock()
	defer n.openMu.Unlock()
	at.files = slices.DeleteFunc(at.files, func(other *namedFile) bool { return other == f })
	if len(at.files) == 0 && n.open[at.path] == at {
		delete(n.open, at.path)
		if at.removed {
			_ = n.names.Remove(at.path) // after a failure the name is listed again, and is removed with its directory
		}
	}
	return err
}
