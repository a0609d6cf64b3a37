package segment

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fileSet locates the files of a segment. They can be renamed while the segment is open.
type fileSet struct {
	fs   vfs.FS
	base int64

	// path is held for reading while a file is opened, for writing while files are renamed.
	path struct {
		sync.RWMutex
		dir, suffix string
	}

	renamed atomic.Bool // the directory has changed since its last sync
}

// directory returns the directory that contains the files.
func (n *fileSet) directory() string {
	n.path.RLock()
	defer n.path.RUnlock()
	return n.path.dir
}

// name returns the path of a file, which may not exist.
func (n *fileSet) name(kind Kind) string {
	n.path.RLock()
	defer n.path.RUnlock()
	return n.nameLocked(kind)
}

func (n *fileSet) nameLocked(kind Kind) string {
	digits := nameDigits(n.base)
	const separator = string(filepath.Separator) // the root ends in one, and on Windows two would start a network path
	return strings.TrimSuffix(n.path.dir, separator) + separator + string(digits[:]) + string(kind) + n.path.suffix
}

func (n *fileSet) open(kind Kind, flag int) (vfs.File, error) {
	n.path.RLock()
	defer n.path.RUnlock()
	return n.fs.OpenFile(n.nameLocked(kind), flag, filemode.File)
}

func (n *fileSet) stat(kind Kind) (fs.FileInfo, error) {
	n.path.RLock()
	defer n.path.RUnlock()
	return n.fs.Stat(n.nameLocked(kind))
}

// size returns the size of a file in bytes, or 0 if the file is missing.
func (n *fileSet) size(kind Kind) (int64, error) {
	info, err := n.stat(kind)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (n *fileSet) sync(kind Kind) error {
	f, err := n.open(kind, os.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// syncNames makes the names of the files durable.
func (n *fileSet) syncNames() error {
	if !n.renamed.Swap(false) {
		return nil
	}
	err := n.fs.SyncDir(n.directory())
	if err != nil {
		n.renamed.Store(true)
	}
	return err
}

func (n *fileSet) remove(kind Kind) error {
	n.path.RLock()
	defer n.path.RUnlock()
	if err := n.fs.Remove(n.nameLocked(kind)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// changeSuffix renames all files, .log first. It skips missing files.
func (n *fileSet) changeSuffix(from, to string) error {
	n.path.Lock()
	defer n.path.Unlock()
	return n.renameLocked(n.path.dir, from, to)
}

func (n *fileSet) renameLocked(dir, from, to string) error {
	for _, kind := range kinds {
		err := n.fs.Rename(filepath.Join(n.path.dir, Name(n.base, kind, from)),
			filepath.Join(dir, Name(n.base, kind, to)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	n.path.dir = dir
	n.path.suffix = to
	n.renamed.Store(true)
	return nil
}

// corrupt returns a *CorruptError for a position in the .log file.
func (n *fileSet) corrupt(position, offset int64, err error) error {
	return &CorruptError{Path: n.name(LogFile), Position: position, Offset: offset, Err: err}
}

// quarantined returns the error for a read of a quarantined range.
func (n *fileSet) quarantined(d Damage) error {
	return &CorruptError{Path: n.name(LogFile), Position: d.Position, Offset: d.First, Err: d.Err, End: d.End}
}

// SyncDir syncs a directory and records that in the given segments, so that their next Flush need not sync it again.
func SyncDir(fsys vfs.FS, dir string, segments ...*Segment) error {
	var renewed []*Segment
	for _, s := range segments {
		s.flushing.Lock() // a concurrent Flush waits, and then finds the directory synced
		defer s.flushing.Unlock()
		if s.files.renamed.Swap(false) {
			renewed = append(renewed, s)
		}
	}
	err := fsys.SyncDir(dir)
	if err != nil {
		for _, s := range renewed {
			s.files.renamed.Store(true)
		}
	}
	return err
}

// ChangeSuffix renames the files, .log first, for example from "" to DeletedSuffix or from CleanedSuffix to SwapSuffix.
// It skips missing files. Reads may continue during the call.
func (s *Segment) ChangeSuffix(from, to string) error {
	return s.files.changeSuffix(from, to)
}

// MoveTo renames the files into another directory of the same file system. Reads may continue during the call.
func (s *Segment) MoveTo(dir string) error {
	s.files.path.Lock()
	defer s.files.path.Unlock()
	return s.files.renameLocked(dir, s.files.path.suffix, s.files.path.suffix)
}

// Remove deletes the files. Existing slices stay valid; all other operations fail afterwards.
func (s *Segment) Remove() error {
	s.release()
	for _, kind := range kinds {
		if err := s.files.remove(kind); err != nil {
			return err
		}
	}
	return nil
}

// RenameDir renames the directory that contains segments. It blocks opens of their files during the rename, so a
// concurrent reader always uses a valid path.
func RenameDir(fsys vfs.FS, oldDir, newDir string, segments []*Segment) error {
	for _, s := range segments {
		s.files.path.Lock()
		defer s.files.path.Unlock()
	}
	if err := fsys.Rename(oldDir, newDir); err != nil {
		return err
	}
	for _, s := range segments {
		s.files.path.dir = newDir
	}
	return nil
}
