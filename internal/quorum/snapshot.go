package quorum

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
)

// applied is called by the state machine after each batch.
func (q *Quorum) applied(index uint64) {
	q.lastApplied.Store(index)
	if index >= q.machine.replayed {
		q.caughtUpOnce.Do(func() { close(q.caughtUp) })
	}
	// After a takeover, the snapshot is replaced once, as soon as a batch of the new leadership has been applied.
	replacesStale := func() bool { return index > q.machine.replayed && q.staleSnapshot.Swap(false) }
	if q.snapshots.Due() || replacesStale() {
		select {
		case q.wake <- struct{}{}:
		default: // already requested
		}
	}
}

// maintainFiles writes the files that no caller waits for, and takes snapshots when they are due, until Close.
func (q *Quorum) maintainFiles() {
	q.writeCompanions()
	for {
		select {
		case <-q.stop:
			return
		case <-q.wake:
			q.maybeSnapshot()
		}
	}
}

// maybeSnapshot takes a snapshot of the applied batches, unless a transaction is open. Errors are only logged.
func (q *Quorum) maybeSnapshot() {
	if q.machine.transactionOpen() {
		return // the next batch requests a snapshot again
	}
	// The token excludes a snapshot from the leader, because raft takes whichever finishes last for the newest.
	q.snapshotting <- struct{}{}
	defer func() { <-q.snapshotting }()
	err := q.takeSnapshot()
	if err == nil {
		err = q.store.Tidy()
	}
	harmless := errors.Is(err, raft.ErrRaftShutdown) || errors.Is(err, raft.ErrNothingNewToSnapshot)
	if err != nil && !harmless {
		q.opts.Logger.Error("cannot take a metadata snapshot", "err", err)
	}
}

func (q *Quorum) takeSnapshot() error {
	if q.mode == mode.Observer {
		return q.observer.snapshot()
	}
	if q.lastApplied.Load() <= q.snapshots.Newest().Index { // raft would try anyway, and fail on the removed entry
		return raft.ErrNothingNewToSnapshot
	}
	return q.raft.Snapshot().Error()
}
