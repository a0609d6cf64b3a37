package repair

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

const temporarySuffix = ".tmp"

// positionStem names the bytes of a file that start at a position and have no offsets of their own.
func positionStem(path string, position int64) string { return fmt.Sprintf("%s.%d", path, position) }

// asideName returns the nth name for an .aside file, counted from 1.
func asideName(stem string, n int) string { return stem + recovery.NthAsideSuffix(n) }

func (g *guard) freeAsideName(stem string) string {
	n := 1
	for exists(g.FS, asideName(stem, n)) {
		n++
	}
	return asideName(stem, n)
}

// renameAside durably renames a file to an unused name that ends in .aside, and returns that.
func (g *guard) renameAside(path string) (string, error) {
	aside := g.freeAsideName(path)
	err := g.change(func() error { return g.FS.Rename(path, aside) })
	if err != nil {
		return "", err
	}
	return aside, g.SyncDir(filepath.Dir(path))
}

// copyAside durably copies a part of a file to an .aside file with the same permissions, and returns its path. It
// reuses the copy of an interrupted run, and never replaces another file.
func (g *guard) copyAside(path string, position, size int64, stem string) (string, error) {
	from, err := g.FS.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return "", err
	}
	defer from.Close()
	part := func() io.Reader { return io.NewSectionReader(from, position, size) }
	n := 1
	for ; exists(g.FS, asideName(stem, n)); n++ {
		same, err := hasContent(g.FS, asideName(stem, n), part())
		if err != nil {
			return "", err
		}
		if same { // the interrupted run may not have synced the rename
			return asideName(stem, n), g.SyncDir(filepath.Dir(path))
		}
	}
	aside := asideName(stem, n)
	info, err := g.FS.Stat(path)
	if err != nil || g.dryRun {
		return aside, err
	}
	// The copy gets its name only when it is complete, so an .aside file never has just a part of the bytes.
	to, err := g.OpenFile(aside+temporarySuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, filemode.OfCopy(info.Mode()))
	if err != nil {
		return "", err
	}
	_, err = io.CopyN(io.NewOffsetWriter(to, 0), part(), size)
	if err == nil {
		err = to.Sync()
	}
	if err := errors.Join(err, to.Close()); err != nil {
		return "", errors.Join(err, g.Remove(aside+temporarySuffix))
	}
	if err := g.Rename(aside+temporarySuffix, aside); err != nil {
		return "", err
	}
	return aside, g.SyncDir(filepath.Dir(path))
}

func hasContent(fsys vfs.FS, path string, want io.Reader) (bool, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	got := sha256.New()
	wanted := sha256.New()
	_, gotErr := io.Copy(got, io.NewSectionReader(f, 0, size))
	_, wantedErr := io.Copy(wanted, want)
	return string(got.Sum(nil)) == string(wanted.Sum(nil)), errors.Join(gotErr, wantedErr)
}

// overwrite replaces bytes of a file in place, after it has set the old ones aside. It returns the path of those.
func (g *guard) overwrite(path string, position int64, data []byte) (string, error) {
	aside, err := g.copyAside(path, position, int64(len(data)), positionStem(path, position))
	if err != nil {
		return "", err
	}
	if invariant.Enabled() {
		invariant.Assert(g.checkSetAside(aside, int64(len(data))))
	}
	f, err := g.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	_, err = f.WriteAt(data, position)
	return aside, errors.Join(err, f.Sync(), f.Close())
}

// checkSetAside checks that an .aside file has all the bytes that are about to leave a log.
func (g *guard) checkSetAside(aside string, size int64) error {
	if g.dryRun { // copyAside writes nothing
		return nil
	}
	info, err := g.FS.Stat(aside)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%d bytes leave a log, but %s does not exist", size, aside)
	}
	if err == nil && info.Size() != size { // any other error is a fault of the disk
		return fmt.Errorf("%d bytes leave a log, but %s has %d", size, aside, info.Size())
	}
	return nil
}

func readAt(fsys vfs.FS, path string, position, size int64) ([]byte, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	_, err = f.ReadAt(b, position)
	return b, errors.Join(err, f.Close())
}
