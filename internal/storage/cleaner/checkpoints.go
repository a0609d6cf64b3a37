package cleaner

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// checkpoints manages the cleaner-offset-checkpoint file of each log directory, which records the offset up to which
// each log was cleaned. It is safe for concurrent use.
type checkpoints struct {
	fs     vfs.FS
	logger *slog.Logger

	mu struct {
		sync.Mutex
		dirs map[string]*dirCheckpoint
	}
}

// A dirCheckpoint is the checkpoint of one log directory. The file is read on first use and rewritten on each change.
// Logs whose entries cannot be parsed are cleaned from their start. The mutex is held while the file is written, which
// blocks only work on the same directory.
type dirCheckpoint struct {
	mu      sync.Mutex
	entries map[topic.Partition]int64 // nil until the file has been read
	limits  map[topic.Partition]int64 // the files have no higher offsets; see setWithLimit
	offline bool                      // the file is no longer read or written
}

func newCheckpoints(fsys vfs.FS, logger *slog.Logger) *checkpoints {
	c := &checkpoints{fs: fsys, logger: logger}
	c.mu.dirs = make(map[string]*dirCheckpoint)
	return c
}

// lock locks and returns the checkpoint of a directory. The caller must unlock it.
func (c *checkpoints) lock(dir string) *dirCheckpoint {
	c.mu.Lock()
	d := c.mu.dirs[dir]
	if d == nil {
		d = &dirCheckpoint{limits: map[topic.Partition]int64{}}
		c.mu.dirs[dir] = d
	}
	c.mu.Unlock()
	d.mu.Lock()
	return d
}

// get returns where the last cleaning of a log ended, or noCheckpoint.
func (c *checkpoints) get(dir string, p topic.Partition) int64 {
	d := c.lock(dir)
	defer d.mu.Unlock()
	if offset, ok := c.loadLocked(d, dir)[p]; ok {
		return offset
	}
	return noCheckpoint
}

// set records the offsets at which cleanings ended.
func (c *checkpoints) set(dir string, offsets map[topic.Partition]int64) error {
	return c.change(dir, func(entries map[topic.Partition]int64) { maps.Copy(entries, offsets) })
}

// setWithLimit is set for one log, but stores at most limit, which is where the log's corrupt or lost records begin. An
// operator may put those back while the broker is stopped, and the tombstones that were kept for them must then be
// applied.
func (c *checkpoints) setWithLimit(dir string, p topic.Partition, offset, limit int64) error {
	d := c.lock(dir)
	delete(d.limits, p)
	if limit < offset {
		d.limits[p] = limit
	}
	d.mu.Unlock()
	return c.set(dir, map[topic.Partition]int64{p: offset})
}

// lower limits the entry of a truncated log to offset.
func (c *checkpoints) lower(dir string, p topic.Partition, offset int64) error {
	if c.get(dir, p) <= offset {
		return nil // fast path, because thousands of logs may be truncated at once
	}
	return c.change(dir, func(entries map[topic.Partition]int64) {
		if old, ok := entries[p]; ok {
			entries[p] = min(old, offset)
		}
	})
}

// forget removes the entries of logs, so that a new log with the same name does not inherit them.
func (c *checkpoints) forget(dir string, partitions ...topic.Partition) error {
	if !c.hasAny(dir, partitions) {
		return nil // fast path, because thousands of partitions may be created at once
	}
	return c.change(dir, func(entries map[topic.Partition]int64) {
		for _, p := range partitions {
			delete(entries, p)
		}
	})
}

func (c *checkpoints) hasAny(dir string, partitions []topic.Partition) bool {
	d := c.lock(dir)
	defer d.mu.Unlock()
	entries := c.loadLocked(d, dir)
	return slices.ContainsFunc(partitions, func(p topic.Partition) bool {
		_, ok := entries[p]
		return ok
	})
}

// retain removes the entries for which keep returns false. The file is updated by the next write.
func (c *checkpoints) retain(dir string, keep func(topic.Partition) bool) {
	d := c.lock(dir)
	defer d.mu.Unlock()
	maps.DeleteFunc(c.loadLocked(d, dir), func(p topic.Partition, _ int64) bool { return !keep(p) })
}

// carry copies a log's entry to another directory.
func (c *checkpoints) carry(p topic.Partition, from, to string) error {
	offset := c.get(from, p)
	if offset == noCheckpoint {
		return c.forget(to, p) // an entry that is left there would make records count as clean
	}
	d := c.lock(from)
	limit, limited := d.limits[p]
	d.mu.Unlock()
	if !limited {
		limit = offset
	}
	return c.setWithLimit(to, p, offset, limit)
}

// dropDir discards the entries of an offline directory and stops all access to its file.
func (c *checkpoints) dropDir(dir string) {
	d := c.lock(dir)
	defer d.mu.Unlock()
	d.entries = nil
	d.offline = true
}

// change applies a change to the entries of a directory, and writes the file if they differ afterwards.
func (c *checkpoints) change(dir string, change func(map[topic.Partition]int64)) error {
	d := c.lock(dir)
	defer d.mu.Unlock()
	if d.offline {
		return nil
	}
	entries := c.loadLocked(d, dir)
	next := maps.Clone(entries) // after a failed write the entries are unchanged, so that a retry writes again
	change(next)
	if maps.Equal(entries, next) {
		return nil
	}
	stored := maps.Clone(next)
	for p, limit := range d.limits {
		if stored[p] > limit {
			stored[p] = limit
		}
	}
	// A crash between the two writes is safe, because the lower offset of the two files counts; see limitToCopy.
	for _, path := range []string{filepath.Join(dir, checkpoint.CleanerCopy), c.path(dir)} {
		if err := checkpoint.WriteOffsets(c.fs, path, stored); err != nil {
			return err
		}
	}
	d.entries = next
	return nil
}

func (c *checkpoints) loadLocked(d *dirCheckpoint, dir string) map[topic.Partition]int64 {
	if d.entries != nil || d.offline {
		return d.entries
	}
	entries, err := checkpoint.ReadOffsets(c.fs, c.path(dir))
	if err != nil {
		c.logger.Error("cleaner checkpoint is corrupt; logs whose entry cannot be read are compacted from their start",
			"file", c.path(dir), "read", len(entries), "err", err)
	}
	c.limitToCopy(dir, entries)
	d.entries = entries
	return entries
}

// limitToCopy lowers entries to those in gregor's copy of the checkpoint file, if the copy exists. Kafka's file has no
// checksum, and an offset that is too high would skip records: a skipped tombstone would expire while the value that it
// deletes remains. An offset that is too low only repeats work; the copy has such offsets after Kafka has used the
// directory.
func (c *checkpoints) limitToCopy(dir string, entries map[topic.Partition]int64) {
	path := filepath.Join(dir, checkpoint.CleanerCopy)
	if _, err := c.fs.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return
	}
	copied, err := checkpoint.ReadOffsets(c.fs, path)
	if err != nil {
		c.logger.Error("copy of the cleaner checkpoint is corrupt; "+
			"logs whose entry cannot be read are compacted from their start", "file", path, "err", err)
	}
	for p, offset := range entries {
		if limit, ok := copied[p]; ok {
			entries[p] = min(offset, limit)
		} else {
			delete(entries, p)
		}
	}
}

func (c *checkpoints) path(dir string) string { return filepath.Join(dir, checkpoint.CleanerOffsets) }
