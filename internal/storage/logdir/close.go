package logdir

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// Halt begins the shutdown. It stops the background tasks and rejects further creations and moves, so that a caller
// that is creating thousands of logs stops early. The next startup completes the skipped work. Appends and reads still
// work.
func (m *Manager) Halt() {
	m.halted.Store(true)
	m.deletions.halted.Store(true)
	m.tasks.Lock()
	defer m.tasks.Unlock()
	m.tasks.closing = true
	if m.tasks.stop != nil {
		m.tasks.stop()
	}
}

// Close stops the tasks, then flushes and closes all logs, with the directories in parallel. In each directory where
// that succeeds it writes the checkpoints and the clean-shutdown marker. All readers must have finished.
//
// If ctx ends first, Close returns an error within closeGrace, even if a disk hangs. Logs that are still open then are
// not flushed, and the next startup recovers them.
func (m *Manager) Close(ctx context.Context) error {
	m.Halt()
	done := make(chan error, 1)
	go func() { done <- m.close(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(closeGrace):
		return fmt.Errorf("%w: log directories are not responding; a disk may be hung", ctx.Err())
	}
}

// closeGrace is how long Close still waits after its context has ended, for running operations and for the checkpoints
// of the logs that were closed.
const closeGrace = time.Second

func (m *Manager) close(ctx context.Context) error {
	m.tasks.Wait()
	if m.closed.Swap(true) {
		return nil
	}
	errs := make([]error, len(m.dirs))
	var dirs sync.WaitGroup
	for i, d := range m.dirs {
		if d.holdsLogs && d.failure() == nil {
			dirs.Go(func() { errs[i] = m.closeDir(ctx, d) })
		}
	}
	dirs.Wait()
	return errors.Join(errors.Join(errs...), m.dirs.unlock())
}

func (m *Manager) closeDir(ctx context.Context, d *dir) error {
	d.changing.Lock() // wait for operations that have entered the directory
	defer d.changing.Unlock()
	// On a full disk, indexes and producer snapshots must not use up the reserve that the next startup needs.
	defer d.space.Conserve()()
	// The journal goes first, because each log would otherwise wait for a sync that voids its entries.
	journalErr := d.closeJournal()
	states, err := m.closeLogs(ctx, d)
	err = errors.Join(journalErr, err)
	d.mu.Lock()
	listed := d.mu.listed
	mark := d.isCleanLocked()
	d.mu.Unlock()
	if err != nil {
		// There is no marker after an error. If time has run out, the checkpoints still spare the next startup the
		// recovery of the logs that were closed.
		if ctx.Err() != nil && listed {
			err = errors.Join(err, m.writeAllCheckpoints(d))
		}
		return err
	}
	if !listed {
		// Load has not read the checkpoints, so writing them would drop the entries of all logs.
		return m.renewMarker(d)
	}
	if err := m.writeAllCheckpoints(d); err != nil {
		return err
	}
	if !mark {
		m.logger.Warn("no clean shutdown marker written because some logs were not loaded; the next startup will run log recovery",
			"dir", d.path)
		return nil
	}
	if invariant.Enabled() {
		invariant.Assert(m.checkCleanShutdown(d, states))
	}
	// The marker disables recovery, so it follows the logs and the checkpoints.
	if err := checkpoint.WriteCleanShutdown(m.cfg.FS, d.cleanShutdown(), m.brokerEpoch.Load()); err != nil {
		return err
	}
	m.writeCleanState(d, states)
	return nil
}

// checkCleanShutdown checks what the next startup takes for granted if it finds the marker: each log with a clean state
// accepts no more changes, and no checkpoint entry is above its end.
func (m *Manager) checkCleanShutdown(d *dir, states cleanStates) error {
	for _, e := range m.registry.entriesOf(d) {
		p := e.log.Partition()
		if states[p] == nil {
			continue // a Load that has timed out may still register logs
		}
		if e.log.Failed() == nil {
			return fmt.Errorf("%v: %s gets a clean-shutdown marker, but the log still accepts writes", p, d.path)
		}
		if err := e.checkCheckpointsWithinLog(); err != nil {
			return err
		}
	}
	return nil
}

// isCleanLocked reports whether the directory may get a clean-shutdown marker once its open logs are closed. Every log
// that is not open must have been clean at startup, be listed in gregor-left-alone, or be deleted.
func (d *dir) isCleanLocked() bool {
	// The logs that are not open are still as the last clean shutdown left them.
	if d.startedClean {
		return true
	}
	for _, l := range d.mu.parked {
		// A log that is parked for another reason still needs the recovery that a marker would disable.
		if !errors.Is(l.err, ErrSkipped) && !errors.Is(l.err, errDeleting) {
			return false
		}
	}
	return d.mu.loaded // gregor-left-alone is not written before that
}

// closeWorkers is how many logs of a directory are closed concurrently. Each waits for a few syncs, and the file system
// can complete many syncs with one journal commit.
const closeWorkers = 16

// closeLogs closes the logs of a directory and returns the clean states of those that are not future logs.
func (m *Manager) closeLogs(ctx context.Context, d *dir) (cleanStates, error) {
	entries := m.registry.entriesOf(d)
	live := len(entries)
	entries = append(entries, m.registry.allFutures(d)...)
	if err := m.syncNames(d, entries); err != nil {
		return nil, err
	}
	errs := make([]error, len(entries))
	closed := make([]*commitlog.CleanState, len(entries))
	deferred := make([]bool, len(entries)) // closed without syncs
	shareSync := d.sharesSync(entries)
	var next, left atomic.Int64
	var closers sync.WaitGroup
	for range min(closeWorkers, len(entries)) {
		closers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(entries); i = int(next.Add(1)) - 1 {
				if ctx.Err() != nil {
					left.Add(1)
					continue
				}
				l := entries[i].log
				// The shared sync does not cover a partition's directory that is on another file system.
				unsynced := shareSync && l.CloseSyncs() && d.fileSystem.holds(l.Dir())
				closed[i], errs[i] = closeLog(l, unsynced)
				deferred[i] = unsynced && errs[i] == nil
			}
		})
	}
	closers.Wait()
	if shareSync {
		errs = append(errs, m.syncClosed(d, entries, deferred))
	}
	states := make(cleanStates, live)
	for i, s := range closed[:live] {
		if s != nil {
			states[entries[i].log.Partition()] = s
		}
	}
	if n := left.Load(); n > 0 {
		err := fmt.Errorf("%s: %d of %d logs were not closed in time; the next startup will recover them: %w",
			d.path, n, len(entries), ctx.Err())
		errs = append(errs, err)
	}
	return states, errors.Join(errs...)
}

// syncNames makes the directory entries of all logs durable with a single sync.
func (m *Manager) syncNames(d *dir, entries []entry) error {
	if err := m.cfg.FS.SyncDir(d.path); err != nil {
		return err
	}
	for _, e := range entries {
		e.log.DirIsDurable()
	}
	return nil
}

func closeLog(l *commitlog.Log, unsynced bool) (*commitlog.CleanState, error) {
	closeFiles := l.Close
	if unsynced {
		closeFiles = l.CloseUnsynced
	}
	if err := closeFiles(); err != nil {
		return nil, err
	}
	return l.CleanState()
}
