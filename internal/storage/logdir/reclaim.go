package logdir

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A reclaimer makes room for a startup on a disk that has no free space, and whose reserve file is missing or nearly
// used up. It removes only files that are already deleted, or that loading rebuilds from other files.
type reclaimer struct {
	fs      vfs.FS
	freed   int64
	removed []string
}

// reclaim removes files until wanted bytes are free, beginning with those that cost least. Only an exhausted disk loses
// more than deleted segments and offset indexes. No log may be open.
func (m *Manager) reclaim(d *dir, wanted int64, exhausted bool) {
	r := reclaimer{fs: m.cfg.FS}
	_, r.freed, _ = r.fs.Space(d.path)
	for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets} {
		r.remove(d.file(name + ".tmp"))
	}
	r.eachFile(d, wanted, func(path string, _ []fs.DirEntry) bool {
		return strings.HasSuffix(path, ".log"+segment.DeletedSuffix)
	})
	r.eachFile(d, wanted, func(path string, _ []fs.DirEntry) bool { return filepath.Ext(path) == ".index" })
	if exhausted && r.freed < diskspace.MetadataRoom {
		r.remove(filepath.Join(d.path, metadataLogName, checkpoint.PartitionMetadataFile)) // its topic ID is a constant
		r.eachFile(d, diskspace.MetadataRoom, r.isRebuildableEpochs)
	}
	const namesMax = 40
	m.logger.Warn("disk is completely full and its reserve file is missing or nearly used up; removed files that can be rebuilt, so that the node can start; free space or delete a topic",
		"dir", d.path, "count", len(r.removed), "files", r.removed[:min(len(r.removed), namesMax)])
}

// eachFile removes the matching files of the partitions until enough bytes are free.
func (r *reclaimer) eachFile(d *dir, enough int64, matches func(path string, siblings []fs.DirEntry) bool) {
	for _, at := range d.listing.live {
		if r.freed >= enough {
			return
		}
		entries, _ := r.fs.ReadDir(at.Path) // loading reports the error
		for _, e := range entries {
			path := filepath.Join(at.Path, e.Name())
			if r.freed < enough && matches(path, entries) {
				r.remove(path)
			}
		}
	}
}

// isRebuildableEpochs reports whether a file lists leader epochs that begin with the first segment. Others also describe
// remote or missing records.
func (r *reclaimer) isRebuildableEpochs(path string, siblings []fs.DirEntry) bool {
	if filepath.Base(path) != checkpoint.LeaderEpochs {
		return false
	}
	epochs, err := checkpoint.ReadEpochs(r.fs, path)
	first := slices.IndexFunc(siblings, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == ".log" })
	hasLosses := slices.ContainsFunc(siblings, func(e fs.DirEntry) bool { return e.Name() == checkpoint.Losses })
	if err != nil || len(epochs) == 0 || first < 0 || hasLosses {
		return false
	}
	base, ok := checkpoint.LeadingOffset(siblings[first].Name())
	return ok && base == epochs[0].StartOffset
}

// remove removes a file unless it is empty or missing.
func (r *reclaimer) remove(path string) {
	info, err := r.fs.Stat(path)
	if err != nil || info.Size() == 0 {
		return
	}
	err = r.fs.Remove(path)
	if err == nil {
		r.freed += diskspace.WholeBlocks(info.Size())
		r.removed = append(r.removed, path)
	}
}
