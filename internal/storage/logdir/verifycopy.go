package logdir

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A verification is the progress of the comparison of a future log with its live log. A copy is compared when it has
// caught up. One that was found at startup is also compared before it is changed, because either log may have changed
// without the other.
type verification struct {
	repeated bool        // an earlier copy of this move was rejected
	found    atomic.Bool // the copy was found at startup, and is not yet known to have only records of the live log

	// The rest belongs to the goroutine that holds the partition's lock in mover.steps.
	next  int64 // the logs are equal below this offset
	end   int64 // the end of the copy when the comparison began, or 0 before that
	stale bool  // the live log was truncated without the copy
}

// verificationOf returns the state of a future log, or nil if its move has ended.
func (v *mover) verificationOf(future *commitlog.Log) *verification {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.verifications[future]
}

func (v *mover) forgetVerification(future *commitlog.Log) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.mu.verifications, future)
}

// checkCompared checks that a future log from before startup is extended, truncated by the mover or promoted only after
// it was compared with the live log. Until then it may have the last copy of some records.
func (v *mover) checkCompared(future *commitlog.Log) error {
	if state := v.verificationOf(future); state != nil && state.found.Load() {
		return fmt.Errorf("%v: the copy from before startup, which ends at %d, is used before its comparison",
			future.Partition(), future.Offsets().End)
	}
	return nil
}

// verify compares up to roundBytes, and reports whether the comparison is complete. Otherwise it applies the rate
// limit.
func (v *mover) verify(ctx context.Context, live, future *commitlog.Log, state *verification) (done bool, err error) {
	c := comparer{live: live, copied: future}
	size := 0
	for size < roundBytes && ctx.Err() == nil {
		unlock := v.steps.lock(live.Partition())
		done, err = state.advance(&c)
		unlock()
		if done || err != nil {
			return done, err
		}
		size += min(len(c.liveSet), len(c.copiedSet))
	}
	return false, v.pace.Use(ctx, size)
}

// advance runs one step of the comparison.
func (s *verification) advance(c *comparer) (done bool, err error) {
	if s.stale {
		return false, fmt.Errorf("%w, which was truncated", errCopyDiffers)
	}
	end := c.copied.Offsets().End
	// The end is fixed when the comparison begins, so that it finishes although the log grows. It only follows a
	// truncation.
	if s.end == 0 || s.end > end {
		s.end = end
	}
	// Offsets that have left the disk of the live log cannot be compared.
	s.next = max(s.next, c.live.Offsets().LocalStart())
	if s.next < s.end {
		s.next, err = c.compareAt(s.next)
		return false, err
	}
	if s.found.Swap(false) {
		s.end = 0 // the rest is compared when the copy has caught up
	}
	return true, nil
}

// followTruncation repeats a truncation of the live log on its future log, unless that may have records of its own. The
// caller must hold the partition's lock in v.steps.
func (v *mover) followTruncation(live, future *commitlog.Log, truncate func(*commitlog.Log) error) error {
	state := v.verificationOf(future)
	o := live.Offsets()
	switch {
	case state == nil: // the move has ended
		return nil
	case state.found.Load():
		// The copy stays unchanged. If the live log is now shorter or empty, the comparison can no longer show that the
		// copy is redundant, so it must fail and set the copy aside.
		if o.End < future.Offsets().End || o.LocalStart() == o.End {
			state.stale = true
		}
		return nil
	}
	// The truncated offsets will get other records, which must be compared again.
	state.next = min(state.next, o.End)
	state.end = 0
	return truncate(future)
}

// verifyAgain restarts the comparison after the live log of a partition has changed below its end.
func (v *mover) verifyAgain(p topic.Partition) {
	future, _ := v.registry.future(p)
	state := v.verificationOf(future.log)
	if state == nil {
		return
	}
	unlock := v.steps.lock(p)
	defer unlock()
	state.next = 0
	state.end = 0
}

// reject sets aside a future log that differs from its live log, and starts the move again. It does that only once, so
// that a faulty disk is not filled with copies.
func (v *mover) reject(future entry, cause error) error {
	p := future.log.Partition()
	leave, err := v.host.change(p)
	if err != nil {
		return nil // the manager is closed, and the next startup compares the copy again
	}
	defer leave()
	state := v.verificationOf(future.log)
	live, ok := v.registry.entry(p)
	if state == nil || !ok { // the move has ended since the comparison
		return nil
	}
	err = v.setAsideFuture(p, cause.Error())
	if err != nil {
		return err
	}
	if state.repeated {
		v.logger.Error("canceled move between log directories because its second copy also differs from the log; check both disks",
			"partition", p,
			"from", live.dir.path,
			"to", future.dir.path,
			"err", cause)
		return nil
	}
	// A copy from before startup can differ without a faulty disk, so its rejection does not count.
	return v.begin(p, live, future.dir, &verification{repeated: !state.found.Load()})
}

// withdraw is like cancel for a partition whose records are still needed. It sets the future log aside if that may have
// records that the live log lacks.
func (v *mover) withdraw(p topic.Partition) error {
	future, _ := v.registry.future(p)
	state := v.verificationOf(future.log)
	live, ok := v.registry.entry(p)
	// A copy from before startup has not been compared yet. Any copy may have intact batches where the live log is
	// corrupt.
	liveHasAll := func() bool { return ok && !state.found.Load() && len(live.log.Quarantine()) == 0 }
	if state == nil || liveHasAll() {
		return v.cancel(p)
	}
	return v.setAsideFuture(p, "the future log of a canceled move may have records that the log lacks")
}

// setAsideFuture ends a move and keeps its future log. The caller must hold the same locks as for cancel.
func (v *mover) setAsideFuture(p topic.Partition, detail string) error {
	e, ok := v.takeFuture(p)
	if !ok {
		return nil
	}
	_ = e.log.Close() // its files are kept in any state, and a log reports a disk failure itself
	err := v.host.renameAside(e.dir, p, e.log.Dir(), discard.Rebuilt, detail)
	if err != nil {
		v.host.failSoon(e.dir, err)
	}
	return err
}

// trimFutures deletes the segments of future logs that retention has deleted from their live logs.
func (v *mover) trimFutures() {
	for _, future := range v.registry.allFutures(nil) {
		state := v.verificationOf(future.log)
		live, ok := v.registry.entry(future.log.Partition())
		if !ok || state == nil {
			continue // the move has ended
		}
		if state.found.Load() {
			continue // the copy may have records of its own, and must not change before it is compared
		}
		unlock := v.steps.lock(live.log.Partition())
		err := future.log.TrimCopy(live.log)
		unlock()
		if err != nil && future.log.Failed() == nil { // a failed log has reported its failure itself
			v.logger.Error("cannot delete old segments of a future log; will retry",
				"partition", live.log.Partition(),
				"err", err)
		}
	}
}
