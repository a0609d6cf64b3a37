package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// streamEntries is the number of offset index entries that a rebuild or a recovery handles at a time.
const streamEntries = 4096

var indexKinds = [...]Kind{IndexFile, TimeIndexFile}

// newIndexFiles are the temporary files of a rebuild. They replace the index files only when they are complete and
// synced, because a time index that lacks its end could make retention delete the segment too early.
type newIndexFiles struct {
	s     *Segment
	files [len(indexKinds)]vfs.File // nil unless the file exists under its temporary name
	err   error                     // the first failure
}

func (o *newIndexFiles) started() bool { return o.files[0] != nil || o.err != nil }

// pathLocked returns a temporary name. The suffix makes Kafka and gregor remove a leftover at startup, and the prefix
// keeps them from concluding that the segment was being deleted. The caller must hold fileSet.path.
func (o *newIndexFiles) pathLocked(kind Kind) string {
	return filepath.Join(o.s.files.path.dir, "rebuild-"+Name(o.s.base, kind, DeletedSuffix))
}

func (o *newIndexFiles) create() error {
	n := &o.s.files
	n.path.RLock()
	defer n.path.RUnlock()
	for i, kind := range indexKinds {
		f, err := n.fs.OpenFile(o.pathLocked(kind), os.O_RDWR|os.O_CREATE|os.O_EXCL, filemode.File)
		if err != nil {
			return err
		}
		o.files[i] = f
	}
	return nil
}

// write moves the new entries of idx, which must not be shared, from memory to the files. finish reports a failure.
func (o *newIndexFiles) write(idx *indexes) {
	if !o.started() {
		o.err = o.create()
	}
	if o.err == nil {
		o.err = errors.Join(
			writeUnstored(offsetLayout, o.files[0], &idx.offsets),
			writeUnstored(timeLayout, o.files[1], &idx.times),
		)
	}
	idx.markStored(o.s)
}

// finish writes the remaining entries and syncs the files.
func (o *newIndexFiles) finish(idx *indexes) error {
	o.write(idx)
	if o.err != nil {
		return o.err
	}
	return errors.Join(o.files[0].Sync(), o.files[1].Sync())
}

// installLocked replaces the index files, unless the segment was closed or removed. The caller must hold Segment.index.
func (o *newIndexFiles) installLocked() error {
	if invariant.Enabled() {
		invariant.Assert(o.checkWritten())
	}
	o.s.log.mu.Lock()
	closed := o.s.log.closed
	o.s.log.mu.Unlock()
	if closed {
		return fs.ErrClosed
	}
	n := &o.s.files
	n.path.RLock()
	defer n.path.RUnlock()
	for i, kind := range indexKinds {
		if err := n.fs.Rename(o.pathLocked(kind), n.nameLocked(kind)); err != nil {
			return err
		}
		n.renamed.Store(true)
		o.files[i].Close()
		o.files[i] = nil
	}
	o.s.index.noFiles = false
	return nil
}

// checkWritten checks that the files exist and that no write to them has failed.
func (o *newIndexFiles) checkWritten() error {
	if o.err != nil || !o.started() {
		return fmt.Errorf("%s: installing incomplete indexes (write error: %v)", o.s.Path(IndexFile), o.err)
	}
	return nil
}

// discard removes the files that were not installed. If that fails, the next startup removes them.
func (o *newIndexFiles) discard() {
	n := &o.s.files
	n.path.RLock()
	defer n.path.RUnlock()
	for i, f := range o.files {
		if f != nil {
			f.Close()
			_ = n.fs.Remove(o.pathLocked(indexKinds[i]))
		}
	}
}
