package logdir

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A mover copies live logs to their future logs. It runs num.replica.alter.log.dirs.threads goroutines, each of which
// copies up to roundBytes of one partition before it takes the next.
type mover struct {
	host       moverHost
	registry   *registry
	dirs       *directories
	fs         vfs.FS
	cleaner    Cleaner
	logger     *slog.Logger
	random     io.Reader
	replaceLog func(p topic.Partition, open func() (*commitlog.Log, error)) error // Config.ReplaceLog
	onMoved    func(p topic.Partition, topicID, dirID uuid.UUID)                  // Config.OnMoved, or nil

	pace  throttle.Throttler // shared by all moves
	woken chan struct{}      // capacity 1; signals that there may be something to copy

	// steps has a lock for each partition. It is held from the read of records until their append to the copy, and
	// while a log and its copy are truncated.
	steps partitionLocks

	// mu guards the two maps, but not the verifications themselves. A partition is in busy while one goroutine runs a
	// round of its move. A verification is added before its future log is registered, and removed after the registry
	// has dropped or promoted that log.
	mu struct {
		sync.Mutex
		busy          map[topic.Partition]bool
		verifications map[*commitlog.Log]*verification // of each registered future log
	}
}

const (
	roundBytes = 16 << 20
	readBytes  = 1 << 20
	// moverBackoff is how long the mover waits when no move made progress.
	moverBackoff = 100 * time.Millisecond
)

// moverHost is the part of the Manager that a mover uses.
type moverHost interface {
	// change locks partitions and their directories until leave is called.
	change(partitions ...topic.Partition) (leave func(), err error)
	// openCopy creates or opens the future log of a live log.
	openCopy(d *dir, name string, live *commitlog.Log) (*commitlog.Log, error)
	// discard renames a log to -delete and schedules its removal.
	discard(e entry) (renamed bool, err error)
	// renameAside sets the directory of a closed log aside.
	renameAside(d *dir, p topic.Partition, path string, reason discard.Reason, detail string) error
	// checkpointCopy stores what a copy needs to become the live log.
	checkpointCopy(e entry) error
	loadFailed(d *dir, cause error)
	failSoon(d *dir, cause error)
}

func (v *mover) init(m *Manager) {
	v.host = m
	v.registry = &m.registry
	v.dirs = &m.dirs
	v.fs = m.cfg.FS
	v.cleaner = m.cfg.Cleaner
	v.logger = m.logger
	v.replaceLog = m.cfg.ReplaceLog
	v.onMoved = m.cfg.OnMoved
	v.random = m.cfg.Random
	v.woken = make(chan struct{}, 1)
	v.mu.busy = make(map[topic.Partition]bool)
	v.mu.verifications = make(map[*commitlog.Log]*verification)
}

func (v *mover) wake() {
	select {
	case v.woken <- struct{}{}:
	default:
	}
}

// acquire reserves a move for the calling goroutine. It returns false if another goroutine has it.
func (v *mover) acquire(p topic.Partition) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.busy[p] {
		return false
	}
	v.mu.busy[p] = true
	return true
}

func (v *mover) release(p topic.Partition) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.mu.busy, p)
}

// putFuture registers a future log. It pauses cleaning for the duration of the move, because the copy only follows the
// end of the live log.
func (v *mover) putFuture(p topic.Partition, e entry, state *verification) error {
	v.cleaner.Pause(p)
	v.mu.Lock()
	v.mu.verifications[e.log] = state
	v.mu.Unlock()
	err := v.registry.putFuture(p, e)
	if err != nil {
		v.forgetVerification(e.log)
		v.cleaner.Resume(p)
	}
	return err
}

func (v *mover) takeFuture(p topic.Partition) (entry, bool) {
	e, ok := v.registry.takeFuture(p)
	if ok {
		v.forgetVerification(e.log)
		v.cleaner.Resume(p)
	}
	return e, ok
}

// run copies until ctx ends.
func (v *mover) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.woken:
		case <-timer.C:
		}
		futures := v.registry.allFutures(nil)
		progress := false
		for _, e := range futures {
			p := e.log.Partition()
			if ctx.Err() == nil && v.acquire(p) {
				progress = v.round(ctx, p) || progress
				v.release(p)
			}
		}
		switch {
		case progress:
			timer.Reset(0)
		case len(futures) > 0:
			timer.Reset(moverBackoff)
		}
	}
}

// round copies part of a partition and completes the move if the copy has caught up. It reports whether it made
// progress.
func (v *mover) round(ctx context.Context, p topic.Partition) bool {
	future, moving := v.registry.future(p)
	live, ok := v.registry.entry(p)
	state := v.verificationOf(future.log)
	if !moving || !ok || state == nil { // the move has ended since the caller listed it
		return false
	}
	progress, err := v.advance(ctx, live.log, future.log, state)
	if errors.Is(err, errCopyDiffers) {
		err = v.reject(future, err)
	}
	// An error during shutdown is expected, and a failed log has reported its failure itself.
	if err != nil && ctx.Err() == nil && future.log.Failed() == nil {
		v.logger.Warn("move between log directories is stalled; will retry",
			"partition", p,
			"to", future.dir.path,
			"offset", future.log.Offsets().End,
			"err", err)
		return false
	}
	return progress
}

// advance runs the stages of a move until one of them has used up its round.
func (v *mover) advance(
	ctx context.Context,
	live, future *commitlog.Log,
	state *verification,
) (progress bool, err error) {
	if state.found.Load() {
		// A copy from before startup may have records that the live log lacks. It is compared first, because catchUp
		// could truncate them.
		_, err = v.verify(ctx, live, future, state)
		return err == nil, err
	}
	copied, caughtUp, err := v.catchUp(ctx, live, future)
	if !caughtUp {
		// The comparison waits until the copy has caught up.
		return copied, err
	}
	done, err := v.verify(ctx, live, future, state)
	if !done {
		return err == nil, err
	}
	err = checkComplete(v.fs, live, future)
	if err == nil {
		err = future.Flush() // so that little is left to sync while appends are blocked
	}
	if err != nil {
		return false, err
	}
	more, caughtUp, err := v.catchUp(ctx, live, future) // records have arrived during the checks
	if caughtUp {
		err = v.complete(ctx, live, future)
	}
	return copied || more, err
}

// catchUp copies up to roundBytes.
func (v *mover) catchUp(ctx context.Context, live, future *commitlog.Log) (progress, caughtUp bool, err error) {
	if invariant.Enabled() {
		invariant.Assert(v.checkCompared(future))
	}
	copied, caughtUp, err := copyLog(ctx, live, future, roundBytes, v.copyStepper(live.Partition()))
	return copied > 0, caughtUp, err
}

// complete copies the last records and promotes the copy, while the owner of the partition blocks appends. A busy log
// would otherwise grow during each step, and its move would never end.
func (v *mover) complete(ctx context.Context, live, future *commitlog.Log) error {
	p := future.Partition()
	var l *commitlog.Log
	copied := 0
	err := v.replaceLog(p, func() (_ *commitlog.Log, err error) {
		if future.Offsets().End != live.Offsets().End {
			unlock := v.steps.lock(p)
			copied, _, err = copySome(live, future, nil)
			unlock()
		}
		if err == nil {
			l, err = v.promote(p, future)
		}
		return l, err
	})
	if err == nil && l != nil {
		v.moved(p, l)
	}
	return errors.Join(err, v.pace.Use(ctx, copied))
}

// A stepper runs one step of a copy, and then throttles by the number of bytes that the step returned.
type stepper func(ctx context.Context, step func() (int, error)) (int, error)

// copyStepper returns the stepper that excludes truncations of a partition and applies the shared rate limit.
func (v *mover) copyStepper(p topic.Partition) stepper {
	return func(ctx context.Context, step func() (int, error)) (int, error) {
		unlock := v.steps.lock(p)
		n, err := step()
		unlock()
		return n, errors.Join(err, v.pace.Use(ctx, n))
	}
}

// copyLog replicates the log from into the log to, until it has caught up or has copied at least limit bytes. The copy
// has caught up if one step has taken all records that the live log had when the step began.
func copyLog(
	ctx context.Context,
	from, to *commitlog.Log,
	limit int,
	step stepper,
) (copied int, caughtUp bool, err error) {
	buf := make([]byte, 0, readBytes)
	for copied < limit && ctx.Err() == nil {
		n, err := step(ctx, func() (n int, err error) {
			end := from.Offsets().End
			n, buf, err = copySome(from, to, buf)
			caughtUp = to.Offsets().End >= end
			return n, err
		})
		if err != nil {
			return copied, false, err
		}
		copied += n
		if caughtUp || n == 0 {
			break
		}
	}
	return copied, caughtUp, nil
}

// copySome aligns the copy like a follower, and appends the data that follows its end: up to readBytes, one larger
// batch, or a quarantined range. It returns the number of bytes, and buf, which it may have grown.
func copySome(from, to *commitlog.Log, buf []byte) (int, []byte, error) {
	if err := align(from, to); err != nil {
		return 0, buf, err
	}
	offset := to.Offsets().End
	limit := min(readBytes, to.Config().SegmentBytes) // an append is not split between segments
	r, err := from.Read(offset, limit, commitlog.ReadLogEnd, segment.WholeFirst)
	defer r.Slice.Release()
	size := r.Slice.Size()
	if err == nil && size > 0 {
		if size > cap(buf) {
			buf = make([]byte, size)
		}
		buf = buf[:size]
		_, err = r.Slice.ReadAt(buf, 0)
		if err == nil {
			err = syncOriginals(from, buf)
		}
		if err == nil {
			err = appendCopied(to, buf)
		}
	}
	if errors.Is(err, record.ErrCorrupt) {
		// Without this, the move would stall at the first corrupt batch or lost range.
		size, err = to.CopyCorruptRange(from, err)
	}
	if err != nil {
		size = 0
	}
	return size, buf, err
}

// syncOriginals makes batches durable in the live log before they are copied. The two logs are on different disks, so a
// power loss could otherwise leave records only in the copy, and an operator would have to decide about them.
func syncOriginals(live *commitlog.Log, set []byte) error {
	var end int64
	for b, err := range record.Batches(set) {
		if err != nil {
			break // the copy takes no batch after this one either
		}
		end = b.LastOffset() + 1
	}
	if !live.IsSynced(end) {
		_ = live.FlushTo(end) // an error that does not fail the log must not keep it on a full disk
	}
	return live.Failed()
}

// appendCopied appends batches of the live log to its copy.
func appendCopied(to *commitlog.Log, set []byte) error {
	_, err := to.AppendCopies(set, math.MaxInt32, math.MaxInt64)
	o := to.Offsets()
	isEmpty := o.LogStart == o.End // so the truncation destroys no record
	if below, ok := errors.AsType[*commitlog.UnexpectedOffsetError](err); ok && isEmpty {
		// The log start offset is inside a batch, so the copy must start at that batch.
		if err = to.TruncateFullyAndStartAt(below.FirstOffset); err == nil {
			_, err = to.AppendCopies(set, math.MaxInt32, math.MaxInt64)
		}
	}
	return err
}

// align brings start, end and high watermark of a copy in line with the live log.
func align(from, to *commitlog.Log) error {
	live, copied := from.Offsets(), to.Offsets()
	needsRestart := func() bool {
		if copied.End < live.LocalStart() {
			return true // the next records of the copy are only in remote storage
		}
		// A crash has interrupted the restart of the copy. Repeating it helps only if the live log has the state.
		return to.RestartIncomplete() && !from.RestartIncomplete()
	}
	hasRemoteRecords := live.LogStart < live.LocalStart()
	switch {
	case hasRemoteRecords && needsRestart():
		r, err := from.RemoteState()
		if err != nil {
			return err
		}
		return to.RestartAfter(r)
	case copied.End < live.LogStart: // the live log has deleted all records of the copy, and the next ones too
		return to.TruncateFullyAndStartAt(live.LogStart)
	case copied.End > live.End: // the live log was truncated
		return to.TruncateTo(live.End)
	}
	to.SetHighWatermark(live.HighWatermark)
	to.SetTieredEnd(from.TieredEnd())
	// The log start offset cannot be raised above the high watermark.
	if start := min(live.LogStart, to.Offsets().HighWatermark); start > copied.LogStart {
		return to.IncrementLogStart(start)
	}
	return nil
}
