package epoch

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Cache knows the offset at which each leader epoch started. Replicas compare their caches to find where their logs
// diverge (Kafka class LeaderEpochFileCache, KIP-101).
//
// The log changes the cache under its append lock, and lookups take no lock. A change is in memory at once and in the
// file after Sync. The log calls Sync without that lock, before it acknowledges an append (but see
// commitlog.Log.SyncEpochs) and before the recovery point passes the change. If a crash loses an entry, recovery finds
// it again in the batches.
//
// The current leader's epoch gets no entry until a batch is written in it. Until then it starts at the log end, and
// only the cluster metadata stores it (docs/decisions/0007).
//
// Invariant: epochs and start offsets are both strictly increasing.
type Cache struct {
	fs  vfs.FS
	dir string // guarded by file

	// entries is replaced by the writer, never modified. The pointer is never nil.
	entries  atomic.Pointer[[]checkpoint.EpochEntry]
	written  atomic.Pointer[[]checkpoint.EpochEntry] // the value of entries that is durable, or nil
	entered  atomic.Int32                            // the current leader's epoch, or -1
	verified atomic.Bool                             // the entries match the batches; see Verify
	// believed is the value of entries that recovery may find in the file, or nil if it would find none. It is set before
	// the first write, and otherwise after a write.
	believed atomic.Pointer[[]checkpoint.EpochEntry]

	file sync.Mutex // held while the file is written
}

func New(fsys vfs.FS, dir string) *Cache {
	c := &Cache{fs: fsys, dir: dir}
	c.entered.Store(-1)
	c.store(nil)
	return c
}

// Open reads leader-epoch-checkpoint in a partition directory, and drops entries that contradict a later one. If the
// file is corrupt but its entries are readable, Open returns both a cache and an error.
func Open(fsys vfs.FS, dir string) (*Cache, error) {
	entries, err := checkpoint.ReadEpochs(fsys, filepath.Join(dir, checkpoint.LeaderEpochs))
	if !checkpoint.HasAllEntries(err) {
		return nil, err
	}
	c := New(fsys, dir)
	for _, e := range entries {
		c.Assign(e.Epoch, e.StartOffset)
	}
	if err == nil && len(c.Entries()) == len(entries) {
		c.setWritten(c.entries.Load())
	}
	return c, err
}

// Restore returns a cache whose entries are known to match the file. Without entries the file may be missing.
func Restore(fsys vfs.FS, dir string, entries []checkpoint.EpochEntry) *Cache {
	c := New(fsys, dir)
	c.entries.Store(&entries)
	c.setWritten(&entries)
	return c
}

func (c *Cache) path() string { return filepath.Join(c.dir, checkpoint.LeaderEpochs) }

// LockDir returns the partition directory and prevents MoveDir and Sync from running until unlock is called.
func (c *Cache) LockDir() (dir string, unlock func()) {
	c.file.Lock()
	return c.dir, c.file.Unlock
}

// MoveDir calls rename, which moves the partition directory to dir, while the checkpoint is not being written.
func (c *Cache) MoveDir(dir string, rename func() error) error {
	c.file.Lock()
	defer c.file.Unlock()
	err := rename()
	if err == nil {
		c.dir = dir
	}
	return err
}

// CopyFrom replaces the contents of c with those of the cache of another copy of the log.
func (c *Cache) CopyFrom(from *Cache) {
	c.store(from.Entries())
	c.entered.Store(from.entered.Load())
	c.verified.Store(from.verified.Load())
}

// Dirty reports whether the cache has changes that the file lacks.
func (c *Cache) Dirty() bool { return c.entries.Load() != c.written.Load() }

// Misleads reports whether the file may give the last batch another epoch than it has. Recovery takes a committed batch
// for corrupt in that case. A file without entries contradicts no batch.
func (c *Cache) Misleads() bool {
	believed := c.believed.Load()
	return believed != nil && believed != c.entries.Load()
}

func (c *Cache) setWritten(entries *[]checkpoint.EpochEntry) {
	c.written.Store(entries)
	if len(*entries) == 0 {
		entries = nil
	}
	c.believed.Store(entries)
}

// announce returns the entries for the next write. They include each epoch for which Misleads has returned false.
func (c *Cache) announce() *[]checkpoint.EpochEntry {
	entries := c.entries.Load()
	if c.believed.Load() != nil || len(*entries) == 0 {
		return entries
	}
	for c.believed.Load() != entries { // until no epoch has come in between
		c.believed.Store(entries)
		entries = c.entries.Load()
	}
	return entries
}

// Entries returns the entries in ascending order. The caller must not modify them.
func (c *Cache) Entries() []checkpoint.EpochEntry { return *c.entries.Load() }

func (c *Cache) store(entries []checkpoint.EpochEntry) {
	c.entries.Store(&entries)
	if invariant.Enabled() {
		invariant.Assert(c.Check(math.MaxInt64))
	}
}

// Sync returns once the file has all earlier changes, even if a concurrent call is the one that writes them.
func (c *Cache) Sync() error {
	if !c.Dirty() {
		return nil
	}
	c.file.Lock()
	defer c.file.Unlock()
	if !c.Dirty() {
		return nil
	}
	entries := c.announce()
	if err := checkpoint.WriteEpochs(c.fs, c.path(), *entries); err != nil {
		return err
	}
	c.setWritten(entries)
	return nil
}

// Assign records that epoch starts at offset start. It drops the entries that contradict this: those of the same or a
// later epoch, and those that start at or after start.
func (c *Cache) Assign(epoch int32, start int64) {
	if epoch >= 0 && start >= 0 && c.entered.Load() > epoch {
		c.entered.Store(-1)
	}
	c.AssignMirrored(epoch, start)
}

// AssignMirrored is like Assign, but the current leader's epoch stays after the new entry.
func (c *Cache) AssignMirrored(epoch int32, start int64) {
	if epoch < 0 || start < 0 {
		return
	}
	entries := c.Entries()
	n := len(entries)
	if n > 0 && entries[n-1].Epoch == epoch && entries[n-1].StartOffset <= start {
		return
	}
	for n > 0 && (entries[n-1].Epoch >= epoch || entries[n-1].StartOffset >= start) {
		n--
	}
	c.store(append(slices.Clone(entries[:n]), checkpoint.EpochEntry{Epoch: epoch, StartOffset: start}))
}

// Enter records that this broker leads in epoch from the log end on. It drops entries of later epochs, which cannot be
// valid.
func (c *Cache) Enter(epoch int32, logEnd int64) {
	if e, ok := c.Latest(); ok && e.Epoch > epoch {
		c.Assign(epoch, logEnd)
	}
	c.entered.Store(epoch)
}

// Latest returns the last entry.
func (c *Cache) Latest() (checkpoint.EpochEntry, bool) {
	entries := c.Entries()
	if len(entries) == 0 {
		return checkpoint.EpochEntry{}, false
	}
	return entries[len(entries)-1], true
}

// LatestEpoch returns the highest known epoch, or -1.
func (c *Cache) LatestEpoch() int32 {
	epoch := c.entered.Load()
	if e, ok := c.Latest(); ok {
		epoch = max(epoch, e.Epoch)
	}
	return epoch
}

// view returns the entries, and the leader's epoch if nothing has been written in it yet (otherwise -1). That idle
// epoch replaces any entry that starts at the log end.
func (c *Cache) view(logEnd int64) (entries []checkpoint.EpochEntry, idle int32) {
	idle, entries = c.entered.Load(), c.Entries()
	n := len(entries)
	if n > 0 && entries[n-1].Epoch >= idle {
		return entries, -1
	}
	if idle >= 0 && n > 0 && entries[n-1].StartOffset >= logEnd {
		n, _ = searchStart(entries, logEnd)
	}
	return entries[:n], idle
}

// EndOffset implements OffsetForLeaderEpoch. It returns the highest known epoch at or below the requested one, and the
// offset at which that epoch ended. Both are -1 if the epoch is unknown.
func (c *Cache) EndOffset(epoch int32, logEnd int64) (int32, int64) {
	entries, latest := c.view(logEnd)
	n := len(entries)
	if latest < 0 && n > 0 {
		latest = entries[n-1].Epoch
	}
	switch {
	case epoch < 0 || epoch > latest:
		return -1, -1
	case epoch == latest:
		return epoch, logEnd
	}
	i, found := slices.BinarySearchFunc(entries, epoch, func(e checkpoint.EpochEntry, epoch int32) int {
		return int(int64(e.Epoch) - int64(epoch))
	})
	if found {
		i++
	}
	end := logEnd // unless a higher epoch follows
	if i < n {
		end = entries[i].StartOffset
	}
	if i == 0 {
		return epoch, end
	}
	return entries[i-1].Epoch, end
}

// EpochFor returns the epoch in which offset was or will be written.
func (c *Cache) EpochFor(offset, logEnd int64) (int32, bool) {
	entries, idle := c.view(logEnd)
	if idle >= 0 && offset >= logEnd {
		return idle, true
	}
	i, found := searchStart(entries, offset)
	if found {
		i++
	}
	if i == 0 {
		return -1, false
	}
	return entries[i-1].Epoch, true
}

// TruncateFromEnd drops the epochs that start at or after end, including the leader's idle epoch.
func (c *Cache) TruncateFromEnd(end int64) {
	c.entered.Store(-1)
	c.DropFrom(end)
}

// DropFrom is like TruncateFromEnd, but keeps the leader's idle epoch.
func (c *Cache) DropFrom(end int64) {
	entries := c.Entries()
	if i, _ := searchStart(entries, end); i < len(entries) {
		c.store(slices.Clone(entries[:i]))
	}
}

// TruncateFromStart drops the epochs that ended before start, and moves the start of the epoch that contains it.
func (c *Cache) TruncateFromStart(start int64) {
	entries := c.Entries()
	i, found := searchStart(entries, start)
	if i == 0 {
		return
	}
	if found {
		c.store(slices.Clone(entries[i:]))
		return
	}
	kept := slices.Clone(entries[i-1:])
	kept[0].StartOffset = start
	c.store(kept)
}

// Trim fits the entries to a log with the offsets [start, end). A log that retention has emptied keeps the epoch of its last
// record, by which elections compare it with other logs.
func (c *Cache) Trim(start, end int64) {
	if entries := c.Entries(); start == end && end > 0 && len(entries) > 0 && entries[0].StartOffset == end {
		end++
	}
	c.TruncateFromEnd(end)
	c.TruncateFromStart(start)
}

func (c *Cache) Clear() {
	c.entered.Store(-1)
	if len(c.Entries()) > 0 {
		c.store(nil)
	}
}

// searchStart returns the index of the first entry that begins at offset or later.
func searchStart(entries []checkpoint.EpochEntry, offset int64) (int, bool) {
	return slices.BinarySearchFunc(entries, offset, func(e checkpoint.EpochEntry, offset int64) int {
		switch {
		case e.StartOffset < offset:
			return -1
		case e.StartOffset > offset:
			return 1
		}
		return 0
	})
}

func (c *Cache) Check(end int64) error {
	entries := c.Entries()
	for i, e := range entries {
		if e.StartOffset > end {
			return fmt.Errorf("leader epoch %d begins at %d, beyond the log end %d", e.Epoch, e.StartOffset, end)
		}
		if i > 0 && (entries[i-1].Epoch >= e.Epoch || entries[i-1].StartOffset >= e.StartOffset) {
			return fmt.Errorf("leader epoch %d at %d follows %d at %d", e.Epoch, e.StartOffset, entries[i-1].Epoch, entries[i-1].StartOffset)
		}
	}
	return nil
}

// Recover adds the epoch of a batch that recovery has read, if the file did not have it yet. After a truncation the
// file may also have the last epoch with a start offset that is too high.
func (c *Cache) Recover(b record.Batch) {
	e, ok := c.Latest()
	if b.Magic() >= 2 && (!ok || b.LeaderEpoch() > e.Epoch || b.LeaderEpoch() == e.Epoch && b.BaseOffset() < e.StartOffset) {
		c.Assign(b.LeaderEpoch(), b.BaseOffset())
	}
}

// Replace makes entries the contents of the cache, without those that contradict a later one.
func (c *Cache) Replace(entries []checkpoint.EpochEntry) {
	valid := New(nil, "")
	for _, e := range entries {
		valid.Assign(e.Epoch, e.StartOffset)
	}
	c.store(valid.Entries())
}
