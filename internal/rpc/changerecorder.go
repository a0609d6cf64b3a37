package rpc

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// pendingChangesMax limits the requests whose changes wait for a controller.
	pendingChangesMax = 32

	// recordWait is how long a request waits until its changes are in the history, so that its client finds them there.
	// It does not wait for an election.
	recordWait = time.Second
)

// A ChangeRecorder logs the changes that this node makes outside the metadata, and adds them to the history. They have
// taken effect by then, so a missing controller only delays their entries. Its methods may be called concurrently.
type ChangeRecorder struct {
	now     func() time.Time
	logger  *slog.Logger
	pending chan pendingEntry // nil if changes are only logged
	stalled atomic.Bool       // the last attempt has found no active controller
}

type pendingEntry struct {
	audit.Entry
	done chan struct{} // closed after the first attempt to store it
}

// NewChangeRecorder returns a recorder. If stores is set, the caller must call Run.
func NewChangeRecorder(now func() time.Time, logger *slog.Logger, stores bool) *ChangeRecorder {
	r := &ChangeRecorder{now: now, logger: logger}
	if stores {
		r.pending = make(chan pendingEntry, pendingChangesMax)
	}
	return r
}

// Record is an audit.Recorder.
func (r *ChangeRecorder) Record(ctx context.Context, by audit.Author, changes ...audit.Change) {
	e := audit.Entry{Time: r.now(), Author: by, Changes: changes}
	e.Log(r.logger)
	kept, ok := e.ForHistory()
	if !ok || r.pending == nil {
		return
	}
	p := pendingEntry{kept, make(chan struct{})}
	wait := recordWait
	if r.stalled.Load() {
		wait = 0
	}
	if !r.enqueue(p, wait) {
		r.logger.Warn("a change is missing from the history, because too many are waiting for the controller", "by", by.Principal)
		return
	}
	select {
	case <-p.done:
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// enqueue takes no context, because a client that disconnects must not escape the history.
func (r *ChangeRecorder) enqueue(p pendingEntry, wait time.Duration) bool {
	select {
	case r.pending <- p:
		return true
	default: // free room takes precedence over a wait of 0
	}
	select {
	case r.pending <- p:
		return true
	case <-time.After(wait):
		return false
	}
}

// Run passes the entries to store in order until ctx ends.
func (r *ChangeRecorder) Run(ctx context.Context, store func(context.Context, []audit.Entry) (int, error)) {
	for {
		var batch []pendingEntry
		select {
		case <-ctx.Done():
			return
		case first := <-r.pending:
			batch = append(batch, first)
		}
		// Four entries of the largest size fill a batch of the metadata log.
		for len(batch) < 4 && len(r.pending) > 0 {
			batch = append(batch, <-r.pending)
		}
		entries := make([]audit.Entry, len(batch))
		for i, p := range batch {
			entries[i] = p.Entry
		}
		_, err := store(ctx, entries)
		r.stalled.Store(wasNotProcessed(err))
		for _, p := range batch {
			close(p.done)
		}
		for retry := backoff.Exponential(20*time.Millisecond, time.Second); wasNotProcessed(err) && retry.Wait(ctx) == nil; {
			_, err = store(ctx, entries)
		}
		r.stalled.Store(false)
		if err != nil && err != errNoHistory {
			r.logger.Warn("changes may be missing from the history", "requests", len(entries), "err", err)
		}
	}
}
