package diskqueue

import (
	"hash/maphash"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/dirmap"
	"github.com/gregor-kafka/gregor/internal/storage/pagecache"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Queue schedules the operations in some directories. All methods are safe for concurrent use.
type Queue struct {
	fs      vfs.FS
	limits  limits
	dirs    dirmap.Map[*directory]
	lanes   []*lane
	seed    maphash.Seed
	created time.Time

	slots       []slot
	descriptors sync.Map // of *file, by uintptr

	// The functions of package pagecache, which tests replace.
	resident  func(f pagecache.File, position, size int64) bool
	writing   func(f pagecache.File, position, size int64) bool
	writeBack func(f pagecache.File, position, size int64)

	// mu guards the remaining fields, the lanes and directory.borrowed. It is a leaf lock, and is never held during I/O.
	mu         sync.Mutex
	borrowed   int
	waiting    int
	lastServed int // an index of lanes
}

type directory struct {
	queue    *Queue
	path     string
	lanes    [kinds]lane
	borrowed int
	backlog  backlog
}

// New returns a Queue for distinct directories of fsys.
func New(fsys vfs.FS, dirs []string, r Resources) *Queue {
	q := &Queue{
		fs: fsys, limits: limitsFor(r, len(dirs)), seed: maphash.MakeSeed(), created: time.Now(),
		resident: pagecache.Resident, writing: pagecache.Writing, writeBack: pagecache.WriteBack,
	}
	q.slots = make([]slot, q.limits.slots)
	q.dirs = dirmap.New(dirs, func(path string) *directory {
		d := &directory{queue: q, path: path, backlog: backlog{changed: make(chan struct{}, 1), bursts: map[string]burst{}}}
		for k := range kinds {
			d.lanes[k] = lane{dir: d, borrowMax: q.limits.perDir, files: map[fileKey]*waitingFile{}}
			q.lanes = append(q.lanes, &d.lanes[k])
		}
		d.lanes[coldRead].borrowMax = q.limits.perColdLane
		return d
	})
	return q
}

// directoryOf returns the innermost directory that contains a path, or nil if the path has no limits.
func (q *Queue) directoryOf(path string) *directory {
	found, rest := q.dirs.Find(path)
	first, _, _ := strings.Cut(rest, string(filepath.Separator))
	if first == topic.ClusterMetadata+"-0" {
		return nil
	}
	return found
}

func (q *Queue) keyOf(path string) fileKey { return fileKey(maphash.String(q.seed, path)) }

func (q *Queue) acquire(k kind, path string) Permit {
	d := q.directoryOf(path)
	if d == nil {
		return Permit{}
	}
	return d.lanes[k].acquire(q.keyOf(path))
}

// AcquireRead waits for the permit to read from a descriptor directly, as sendfile does. The caller must not wait for the
// network while it holds the permit. q may be nil.
func (q *Queue) AcquireRead(fd uintptr, position, size int64) Permit {
	if q == nil {
		return Permit{}
	}
	f, ok := q.descriptors.Load(fd)
	if !ok {
		return Permit{}
	}
	return f.(*file).acquireRead(position, size, nil)
}

// Stats describes a Queue at one moment.
type Stats struct {
	ThreadsMax  int
	WrittenBack int64 // bytes
	Lanes       []LaneStats
}

// LaneStats describes the operations of one kind in one directory.
type LaneStats struct {
	Dir, Kind        string
	Running, Waiting int
	Delayed          int64 // all operations that have had to wait
}

// Stats returns the current state.
func (q *Queue) Stats() Stats {
	s := Stats{ThreadsMax: q.limits.slots + q.limits.shared + q.limits.reserved*len(q.lanes)}
	inSlots := map[*lane]int{}
	for i := range q.slots {
		inSlots[q.slots[i].user.Load()]++
	}
	for _, d := range q.dirs.Values() {
		d.backlog.mu.Lock()
		s.WrittenBack += d.backlog.written
		d.backlog.mu.Unlock()
		q.mu.Lock()
		for k := range kinds {
			l := &d.lanes[k]
			running := inSlots[l] + len(l.reserved) + len(l.borrowed)
			s.Lanes = append(s.Lanes, LaneStats{d.path, kindNames[k], running, l.waiting, l.delayed})
		}
		q.mu.Unlock()
	}
	return s
}
