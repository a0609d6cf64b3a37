package journal

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// The sizes of a journal on a machine with enough memory and disk space.
const (
	DefaultChunkSize = 256 << 10
	DefaultSize      = 256 << 20
)

// Options describe the journal of a log directory. All fields are required.
type Options struct {
	FS  vfs.FS
	Dir string

	// ChunkSize is also the size of the journal's buffer, and four times that of the largest append that it takes.
	ChunkSize int
	Chunks    int // the most that the file may have; at least 2

	Random  io.Reader
	Times   *metrics.Histogram    // receives the duration of each group
	HasRoom func(size int64) bool // whether the disk lets the file grow

	// OnFailure receives the errors that keep the journal from being written or freed. It must not block.
	OnFailure func(error)
}

// A Log is a partition's log, as the journal uses it.
type Log interface {
	// Unsynced returns the bytes that are not durable yet. ok is false if the journal is not to take them. It must not
	// block.
	Unsynced() (_ Span, ok bool)
	// Committed follows each Unsynced, and gets its span or nil. durable is false if the journal has not taken the bytes.
	// It must not block, or keep the span.
	Committed(s *Span, durable bool)
	// SyncRecords syncs all bytes that Unsynced has returned. It must fail if any earlier sync has failed.
	SyncRecords() error
}

var errAbandoned = errors.New("the journal is closed")

// A Span is a range of whole batches [From, To) in a segment. All bytes of the log before it are durable.
type Span struct {
	TopicID  uuid.UUID
	Segment  *segment.Segment
	From, To int64
	NewDir   bool // the name of the log's directory may not be durable, so the journal syncs it

	// These are for the log's own use.
	End        int64
	Generation uint32
}

// A Member is the state that the journal keeps for one log.
type Member struct {
	journal   *Journal
	log       Log
	partition topic.Partition

	// Only the committer uses these.
	span             Span
	hasSpan, written bool

	// Journal.mu guards these.
	//
	// Invariant: first is 0, or first <= last. A member with a last frame is in Journal.mu.members.
	taken bool   // it is in the current group
	first uint64 // no earlier frame has bytes of the log that are not synced; 0 if no frame has any
	last  uint64 // the last frame with an entry that a replay would read, or 0
}

// A Journal makes appends durable in groups. All methods are safe for concurrent use.
type Journal struct {
	o         Options
	committer committer

	mu struct {
		sync.Mutex
		queue    []*Member // for the next group
		requests []request
		members  []*Member
		next     uint64 // the number of the next frame
		groups   int64  // that have ended

		running   bool // the committer
		due       bool // it has work, even without a queue or requests
		ticked    bool
		timer     *time.Timer // nil unless a tick is scheduled
		abandoned bool
		release   releaseState
	}
}

// A request waits until a replay would no longer apply the entries of a member, or of any log if member is nil.
type request struct {
	member *Member
	done   chan error // capacity 1
}

// New starts an empty journal, in place of the one that Replay has emptied. If the file cannot be written, each tick
// tries again.
func New(o Options) *Journal {
	j := &Journal{o: o}
	j.committer.Journal = j
	j.mu.next = 1
	j.committer.startFile()
	j.committer.scheduleTick()
	return j
}

// Join returns the member for a log.
func (j *Journal) Join(p topic.Partition, l Log) *Member {
	return &Member{journal: j, log: l, partition: p}
}

// Takes reports whether the journal takes an append of the given size. For a larger one, a sync of the segment costs
// less than writing the bytes twice.
func (j *Journal) Takes(size int64) bool { return size <= int64(j.o.ChunkSize/4) }

// Commit adds a log to the next group, and returns at once. The caller must not repeat it until Log.Committed. If with is
// not nil, an idle journal waits for its Start.
func (j *Journal) Commit(m *Member, with *Together) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.queue = append(j.mu.queue, m)
	switch {
	case with == nil:
		j.wakeLocked()
	case !slices.Contains(with.journals, j):
		with.journals = append(with.journals, j)
	}
}

// Together lets several commits share one sync. Without it, the first one would get a group of its own, and the others
// would wait for two. The zero value is ready for use.
type Together struct{ journals []*Journal }

// Start starts the commits. Nothing that can block may come between the first Commit and this call.
func (t *Together) Start() {
	for _, j := range t.journals {
		j.mu.Lock()
		if len(j.mu.queue) > 0 {
			j.wakeLocked()
		}
		j.mu.Unlock()
	}
	t.journals = t.journals[:0]
}

// Void syncs the records of a log's entries, and durably cancels these. Log.Unsynced must return nothing from before the
// call until the log has changed. After an error the entries may still apply.
func (j *Journal) Void(m *Member) error {
	j.mu.Lock()
	hasEntries := m.last != 0 || m.taken // the current group may be about to write one
	j.mu.Unlock()
	if !hasEntries {
		return nil
	}
	if err := j.secure(m); err != nil {
		return err
	}
	return j.await(m)
}

// Close syncs the records of all entries, and empties the file. From then on, the logs sync their own files. After an
// error the entries stay for the next Replay.
func (j *Journal) Close() error {
	defer j.Abandon()
	return j.await(nil)
}

// Abandon stops the journal without waiting for the disk, and leaves its file for the next Replay.
func (j *Journal) Abandon() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.abandoned = true
	if j.mu.timer != nil {
		j.mu.timer.Stop()
	}
	j.wakeLocked()
}

// Progress returns a number that increases whenever a group ends.
func (j *Journal) Progress() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.groups
}

func (j *Journal) await(m *Member) error {
	r := request{m, make(chan error, 1)}
	j.mu.Lock()
	j.mu.requests = append(j.mu.requests, r)
	j.wakeLocked()
	j.mu.Unlock()
	return <-r.done
}

// wakeLocked makes the committer run another round.
func (j *Journal) wakeLocked() {
	j.mu.due = true
	if !j.mu.running {
		j.mu.running = true
		go j.committer.run()
	}
}

// A Mark is a moment in the history of a journal.
type Mark uint64

// BeginSync must be called before the log determines what a sync of all its records covers. m may be nil.
func (m *Member) BeginSync() Mark {
	if m == nil {
		return 0
	}
	m.journal.mu.Lock()
	defer m.journal.mu.Unlock()
	return Mark(m.journal.mu.next)
}

// Synced reports that this sync has succeeded, so that the entries from before it are no longer needed.
func (m *Member) Synced(began Mark) {
	if m == nil {
		return
	}
	m.journal.mu.Lock()
	defer m.journal.mu.Unlock()
	switch {
	case m.last < uint64(began):
		m.first = 0
	case m.first != 0:
		m.first = max(m.first, uint64(began))
	}
}
