package segment

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A Config has the settings of a segment.
type Config struct {
	// IndexIntervalBytes is index.interval.bytes: a batch gets an index entry if more than this many bytes were written
	// since the last entry. Kafka's default is 4096. A negative value counts as 0.
	IndexIntervalBytes int

	// MaxIndexSize is segment.index.bytes, the limit for each index file; 0 means 10 MiB.
	MaxIndexSize int

	// Preallocate is the initial size in bytes of a new .log file, or 0.
	Preallocate int64

	// Suffix is appended to every file name, for example CleanedSuffix.
	Suffix string

	// ReadOnly opens the files for reading only. Methods that would change them fail.
	ReadOnly bool

	Files   *FileCache  // nil means one shared by the process
	Indexes *IndexCache // nil means one shared by the process

	onReadError *func(error) // a pointer, so that Config, which is public, stays comparable
}

// WithReadErrors returns c with a function that is called when reading a Slice fails. That happens on any goroutine,
// after the read that made the slice has returned.
func WithReadErrors(c Config, report func(error)) Config {
	c.onReadError = &report
	return c
}

func (c Config) withDefaults() Config {
	c.IndexIntervalBytes = max(c.IndexIntervalBytes, 0)
	if c.MaxIndexSize <= 0 {
		c.MaxIndexSize = 10 << 20
	}
	if c.Files == nil {
		c.Files = defaultCaches.Files
	}
	if c.Indexes == nil {
		c.Indexes = defaultCaches.Indexes
	}
	return c
}

func (c *Config) maxOffsetEntries() int { return c.MaxIndexSize / offsetEntrySize }
func (c *Config) maxTimeEntries() int   { return c.MaxIndexSize / timeEntrySize }

// A Segment is one .log file of a partition and its indexes. Only one goroutine at a time, the writer, may call Append,
// AppendAborted, TruncateTo, Recover, Seal, SetIndexLimits or Close. All other methods may run concurrently with the
// writer and with each other.
type Segment struct {
	base  int64
	cfg   Config // IndexIntervalBytes and MaxIndexSize belong to the writer
	files fileSet
	log   cachedFile

	// size is the number of bytes of batches in .log. An append raises it after the write, and a truncation lowers it
	// before the file shrinks, so it does not exceed the file's size. Only truncation and recovery lower it.
	size atomic.Int64

	newest  atomic.Uint64 // the last appended batch: its relative offset, then its position, in 32 bits each; or 0
	created atomic.Int64  // UnixNano
	dirty   atomic.Bool   // .log has changed since its last sync

	produced   atomic.Bool  // see Produced
	appendedMs atomic.Int64 // see LastAppend

	idx  atomic.Pointer[indexes] // nil: not in memory
	txns atomic.Pointer[txnList] // nil: not in memory
	// txnsVerified is true if txns was verified against the batches or built from them.
	txnsVerified atomic.Bool
	// txnsComplete is true if txns is known to list every aborted transaction.
	txnsComplete atomic.Bool

	// index guards loading, replacing, extending and storing the indexes. It is not held across a sync. Lock order:
	// index, then path.
	index struct {
		sync.Mutex
		generation  int  // of the current indexes
		held        bool // a rebuild must not replace the index files
		recovering  bool // BeginRecovery is building the indexes
		owned       bool // the segment has a writer, so the indexes in memory may be ahead of the files
		noFiles     bool // .index and .timeindex are not created yet; files with those names are stale
		dirty       bool // the index files must be rewritten from memory
		unsynced    bool // .index and .timeindex need a sync
		storedTxns  int  // number of entries in .txnindex, once it has been read
		txnUnsynced bool // .txnindex needs a sync
		txnHeld     bool // .txnindex must not be written while recovery builds a new one
		noTxnFile   bool // there is no .txnindex
	}

	// rebuilding is held while the indexes are rebuilt or truncated. Lock order: rebuilding, then index.
	rebuilding sync.Mutex

	// flushing is held by Flush. Lock order: flushing, then index.
	flushing struct {
		sync.Mutex
		indexesSyncedAt int64 // size of the .log file when syncGrowingIndexes last synced
	}

	health health // of .log. Lock order: index, then health.mu, then files.path.

	// bytes is the number of bytes since the last index entry, as in indexBuilder. Only the writer uses it.
	bytes int64

	stamps timestamps
}

func newSegment(fsys vfs.FS, dir string, base int64, cfg Config) *Segment {
	s := &Segment{base: base, cfg: cfg.withDefaults()}
	s.files.fs = fsys
	s.files.base = base
	s.files.path.dir = filepath.Clean(dir)
	s.files.path.suffix = s.cfg.Suffix
	s.log.cache = s.cfg.Files
	s.log.opener = s.openLog
	s.log.onReadError = s.cfg.onReadError
	s.health.segment = s
	return s
}

// Create creates the .log file of an empty segment. It fails if the file exists. The index files are created later, by
// MakeIndexFiles or when the first entries are stored, so that producers do not wait for them during a roll. The file
// names are durable after the first Flush. After an error Create tries to remove the files.
func Create(fsys vfs.FS, dir string, base int64, cfg Config, now time.Time) (*Segment, error) {
	s := newSegment(fsys, dir, base, cfg)
	f, err := s.files.open(LogFile, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, err
	}
	if s.cfg.Preallocate > 0 {
		err = f.Truncate(s.cfg.Preallocate)
	}
	f.Close()
	if err == nil {
		err = s.files.remove(TxnIndexFile) // a deleted segment may have left one under the same name
	}
	if err != nil {
		return nil, errors.Join(err, s.Remove())
	}
	s.begin(now)
	return s, nil
}

// begin initializes a newly created, empty segment and makes the caller its writer.
func (s *Segment) begin(now time.Time) {
	s.created.Store(now.UnixNano())
	s.appendedMs.Store(now.UnixMilli())
	s.idx.Store(newIndexes(true))
	s.txns.Store(noTxns)
	s.txnsVerified.Store(true)
	s.txnsComplete.Store(true)
	s.index.owned = true
	s.index.noFiles = true
	s.index.noTxnFile = true
	s.stamps.begin(s.base)
	s.health.mu.verified = true
	s.dirty.Store(true)
	s.files.renamed.Store(true)
}

// MakeIndexFiles creates the .index and .timeindex files that Create deferred. It empties stale index files that a
// deleted segment left under the same names.
func (s *Segment) MakeIndexFiles() error {
	s.index.Lock()
	defer s.index.Unlock()
	return s.makeIndexFilesLocked()
}

func (s *Segment) makeIndexFilesLocked() error {
	if !s.index.noFiles {
		return nil
	}
	for _, kind := range []Kind{IndexFile, TimeIndexFile} {
		f, err := s.files.open(kind, os.O_RDWR|os.O_CREATE|os.O_EXCL)
		if errors.Is(err, fs.ErrExist) {
			f, err = s.files.open(kind, os.O_RDWR|os.O_TRUNC)
			s.index.unsynced = true
		}
		if err != nil {
			return err
		}
		f.Close()
	}
	s.index.noFiles = false
	s.files.renamed.Store(true)
	return nil
}

// Open opens an existing segment without reading it. After an unclean shutdown the caller must call Recover next.
// Indexes that turn out to be wrong or missing are rebuilt from the log.
func Open(fsys vfs.FS, dir string, base int64, cfg Config) (*Segment, error) {
	path := filepath.Join(dir, Name(base, LogFile, cfg.Suffix))
	info, err := fsys.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrInvalid}
	}
	return OpenInfo(fsys, dir, base, cfg, info), nil
}

// OpenInfo is like Open, for a caller that already has the FileInfo of the .log file.
func OpenInfo(fsys vfs.FS, dir string, base int64, cfg Config, log fs.FileInfo) *Segment {
	s := newSegment(fsys, dir, base, cfg)
	s.size.Store(log.Size())
	s.created.Store(log.ModTime().UnixNano())
	s.appendedMs.Store(log.ModTime().UnixMilli())
	return s
}

// BaseOffset returns the offset in the segment's file names. No record in the segment has a smaller offset.
func (s *Segment) BaseOffset() int64 { return s.base }

// Size returns the number of bytes of batches. All of them are readable by the time Size returns.
func (s *Segment) Size() int64 { return s.size.Load() }

// Created returns the time that was passed to Create. For an opened segment it is the modification time of the .log
// file when it was opened.
func (s *Segment) Created() time.Time { return time.Unix(0, s.created.Load()) }

// ModTime returns the modification time of the .log file.
func (s *Segment) ModTime() (time.Time, error) {
	info, err := s.files.stat(LogFile)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// SetModTime sets the modification time of the .log and index files. Compaction uses it for its output.
func (s *Segment) SetModTime(t time.Time) error {
	if err := s.MakeIndexFiles(); err != nil {
		return err
	}
	for _, kind := range []Kind{LogFile, IndexFile, TimeIndexFile} {
		if err := s.files.fs.SetModTime(s.Path(kind), t); err != nil {
			return err
		}
	}
	s.appendedMs.Store(min(s.appendedMs.Load(), t.UnixMilli()))
	return nil
}

// SetIndexLimits changes index.interval.bytes and segment.index.bytes; see Config. Only the writer may call it.
func (s *Segment) SetIndexLimits(intervalBytes, maxIndexSize int) {
	cfg := Config{IndexIntervalBytes: intervalBytes, MaxIndexSize: maxIndexSize}.withDefaults()
	s.index.Lock()
	defer s.index.Unlock()
	s.cfg.IndexIntervalBytes = cfg.IndexIntervalBytes
	s.cfg.MaxIndexSize = cfg.MaxIndexSize
}

// IndexFull reports whether an index has no room for another entry, so that the log must roll. Only the writer may call
// it. If the indexes cannot be read it returns false, and Append reports the error.
func (s *Segment) IndexFull() bool {
	idx, err := s.indexes()
	if err != nil {
		return false
	}
	return idx.offsets.Load().count() >= s.cfg.maxOffsetEntries() ||
		idx.times.Load().count() >= s.cfg.maxTimeEntries()-1
}

// Path returns the path of a file, which may not exist.
func (s *Segment) Path(kind Kind) string { return s.files.name(kind) }

func (s *Segment) openLog() (vfs.File, error) {
	if s.cfg.ReadOnly {
		return s.files.open(LogFile, os.O_RDONLY)
	}
	return s.files.open(LogFile, os.O_RDWR)
}

// becomeWriter prepares the segment for writing. It verifies the last index entries before any are added, and pins the
// tails of the indexes in memory.
func (s *Segment) becomeWriter() error {
	if s.index.owned { // only the writer sets it
		return nil
	}
	if s.cfg.ReadOnly {
		return ErrReadOnly
	}
	idx, err := s.indexes()
	if err != nil {
		return err
	}
	if !s.offsetIndexEndValid(idx) {
		s.invalidate(idx)
	}
	if _, err := s.loadMax(); err != nil {
		return err
	}
	s.bytes = 0
	for !s.own(idx) {
		idx, err = s.indexes()
		if err != nil {
			return err
		}
	}
	return nil
}

// own makes the caller the writer and takes the indexes out of the cache. It returns false if idx has been replaced.
func (s *Segment) own(idx *indexes) bool {
	s.index.Lock()
	defer s.index.Unlock()
	current := s.idx.Load()
	rebuilt := idx.generation != s.index.generation
	reloaded := current != nil && current != idx
	if rebuilt || reloaded {
		return false
	}
	s.cfg.Indexes.cache.remove(&idx.slot)
	s.idx.Store(idx) // the cache may have evicted it
	s.index.owned = true
	return true
}

// offsetIndexEndValid reports whether the last entry of the offset index points to its batch and is below the segment's
// end offset.
func (s *Segment) offsetIndexEndValid(idx *indexes) bool {
	e := idx.lastOffset()
	if e == beforeOffsets || idx.built {
		return true
	}
	f, err := s.log.acquire()
	if err != nil {
		return false
	}
	defer f.release()
	sc := s.scanner(f)
	defer sc.release()
	fr, err := s.entryFrame(&sc, e)
	if err != nil {
		return false
	}
	next, _, err := s.walkToEnd(&sc, fr)
	return err == nil && s.base+int64(e.offset) < next
}

// fitsBase returns ErrOffsetOverflow if the indexes of a segment with the given base offset cannot represent offset.
func fitsBase(offset, base int64) error {
	if offset < base || offset-base > math.MaxInt32 {
		return ErrOffsetOverflow
	}
	return nil
}
