package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// uploadsDir, below the root, holds the files that Put has not finished.
	uploadsDir = ".gregor-uploads"

	// A key element that is longer than maxName is split into directories of about pieceLength bytes, whose names end
	// with continued.
	maxName     = 255
	pieceLength = 200
	continued   = "%+"

	copyBufferSize = 1 << 20
)

// A Folder is a Store that keeps each object in the file that its key names below a root directory. Several processes
// may share the directory.
type Folder struct {
	fs      vfs.FS
	root    string
	denied  fs.FileMode   // the permissions that new files and directories lack
	uploads atomic.Uint64 // numbers the temporary files
	existed atomic.Bool   // an operation has found the root

	reserved sync.Map // the directories of Reserve
}

// NewFolder returns the store in the directory root. The first Put creates the directory.
func NewFolder(fsys vfs.FS, root string) *Folder {
	return &Folder{fs: fsys, root: filepath.Clean(root)}
}

// NewPrivateFolder is like NewFolder, but only the owner can access the files and directories that the store creates.
func NewPrivateFolder(fsys vfs.FS, root string) *Folder {
	f := NewFolder(fsys, root)
	f.denied = 0o077
	return f
}

// checkRoot fails if the root has existed and is gone, as after an unmount. A missing file then says nothing about its
// object, and a Put must not create the root again on another file system.
func (f *Folder) checkRoot() error {
	existed := f.existed.Load() // before Stat, because a concurrent first Put may create the root
	info, err := f.fs.Stat(f.root)
	switch {
	case err == nil && info.IsDir():
		f.existed.Store(true)
	case err != nil && !isMissing(err):
		return err
	case existed:
		return fmt.Errorf("the folder %s has disappeared; mount it again, or create it if its objects are lost", f.root)
	}
	return nil
}

// checkMissing returns nil if err means that a file does not exist although the store works.
func (f *Folder) checkMissing(err error) error {
	if isMissing(err) {
		return f.checkRoot()
	}
	return err
}

// path returns the file of an object. It rejects a key that would name a file outside the root, or the file of another
// key.
func (f *Folder) path(key string) (string, error) {
	if err := CheckKey(key); err != nil {
		return "", err
	}
	names := []string{f.root}
	for element := range strings.SplitSeq(key, "/") {
		if !filepath.IsLocal(element) || strings.Contains(element, `\`) || strings.HasSuffix(element, continued) || element == uploadsDir {
			return "", fmt.Errorf("%w %q: %q cannot be a file name", ErrInvalidKey, key, element)
		}
		for len(element) > maxName {
			n := pieceLength
			for n > pieceLength-utf8.UTFMax && !utf8.RuneStart(element[n]) {
				n--
			}
			names, element = append(names, element[:n]+continued), element[n:]
		}
		names = append(names, element)
	}
	return filepath.Join(names...), nil
}

// Put implements Store.
func (f *Folder) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	path, err := f.path(key)
	if err != nil {
		return err
	}
	file, err := f.createTemporary()
	if err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	if err = errors.Join(fill(ctx, file, body, size), file.Close()); err == nil {
		err = f.publish(file.Name(), path)
	}
	if err != nil {
		f.fs.Remove(file.Name()) // AbortUploads removes it if this fails
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}

// Reserve creates the directory for the keys that start with name and a slash, so that an empty object there needs no free
// space. Delete of this Folder does not remove it.
func (f *Folder) Reserve(name string) error {
	dir, err := f.path(name)
	if err != nil {
		return err
	}
	f.reserved.Store(dir, true)
	return f.makeDir(dir)
}

// makeDir creates a directory below the root, unless the root has disappeared.
func (f *Folder) makeDir(dir string) error {
	if err := f.checkRoot(); err != nil {
		return err
	}
	return vfs.MkdirAll(f.fs, dir, filemode.Dir&^f.denied)
}

func (f *Folder) createTemporary() (vfs.File, error) {
	dir := filepath.Join(f.root, uploadsDir)
	if err := f.makeDir(dir); err != nil {
		return nil, err
	}
	f.existed.Store(true)
	for {
		name := filepath.Join(dir, fmt.Sprintf("%d-%d", time.Now().UnixNano(), f.uploads.Add(1)))
		if file, err := f.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, filemode.File&^f.denied); !errors.Is(err, fs.ErrExist) {
			return file, err
		}
	}
}

// fill copies size bytes of body to file, and syncs it.
func fill(ctx context.Context, file vfs.File, body io.ReaderAt, size int64) error {
	if size < 0 {
		return fmt.Errorf("invalid size %d", size)
	}
	buffer := make([]byte, min(size, copyBufferSize))
	for position := int64(0); position < size && ctx.Err() == nil; position += int64(len(buffer)) {
		buffer = buffer[:min(int64(len(buffer)), size-position)]
		if n, err := body.ReadAt(buffer, position); n < len(buffer) {
			return fmt.Errorf("read the source at position %d of %d: %w", position+int64(n), size, err)
		}
		if _, err := file.WriteAt(buffer, position); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return file.Sync()
}

// publish renames a complete file to path, and makes the path durable.
func (f *Folder) publish(temporary, path string) (err error) {
	const attempts = 100 // a concurrent Delete may remove the directory while it is empty
	for range attempts {
		if err = f.makeDir(filepath.Dir(path)); err == nil {
			err = f.fs.Rename(temporary, path)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	// A concurrent Put may have created any of the directories, and not synced its parent yet.
	for err == nil && path != f.root {
		path = filepath.Dir(path)
		err = f.fs.SyncDir(path)
	}
	return err
}

// Get implements Store.
func (f *Folder) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := f.path(key)
	if err = errors.Join(err, CheckRange(key, offset, length), ctx.Err()); err != nil {
		return nil, err
	}
	file, err := f.fs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil && f.holdsNoObject(path, err) {
		err = cmp.Or(f.checkRoot(), fmt.Errorf("%w in %s", ErrNotFound, f.root))
	}
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	f.existed.Store(true)
	size, err := file.Size()
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	start, end := Clip(offset, length, size)
	return &fileRange{ctx, io.NewSectionReader(file, start, end-start), file}, nil
}

// holdsNoObject reports whether an operation on path failed because it is missing or a directory.
func (f *Folder) holdsNoObject(path string, err error) bool {
	if isMissing(err) {
		return true
	}
	info, err := f.fs.Stat(path)
	return err == nil && info.IsDir()
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

type fileRange struct {
	ctx     context.Context
	section *io.SectionReader
	io.Closer
}

func (r *fileRange) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.section.Read(p)
}

// Delete implements Store. It also removes the directories that become empty.
func (f *Folder) Delete(ctx context.Context, keys ...string) error {
	var dirs []string
	for _, key := range keys {
		path, err := f.path(key)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		err = f.fs.Remove(path)
		if err != nil && f.holdsNoObject(path, err) {
			err = f.checkRoot()
		}
		if err != nil {
			return fmt.Errorf("delete %s: %w", key, err)
		}
		if dir := filepath.Dir(path); len(dirs) == 0 || dirs[len(dirs)-1] != dir {
			dirs = append(dirs, dir)
		}
	}
	for _, dir := range dirs {
		if info, err := f.fs.Stat(dir); isMissing(err) || err == nil && !info.IsDir() {
			continue
		}
		if err := f.fs.SyncDir(dir); err != nil && !isMissing(err) {
			return fmt.Errorf("delete objects: %w", err)
		}
		for dir != f.root && f.removeIfEmpty(dir) {
			dir = filepath.Dir(dir)
		}
	}
	return nil
}

// removeIfEmpty removes an empty directory. The final separator keeps a symbolic link to a directory from being removed.
func (f *Folder) removeIfEmpty(dir string) bool {
	_, reserved := f.reserved.Load(dir)
	return !reserved && f.fs.Remove(dir+string(filepath.Separator)) == nil
}

// List implements Store.
func (f *Folder) List(ctx context.Context, prefix string, each func(Object) error) error {
	slash := strings.LastIndexByte(prefix, '/')
	if slash < 0 {
		return f.walk(ctx, f.root, "", prefix, each)
	}
	dir, err := f.path(prefix[:slash])
	if err != nil {
		return err
	}
	return f.walk(ctx, dir, prefix[:slash+1], prefix, each)
}

// walk lists the objects below dir, whose keys all start with base.
func (f *Folder) walk(ctx context.Context, dir, base, prefix string, each func(Object) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entries, err := f.fs.ReadDir(dir)
	if err == nil {
		f.existed.Store(true)
	} else if err := f.checkMissing(err); err != nil {
		return fmt.Errorf("list %s: %w", prefix, err)
	}
	for _, e := range entries {
		piece, split := strings.CutSuffix(e.Name(), continued)
		key, path := base+piece, filepath.Join(dir, e.Name())
		if e.Name() == uploadsDir || !strings.HasPrefix(key, prefix) && !(split && strings.HasPrefix(prefix, key)) {
			continue
		}
		info, err := f.fs.Stat(path)
		switch {
		case isMissing(err):
			err = f.checkRoot()
		case err != nil:
			return fmt.Errorf("list %s: %w", prefix, err)
		case info.IsDir() && split:
			err = f.walk(ctx, path, key, prefix, each)
		case info.IsDir() && e.Name() != lostAndFound:
			err = f.walk(ctx, path, key+"/", prefix, each)
		case info.Mode().IsRegular() && !split:
			err = each(Object{Key: key, Size: info.Size(), Modified: info.ModTime()})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lostAndFound exists, unreadable, if the root is the top of a file system.
const lostAndFound = "lost+found"

// AbortUploads removes the temporary files that were last written before a time, whatever their keys.
func (f *Folder) AbortUploads(ctx context.Context, _ string, before time.Time) (n int, _ error) {
	dir := filepath.Join(f.root, uploadsDir)
	entries, err := f.fs.ReadDir(dir)
	if err := f.checkMissing(err); err != nil {
		return 0, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := f.fs.Stat(path)
		if err == nil && info.ModTime().Before(before) {
			if err = f.fs.Remove(path); err == nil {
				n++
			}
		}
		if err != nil && !isMissing(err) {
			return n, err
		}
	}
	return n, ctx.Err()
}
