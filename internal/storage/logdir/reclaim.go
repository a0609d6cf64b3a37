package logdir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// A reclaimer makes room for a startup on a disk that has no free space, and whose reserve file is missing or nearly
// used up. It frees only files that are already deleted, or that loading rebuilds from other files. It runs before
// recovery, so it keeps every file and name by which recovery tells lost records from deleted ones.
type reclaimer struct {
	fs      vfs.FS
	caches  segment.Caches
	onHost  bool // see dir.onHost
	freed   int64
	removed []string
}

// reclaim removes files until wanted bytes are free, beginning with those that cost least. Only an exhausted disk loses
// more than deleted segments and offset indexes. No log may be open.
func (m *Manager) reclaim(d *dir, wanted int64, exhausted bool) {
	r := reclaimer{fs: m.cfg.FS, caches: m.cfg.Caches, onHost: d.onHost}
	_, r.freed, _ = r.fs.Space(d.path)
	for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets} {
		r.remove(d.file(name + ".tmp")) // no reader opens these
	}
	r.eachFile(d, wanted, isDeletedSegment, r.empty)
	r.eachFile(d, wanted, r.isRebuildableIndex, r.remove)
	// The remaining files cost more to rebuild, so they are removed only to let the metadata log be written at all.
	if exhausted && r.freed < diskspace.MetadataRoom {
		// The topic ID of the metadata log is a constant.
		r.remove(filepath.Join(d.path, metadataLogName, checkpoint.PartitionMetadataFile))
		r.eachFile(d, diskspace.MetadataRoom, r.isRebuildableEpochs, r.remove)
	}
	const namesMax = 40
	m.logger.Warn("disk is completely full and its reserve file is missing or nearly used up; removed files that can be rebuilt, so that the node can start; free space or delete a topic",
		"dir", d.path,
		"count", len(r.removed),
		"files", r.removed[:min(len(r.removed), namesMax)])
}

// eachFile calls free for the matching files of the partitions until enough bytes are free.
func (r *reclaimer) eachFile(
	d *dir,
	enough int64,
	matches func(path string, siblings []fs.DirEntry) bool,
	free func(path string),
) {
	for _, at := range d.listing.live {
		if r.freed >= enough {
			return
		}
		entries, _ := r.fs.ReadDir(at.Path) // loading reports the error
		for _, e := range entries {
			path := filepath.Join(at.Path, e.Name())
			if r.freed < enough && e.Type().IsRegular() && matches(path, entries) {
				free(path)
			}
		}
	}
}

func isDeletedSegment(path string, _ []fs.DirEntry) bool {
	return strings.HasSuffix(path, ".log"+segment.DeletedSuffix)
}

// isRebuildableIndex reports whether a file is the offset index of an intact segment. Any other index may be the only
// sign that a segment is missing, truncated or overwritten.
func (r *reclaimer) isRebuildableIndex(path string, _ []fs.DirEntry) bool {
	base, kind, suffix, ok := segment.ParseName(filepath.Base(path))
	isOffsetIndex := ok && kind == segment.IndexFile && suffix == ""
	if !isOffsetIndex || r.sizeOf(path) == 0 { // an empty file frees nothing
		return false
	}
	_, intact := r.segmentEnd(filepath.Dir(path), base)
	return intact
}

// segmentEnd returns the offset after the last batch of a segment. intact means that its .log file exists, starts at or
// above its base offset, ends with a whole batch, and reaches the last entries of its indexes.
func (r *reclaimer) segmentEnd(dir string, base int64) (end int64, intact bool) {
	s, err := segment.Open(r.fs, dir, base, segment.Config{
		ReadOnly: true,
		Files:    r.caches.Files,
		Indexes:  r.caches.Indexes,
	})
	if err != nil {
		return 0, false
	}
	defer s.Abandon()
	position, offset, err := s.LastIndexed()
	if err != nil || position >= s.Size() { // an index entry past the end shows that the file was truncated
		return 0, false
	}
	below, err := s.FirstBelowBase()
	if err != nil || below > 0 { // the file may have been overwritten with another segment
		return 0, false
	}
	end, size, err := s.End()
	if err != nil {
		return end, false
	}
	endsWithWholeBatch := size == s.Size()
	reachesLastIndexed := offset < end
	return end, endsWithWholeBatch && reachesLastIndexed
}

// isRebuildableEpochs reports whether a file lists leader epochs that begin with the first segment and do not pass the
// end of the last one. Others also describe remote or missing records.
func (r *reclaimer) isRebuildableEpochs(path string, siblings []fs.DirEntry) bool {
	if filepath.Base(path) != checkpoint.LeaderEpochs {
		return false
	}
	epochs, err := checkpoint.ReadEpochs(r.fs, path)
	var bases []int64 // ascending, as the names are
	for _, e := range siblings {
		base, kind, suffix, ok := segment.ParseName(e.Name())
		if ok && kind == segment.LogFile && suffix == "" {
			bases = append(bases, base)
		}
	}
	// The batches cannot restore the epochs of lost offsets, nor those of offsets before the first segment.
	hasLosses := slices.ContainsFunc(siblings, func(e fs.DirEntry) bool { return e.Name() == checkpoint.Losses })
	beginTogether := len(epochs) != 0 && len(bases) != 0 && bases[0] == epochs[0].StartOffset
	if err != nil || hasLosses || !beginTogether {
		return false
	}
	end, intact := r.segmentEnd(filepath.Dir(path), bases[len(bases)-1])
	// An epoch that starts past the log end may be the only sign that records are missing.
	return intact && epochs[len(epochs)-1].StartOffset <= end
}

// remove removes a file unless it is empty or missing.
func (r *reclaimer) remove(path string) {
	size := r.sizeOf(path)
	if size == 0 {
		return
	}
	if invariant.Enabled() {
		invariant.Assert(checkDerived(path))
	}
	err := r.fs.Remove(path)
	if err == nil {
		r.count(path, size)
	}
}

// checkDerived checks that making room removes only the kinds of files that loading can rebuild, or that nothing reads.
func checkDerived(path string) error {
	name := filepath.Base(path)
	switch {
	case strings.HasSuffix(name, ".tmp"), strings.HasSuffix(name, ".index"), name == checkpoint.LeaderEpochs:
		return nil
	case name == checkpoint.PartitionMetadataFile && filepath.Base(filepath.Dir(path)) == metadataLogName:
		return nil
	}
	return fmt.Errorf("%s is removed to make room, but cannot be rebuilt", path)
}

// empty truncates a deleted segment. Its name stays, because it tells recovery that the segment is not lost. A file
// with another hard link stays as it is, because that link may be a backup and keeps the blocks in use anyway.
func (r *reclaimer) empty(path string) {
	info, err := r.fs.Stat(path)
	hasBytes := err == nil && info.Size() != 0
	if !hasBytes {
		return
	}
	if r.onHost && !hasOneLink(path) { // only the host's file system has hard links
		return
	}
	f, err := r.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	err = r.fs.SyncDir(filepath.Dir(path)) // otherwise a power failure could give the empty file its former name
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_ = f.Sync() // some file systems reuse blocks only after a commit
		r.count(path, info.Size())
	}
}

// sizeOf returns the size of a file, or 0 if it is unknown.
func (r *reclaimer) sizeOf(path string) int64 {
	info, err := r.fs.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (r *reclaimer) count(path string, size int64) {
	r.freed += diskspace.WholeBlocks(size)
	r.removed = append(r.removed, path)
}
