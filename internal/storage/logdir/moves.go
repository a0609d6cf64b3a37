package logdir

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Future returns the future log of a partition that is being moved, or nil.
func (m *Manager) Future(p topic.Partition) *commitlog.Log {
	e, _ := m.registry.future(p)
	return e.log
}

// HasFutures reports whether any partition is being moved.
func (m *Manager) HasFutures() bool { return len(m.registry.allFutures(nil)) > 0 }

// Move starts to move a partition to the log directory at path, and replaces any move of it that is in progress. Moving
// it to its current directory cancels the move. If the partition does not exist, Move records path as the directory in
// which to create it, and returns ErrUnknownPartition.
//
// Move returns ErrNoDirectory if the target is unknown or offline, ErrCordoned if the target accepts no new logs, and
// ErrMayExist if the partition may be in an offline directory. As in Kafka, ErrNameTooLong precedes all of them.
func (m *Manager) Move(p topic.Partition, path string) error {
	if err := checkMovable(p); err != nil {
		return err
	}
	defer m.partitionLocks.lock(p)()
	target := m.dirs.onlineAt(path)
	leave, err := m.enter(append(m.dirsOf([]topic.Partition{p}), target)...)
	if err != nil {
		return err
	}
	defer leave()
	if m.halted.Load() {
		return ErrClosed
	}
	if target == nil {
		return fmt.Errorf("%w: %s", ErrNoDirectory, path)
	}
	live, ok := m.registry.entry(p)
	// A move to the current directory only cancels another move, so a cordon does not prevent it.
	if target.cordoned.Load() && live.dir != target {
		return fmt.Errorf("%w: %s", ErrCordoned, path)
	}
	if !ok {
		// The partition may have a log that is not open, or one in an offline directory. It must not be reported as
		// unknown.
		if err := m.mayCreate(p, false); err != nil {
			return err
		}
		m.registry.prefer(p, target)
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	future, moving := m.registry.future(p)
	if moving && future.dir == target {
		return nil // a repeated request keeps the progress of the move
	}
	if moving {
		if err := m.mover.withdraw(p); err != nil {
			return err
		}
	}
	if live.dir == target {
		return nil
	}
	return m.mover.begin(p, live, target, &verification{})
}
