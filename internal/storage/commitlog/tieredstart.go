package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
)

// A RemoteState is what a tiered log must know about its remote records to continue after them.
type RemoteState struct {
	LogStart int64
	End      int64                   // offset after the last remote record; the local log starts here
	Epochs   []checkpoint.EpochEntry // from the log start, or earlier, to End
	Snapshot []byte                  // the producer snapshot at End
}

// Validate reports why a log cannot start from the state.
func (r *RemoteState) Validate() error {
	_, err := r.producers(producer.OnlyTransactions())
	return err
}

func (r *RemoteState) producers(budget *producer.Budget) (*producer.State, error) {
	if r.LogStart < 0 || r.End < r.LogStart {
		return nil, fmt.Errorf("%w: the remote records end at %d, but the log starts at %d",
			ErrOffsetOutOfRange, r.End, r.LogStart)
	}
	state, err := producer.DecodeSnapshot(r.Snapshot, r.End, budget)
	if err != nil {
		return nil, fmt.Errorf("producer snapshot at offset %d: %w", r.End, err)
	}
	return state, nil
}

// RestartAfter removes all local data and continues the log after its remote records. As for TruncateFullyAndStartAt,
// the caller must have lowered the checkpoints. The new state is durable when RestartAfter returns. The leader epochs
// are written last, so that a crash before that leaves a log for which RestartIncomplete is true.
func (l *Log) RestartAfter(r RemoteState) error {
	state, err := r.producers(l.ReplayBudget())
	if err != nil {
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	if err := l.prepare(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	l.mu.Lock()
	if !l.Tiered() {
		l.mu.Unlock()
		return fmt.Errorf("%v: cannot start after remote records, because tiered storage is off for the topic or this broker",
			l.partition)
	}
	err = l.restartAfterLocked(&r, state)
	l.mu.Unlock()
	if err != nil {
		return l.fail("restart after the remote records", err)
	}
	l.makeRoom()
	return l.Flush()
}

func (l *Log) restartAfterLocked(r *RemoteState, state *producer.State) error {
	if err := l.usableLocked(); err != nil {
		return err
	}
	if err := l.restartLocked(r.End, r.LogStart, l.retire); err != nil {
		return err
	}
	state.EndReplay()
	l.replaceProducersLocked(state)
	l.offsets.publish(l.offsets.next(), state)
	if err := l.mu.snapshots.Write(state); err != nil {
		return err
	}
	// The snapshot must be durable before the epochs, because a log with epochs counts as completely restarted.
	err := producer.SyncSnapshot(l.fs, l.mu.snapshots.Path(r.End))
	if err := errors.Join(err, l.fs.SyncDir(l.dirLocked())); err != nil {
		return err
	}
	l.epochs.Replace(r.Epochs)
	l.epochs.TruncateFromEnd(r.End)
	l.epochs.TruncateFromStart(r.LogStart)
	l.uploaded.Store(r.End)
	return nil
}

// RestartIncomplete reports whether the log has remote offsets, but neither local records nor leader epochs. A crash
// during RestartAfter leaves it so, and its producer state may be missing too.
func (l *Log) RestartIncomplete() bool {
	o := l.offsets.Load()
	allRemote := o.LogStart < o.End && o.LocalStart() == o.End
	return allRemote && len(l.epochs.Entries()) == 0
}

// RemoteState returns the state with which a copy of this log starts at its first segment. LogStart must be below that
// segment.
func (l *Log) RemoteState() (RemoteState, error) {
	epochs := l.Epochs()
	snapshots := l.snapshotsNow()
	o := l.offsets.Load()
	r := RemoteState{LogStart: o.LogStart, End: o.LocalStart(), Epochs: slices.Clone(epochs)}
	state, err := snapshots.Read(r.End)
	if err != nil {
		return r, fmt.Errorf("%v: %w", l.partition, err)
	}
	if state == nil && l.offsets.Load().LocalStart() != r.End {
		return l.RemoteState() // retention has just deleted the snapshot
	}
	if state == nil {
		state = producer.NewState(r.End) // CopyStateFrom adds the producers
	}
	r.Snapshot = state.Encode()
	return r, nil
}

// A Continuation says how the log of a leader that has lost records continues after the end of the tier.
type Continuation struct {
	RemoteState
	Markers   [][]byte // end the transactions that are open at End, whose own markers are lost
	Replaces  int64    // the log end offset for which this was decided
	Redundant bool     // the tier has all local records that are not deleted
}
