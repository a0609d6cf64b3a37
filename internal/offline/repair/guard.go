package repair

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// A guard is the file system on which a repair runs the broker's storage code. It adds two rules.
//
// After a failed write or an interrupt, every change fails, as if the process had crashed. A broker tolerates a full
// disk by keeping state in memory, such as the outcome of a transaction. A repair would lose that state when it exits.
//
// While onAside is set, the bytes that recovery would delete, truncate or overwrite are set aside.
//
// A guard is not safe for concurrent use.
type guard struct {
	vfs.FS
	ctx     context.Context
	dryRun  bool // FS is an overlay, so large files need not be written
	failure error
	onAside func(file, aside string, size int64)
}

// failed returns the error that has ended the repair, or nil.
func (g *guard) failed() error {
	if g.failure == nil {
		g.failure = g.ctx.Err()
	}
	return g.failure
}

// change runs an operation that changes a file.
func (g *guard) change(op func() error) error {
	if err := g.failed(); err != nil {
		return err
	}
	err := op()
	if isSystemFault(err) {
		g.failure = err
	}
	return err
}

// isSystemFault reports whether an error comes from the disk or the process, and not from the state of one file.
func isSystemFault(err error) bool {
	fault := vfs.FaultOf(err)
	return fault > vfs.ValueFault && fault != vfs.FileFault
}

func (g *guard) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	if flag&(os.O_CREATE|os.O_TRUNC) == 0 {
		f, err = g.FS.OpenFile(name, flag, perm)
	} else {
		err = g.change(func() (err error) {
			f, err = g.FS.OpenFile(name, flag, perm)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	return guardedFile{f, g}, nil
}

// Remove still removes unfinished output after a failure, so that a full disk gets its space back.
func (g *guard) Remove(name string) error {
	isUnfinished := strings.HasSuffix(name, segment.CleanedSuffix) || strings.HasSuffix(name, temporarySuffix)
	if g.failure != nil && isUnfinished {
		return g.FS.Remove(name)
	}
	if size := g.protectedSize(name); size > 0 {
		return g.moveAside(name, size)
	}
	return g.change(func() error { return g.FS.Remove(name) })
}

// Rename replaces neither a protected file nor an .aside file. In the second case it chooses an unused name.
func (g *guard) Rename(oldname, newname string) (err error) {
	if size := g.protectedSize(newname); size > 0 {
		err = g.moveAside(newname, size)
	} else if stem, ok := strings.CutSuffix(newname, recovery.AsideSuffix); ok {
		newname = g.freeAsideName(stem)
	}
	if err != nil {
		return err
	}
	return g.change(func() error { return g.FS.Rename(oldname, newname) })
}

func (g *guard) Mkdir(name string, perm fs.FileMode) error {
	return g.change(func() error { return g.FS.Mkdir(name, perm) })
}

func (g *guard) SyncDir(name string) error {
	return g.change(func() error { return g.FS.SyncDir(name) })
}

func (g *guard) SetModTime(name string, t time.Time) error {
	return g.change(func() error { return g.FS.SetModTime(name, t) })
}

// protectedSize returns the size of a file that recovery must not destroy, and otherwise 0. Such a file has batches, or
// is the transaction index of a missing segment.
func (g *guard) protectedSize(path string) int64 {
	base, kind, suffix, ok := segment.ParseName(filepath.Base(path))
	if g.onAside == nil || !ok {
		return 0
	}
	isUnfinished := suffix == segment.CleanedSuffix // the segments from which it was made still exist
	isSetAside := strings.HasSuffix(suffix, recovery.AsideSuffix)
	if isUnfinished || isSetAside {
		return 0
	}
	isTxnIndex := kind == segment.TxnIndexFile && suffix == ""
	isOrphan := isTxnIndex && !exists(g.FS, segmentPath(filepath.Dir(path), base, segment.LogFile))
	if kind != segment.LogFile && !isOrphan {
		return 0
	}
	info, err := g.FS.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (g *guard) moveAside(path string, size int64) error {
	aside, err := g.renameAside(path)
	if err == nil {
		g.onAside(path, aside, size)
	}
	return err
}

type guardedFile struct {
	vfs.File
	g *guard
}

func (f guardedFile) WriteAt(b []byte, position int64) (n int, err error) {
	if had := f.g.protectedSize(f.Name()); had > position {
		if err := f.setAside(position, min(had-position, int64(len(b)))); err != nil {
			return 0, err
		}
	}
	err = f.g.change(func() (err error) {
		n, err = f.File.WriteAt(b, position)
		return err
	})
	return n, err
}

func (f guardedFile) Sync() error { return f.g.change(f.File.Sync) }

func (f guardedFile) Truncate(size int64) error {
	if had := f.g.protectedSize(f.Name()); had > size {
		if err := f.setAside(size, had-size); err != nil {
			return err
		}
	}
	return f.g.change(func() error { return f.File.Truncate(size) })
}

// setAside copies bytes that are about to leave the file.
func (f guardedFile) setAside(position, size int64) error {
	aside, err := f.g.copyAside(f.Name(), position, size, positionStem(f.Name(), position))
	if err != nil {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(f.g.checkSetAside(aside, size))
	}
	f.g.onAside(f.Name(), aside, size)
	return nil
}

func exists(fsys vfs.FS, path string) bool {
	_, err := fsys.Stat(path)
	return err == nil
}

func segmentPath(dir string, base int64, kind segment.Kind) string {
	return filepath.Join(dir, segment.Name(base, kind, ""))
}
