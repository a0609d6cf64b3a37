package compaction

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options are the settings of a Cleaner.
type Options struct {
	MapBytes    int64   // this cleaner's share of log.cleaner.dedupe.buffer.size
	LoadFactor  float64 // log.cleaner.io.buffer.load.factor
	BufferBytes int     // this cleaner's share of log.cleaner.io.buffer.size

	// MaxMessageBytes is message.max.bytes. The read buffer grows to hold a large batch. If a batch claims to exceed
	// both this and the topic's max.message.bytes, its segment is scrubbed first, because the length may be corrupt.
	MaxMessageBytes int

	Maps     *memlimit.Budget    // shared by the offset maps of all cleaners; nil means no limit
	Throttle *throttle.Throttler // nil means no I/O limit
	Logger   *slog.Logger        // nil discards log messages
	Now      func() time.Time    // nil means time.Now
	Random   io.Reader           // source of hash keys, must not fail; nil means the host's
}

// A Plan specifies the part of a log to clean.
type Plan struct {
	// Offsets [FirstDirty, FirstUncleanable) were never cleaned. FirstUncleanable is the base
	// offset of a segment, and at most the last stable offset.
	FirstDirty, FirstUncleanable int64

	CleanedBytes, DirtyBytes int64 // total size of the segments below FirstDirty, and of the dirty ones

	// KeepTombstones keeps tombstones and transaction markers past delete.retention.ms, because another replica may
	// lack them.
	KeepTombstones bool

	Progress *Progress // optional; updated during the cleaning
}

// A Result holds the statistics of a cleaning.
type Result struct {
	// EndOffset is the offset at which the next cleaning begins: FirstUncleanable, or less if the offset map filled up.
	// The caller stores it in the cleaner checkpoint.
	EndOffset int64

	MapBytesRead, BytesRead, BytesWritten   int64
	MapRecords, RecordsRead, RecordsWritten int64
	BatchesRead, BatchesCopied              int64

	// The number of removed records, by reason.
	Superseded, Tombstones, Aborted, Keyless, Markers int64

	MapEntries, MapSlots         int64
	MapDuration, RewriteDuration time.Duration
	Segments, Groups             int // segments that were replaced, and the segments that replaced them
	Damaged                      int // segments that were skipped because they are corrupt
}

// A Cleaner compacts logs, one at a time. It releases the offset map and the buffers after each cleaning.
type Cleaner struct{ o Options }

// New returns a Cleaner.
func New(o Options) *Cleaner {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Maps == nil {
		o.Maps = new(memlimit.Budget)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		o.Random = random.Host("keys")
	}
	return &Cleaner{o}
}

// A run holds the state of one cleaning.
type run struct {
	ctx      context.Context
	maps     *memlimit.Budget
	throttle *throttle.Throttler
	logger   *slog.Logger
	random   io.Reader
	log      *commitlog.Log
	config   commitlog.Config
	plan     Plan
	view     *commitlog.CleanerView
	now      int64 // Unix time in ms
	progress *Progress
	result   Result

	reading recordReader
	source  source
	window  window
	m       *offsetMap
	latest  int64 // last offset that the offset map covers

	txns                 *transactions
	legacyDeleteHorizon  int64  // Unix time in ms; see legacyHorizon
	keepLegacyTombstones bool   // the current segment's tombstones in format v0 or v1 are kept
	keep                 []bool // for each record of the batch that is being filtered, whether it survives
	out                  output
	loggedUnreadable     bool
}

// Clean runs one cleaning of a log. It builds the offset map from the dirty offsets until the map is full, and rewrites
// the segments up to that point. If ctx is canceled, Clean returns the context's error before it reads the next chunk.
// Groups of segments that were already swapped in remain after any error, and the log is consistent.
//
// After commitlog.ErrSegmentsChanged or a *commitlog.DiskFullError the caller may retry later. An error that matches
// commitlog.ErrStorage is a failure of the log. record.ErrCorrupt means that the log has corruption that cannot be
// skipped. All other errors come from the file system.
func (c *Cleaner) Clean(ctx context.Context, permit hold.Permit, l *commitlog.Log, p Plan) (Result, error) {
	if err := permit.Check(hold.Compact); err != nil {
		return Result{}, err
	}
	r := c.newRun(ctx, l, p)
	defer r.view.Release()
	err := r.clean(c.o.MapBytes, c.o.LoadFactor)
	if err != nil {
		err = r.classifyError(err)
	}
	return r.result, err
}

func (c *Cleaner) newRun(ctx context.Context, l *commitlog.Log, p Plan) *run {
	r := &run{
		ctx:      ctx,
		maps:     c.o.Maps,
		throttle: c.o.Throttle,
		logger:   c.o.Logger,
		random:   c.o.Random,
		log:      l,
		config:   l.Config(),
		plan:     p,
		view:     l.CleanerView(),
		now:      c.o.Now().UnixMilli(),
		progress: p.Progress,
		txns:     newTransactions(),
	}
	if r.progress == nil {
		r.progress = &Progress{}
	}
	r.source.size = max(c.o.BufferBytes/2, 1<<10) // the other half is for the output
	r.source.large = max(c.o.MaxMessageBytes, r.config.MaxMessageBytes)
	r.reading = recordReader{strategy: r.config.CompactionStrategy, header: r.config.CompactionHeader}
	r.result.EndOffset = p.FirstDirty
	return r
}

func (r *run) clean(mapBytes int64, loadFactor float64) error {
	if err := r.checkPlan(); err != nil {
		return err
	}
	// Flush first: a power failure must not lose a record after the older record that it supersedes was removed.
	if err := r.log.FlushTo(r.plan.FirstUncleanable); err != nil {
		return err
	}
	var err error
	if r.legacyDeleteHorizon, err = r.legacyHorizon(); err != nil {
		return err
	}
	keys := r.plan.FirstUncleanable - r.plan.FirstDirty // at most, if each dirty record has its own
	versioned := r.reading.strategy != commitlog.CompactByOffset
	_, bytes := mapSize(mapBytes, keys, loadFactor, versioned)
	if err := r.maps.Acquire(r.ctx, bytes); err != nil {
		return err
	}
	defer r.maps.Release(bytes)
	began := time.Now()
	r.m, err = newOffsetMap(r.random, mapBytes, keys, loadFactor, versioned)
	if err != nil {
		return err
	}
	defer r.m.close()
	r.reading.hasher = r.m.hasher
	if err := r.buildMap(); err != nil {
		return err
	}
	r.result.MapEntries = int64(r.m.count)
	r.result.MapSlots = mapBytes / slotSize
	mapped := time.Now()
	r.result.MapDuration = mapped.Sub(began)
	if err := r.rewrite(); err != nil {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(r.checkRemovals())
	}
	r.result.RewriteDuration = time.Since(mapped)
	r.result.EndOffset = r.latest + 1
	return nil
}

// checkPlan rejects a stale plan. A plan becomes stale when the log is truncated or its high watermark moves back.
func (r *run) checkPlan() error {
	end := r.plan.FirstUncleanable
	endsAtSegment := slices.ContainsFunc(r.view.Segments, func(s commitlog.CleanSegment) bool {
		return s.BaseOffset() == end
	})
	isStable := end <= r.view.LastStable
	hasDirtyOffsets := r.plan.FirstDirty < end
	if endsAtSegment && isStable && hasDirtyOffsets {
		return nil
	}
	return fmt.Errorf("%v: %w", r.log.Partition(), commitlog.ErrSegmentsChanged)
}

// checkRemovals checks that each record that the rewrite has removed had a reason, and one that the plan allows.
func (r *run) checkRemovals() error {
	result := &r.result
	removed := result.RecordsRead - result.RecordsWritten
	explained := result.Superseded + result.Tombstones + result.Aborted + result.Keyless + result.Markers
	switch {
	case removed != explained:
		return fmt.Errorf("cleaning has removed %d records, but has reasons for %d", removed, explained)
	case r.plan.KeepTombstones && result.Tombstones > 0:
		return fmt.Errorf("cleaning has removed %d tombstones that another replica may lack", result.Tombstones)
	}
	return nil
}

// use charges I/O to the throttle. It is also the point at which a cleaning notices that it was canceled.
func (r *run) use(bytes int) error { return r.throttle.Use(r.ctx, bytes) }

func (r *run) wrote(bytes int) error {
	r.result.BytesWritten += int64(bytes)
	r.progress.WrittenBytes.Add(int64(bytes))
	return r.use(bytes)
}

// classifyError converts an error of a cleaning to one of the errors that Clean documents.
func (r *run) classifyError(err error) error {
	_, isClassified := errors.AsType[*commitlog.DiskFullError](err)
	switch {
	case r.ctx.Err() != nil:
		return r.ctx.Err()
	case r.view.Stale():
		// A truncation shortens the files under the view, so the error does not show that the log is corrupt.
		return errors.Join(commitlog.ErrSegmentsChanged, err)
	case vfs.IsFull(err) && !isClassified:
		return &commitlog.DiskFullError{Partition: r.log.Partition(), Op: "clean", Err: err}
	}
	return err
}

// A Progress holds the counters of a running cleaning. The cleaning updates them after each chunk, and other goroutines
// may read them. The zero value is ready to use.
type Progress struct {
	MapBytes     atomic.Int64 // bytes read to build the offset map
	ReadBytes    atomic.Int64 // bytes read in the rewrite phase
	WrittenBytes atomic.Int64
	Records      atomic.Int64 // records read in the rewrite phase
}
