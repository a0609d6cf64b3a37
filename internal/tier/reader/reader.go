package reader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// readMax limits the bytes of one read, unless its first batch is larger.
const readMax = 8 << 20

// ErrPending means that the records are not available yet. Source.Wake is called when another attempt may succeed.
var ErrPending = errors.New("the records are being read from tiered storage")

// Settings are the broker's keys for remote reads.
type Settings struct {
	MaxWait        time.Duration // remote.fetch.max.wait.ms
	LookupTimeout  time.Duration // remote.list.offsets.request.timeout.ms
	BytesPerSecond int64         // remote.log.manager.fetch.max.bytes.per.second
	Reads          int           // background reads at a time: remote.log.reader.threads and max.pending.tasks
	ReadBytes      int64         // lowers readMax, unless it is 0
}

// Stats are the counters of a Reader.
type Stats struct {
	ExpiredFetches, ExpiredLookups atomic.Int64      // requests that have ended before their remote reads
	ReadTimes                      metrics.Histogram // of background reads
	ThrottleTimes                  metrics.Histogram // how long the quota has stopped reads
}

// A Reader reads the remote segments of all partitions of a broker. It is safe for concurrent use.
type Reader struct {
	Stats Stats

	// CheckPlace, if not nil, returns an error unless the store is this cluster's tier. Set it before the first read.
	CheckPlace func(context.Context) error

	storage  *remote.Storage
	catalog  *catalog.Catalog
	logger   *slog.Logger
	settings atomic.Pointer[Settings]
	quota    throttle.Throttler
	hints    hints
	corrupt  corruptions
	suspect  corruptions // invalid batches that are not confirmed, from downloads that seemed to succeed

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	// mu guards the fields below. Close cancels ctx under it, so that no task starts afterwards.
	//
	// Invariant: no key is in both tasks and waiting. tasks exceeds Settings.Reads only after that was lowered. The
	// goroutine that removes a task from tasks owns its result, and must release it or pass it on.
	mu      sync.Mutex
	tasks   map[taskKey]*task
	waiting queue // the reads that found too many tasks
	turns   quotaTurns
}

// New returns a Reader. It has one goroutine, and more while it reads.
func New(storage *remote.Storage, segments *catalog.Catalog, s Settings, logger *slog.Logger) *Reader {
	r := &Reader{storage: storage, catalog: segments, logger: logger, tasks: map[taskKey]*task{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.corrupt.added = make(chan struct{}, 1)
	r.suspect.added = r.corrupt.added
	r.Configure(s)
	r.running.Go(r.recheck)
	return r
}

// Configure applies new settings.
func (r *Reader) Configure(s Settings) {
	if old := r.settings.Swap(&s); old != nil && *old == s {
		return
	}
	rate := float64(s.BytesPerSecond)
	if s.BytesPerSecond == math.MaxInt64 {
		rate = 0
	}
	r.quota.SetRate(rate)
	r.callNext()
	r.startWaiting()
}

// Settings returns the current settings.
func (r *Reader) Settings() *Settings { return r.settings.Load() }

// Close ends the background reads and waits for them.
func (r *Reader) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, t := range r.tasks {
		r.removeLocked(key, t)
		t.result.slice.Release()
	}
	if r.turns.timer != nil {
		r.turns.timer.Stop()
	}
}

// A Source is a replica of a tiered partition.
type Source struct {
	remote.Partition
	Log  *commitlog.Log
	Wake func() // must not block
	From int64  // for Lookup; see commitlog.LookupRequest
}

// A Query holds the arguments of commitlog.Log.Read.
type Query struct {
	Offset    int64
	MaxBytes  int
	Isolation commitlog.Isolation
	First     segment.FirstBatch
}

// Read is commitlog.Log.Read for both tiers. It never waits for the store. The result has Offsets in any case.
//
// The error is ErrPending while a download runs or the quota is used up. It matches segment.ErrCorrupt for a corrupt or
// missing object, commitlog.ErrStorage if the store fails, and catalog.ErrNotReady until the metadata is replayed.
func (r *Reader) Read(s Source, q Query) (commitlog.ReadResult, error) {
	for {
		read, err := s.Log.Read(q.Offset, q.MaxBytes, q.Isolation, q.First)
		if !errors.Is(err, commitlog.ErrOffsetRemote) {
			return read, err
		}
		if q.MaxBytes <= 0 && q.First == segment.CutFirst || q.Offset >= read.Offsets.Limit(q.Isolation) {
			return read, nil
		}
		found, err := r.readRemote(s, q)
		if err != nil {
			return read, err
		}
		if found.slice.Size() == 0 { // compaction has left no batch before the local segments
			q.Offset = found.next
			continue
		}
		size := q.MaxBytes // a background read may have been started with another limit
		if q.First == segment.WholeFirst {
			size = max(size, found.slice.First().Size)
		}
		read.Slice, read.Aborted = found.slice.Cut(min(size, found.slice.Size())), found.aborted
		if !read.Slice.FirstBatchIncomplete() {
			r.quota.Charge(read.Slice.Size())
		}
		return read, nil
	}
}

// readRemote returns the result of a background read or what the cache has, or else starts a background read.
func (r *Reader) readRemote(s Source, q Query) (_ records, err error) {
	settings := r.Settings()
	q.MaxBytes = int(min(int64(q.MaxBytes), readMax, cmp.Or(settings.ReadBytes, readMax), settings.BytesPerSecond))
	key := taskKey{s.Log, s.Log.LatestEpoch(), q.Offset, q.Isolation}
	if r.throttled(key, s, q) {
		return records{}, ErrPending
	}
	defer func() {
		if err != ErrPending {
			r.leaveQueues(key)
		}
	}()
	if t, exists := r.take(key); t != nil {
		return t.result, t.err
	} else if exists {
		return records{}, ErrPending
	}
	if a, err := r.begin(r.ctx, s, cachedOnly); err == nil {
		if found, err := a.read(q); err == nil {
			return found, nil
		}
	}
	return records{}, r.start(key, s, q)
}
