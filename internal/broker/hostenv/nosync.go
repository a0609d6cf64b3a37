package hostenv

import (
	"io"
	"io/fs"

	"github.com/gregor-kafka/gregor/vfs"
)

// WithoutSyncs returns a file system whose syncs do nothing. Its data survives the end of a process, but no power loss.
func WithoutSyncs(base vfs.FS) vfs.FS { return unsyncedFS{base} }

type unsyncedFS struct{ vfs.FS }

func (unsyncedFS) SyncDir(string) error { return nil }

func (u unsyncedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

// Lock hides the descriptor of the lock, with which the shutdown would sync the whole file system.
func (u unsyncedFS) Lock(name string) (io.Closer, error) {
	lock, err := u.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	return struct{ io.Closer }{lock}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error { return nil }
