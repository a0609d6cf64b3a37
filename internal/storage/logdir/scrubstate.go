package logdir

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// firstScrubMax is the maximum delay between startup and a scrub if no earlier one is known.
	firstScrubMax = time.Hour
	// overdueScrubDelay is the delay between startup and a scrub that is unfinished or overdue.
	overdueScrubDelay = time.Minute
	// scrubSaveInterval is how often a running scrub stores its progress.
	scrubSaveInterval = time.Minute
	// storedCorruptionsMax limits the corrupt ranges in gregor-scrub. A file with that many is not used.
	storedCorruptionsMax = 1000
)

// firstScrubDelay returns the time between startup and the start or continuation of a scrub.
func firstScrubDelay(state checkpoint.ScrubState, interval time.Duration, now time.Time) time.Duration {
	switch {
	case !state.Started.IsZero(): // a scrub is unfinished
		return min(interval, overdueScrubDelay)
	case state.Ended.IsZero() || state.Ended.After(now): // a time in the future shows a wrong clock
		return min(interval, firstScrubMax)
	}
	return min(interval, max(interval-now.Sub(state.Ended), overdueScrubDelay))
}

func scrubPlace(p topic.Partition, offset int64) checkpoint.ScrubPlace {
	return checkpoint.ScrubPlace{Topic: p.Topic, Partition: p.Partition, Offset: offset}
}

func partitionAt(at checkpoint.ScrubPlace) topic.Partition {
	return topic.Partition{Topic: at.Topic, Partition: at.Partition}
}

// load returns the oldest state of the log directories, because one that was offline has missed the later scrubs.
func (s *Scrubber) load() (oldest checkpoint.ScrubState) {
	for _, d := range s.dirs.online() {
		if s.registry.count(d) == 0 { // it has no log that could have missed a scrub
			continue
		}
		state, err := checkpoint.ReadScrubState(s.fs, d.file(checkpoint.Scrub))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("cannot read the progress of scrubbing; the next scrub starts at the first log", "err", err)
		}
		// A full list may omit corrupt ranges, which only a new scrub finds again.
		if err != nil || len(state.Corrupt) >= storedCorruptionsMax {
			return checkpoint.ScrubState{}
		}
		if oldest.Saved.IsZero() || state.Saved.Before(oldest.Saved) {
			oldest = state
		}
	}
	return oldest
}

// restore loads the state. Quarantined ranges do not outlast a restart, so it verifies those again that were known.
func (s *Scrubber) restore(ctx context.Context) {
	s.state = s.load()
	for _, at := range s.state.Corrupt {
		e, ok := s.registry.entry(partitionAt(at))
		if !ok {
			continue
		}
		pace := func(n int) error { return s.pace.Use(ctx, n) }
		_, err := e.log.ScrubPart(&segment.ScrubCursor{Offset: at.Offset}, 0, pace)
		if ctx.Err() != nil {
			return
		}
		s.logFailure(e.log, err)
	}
	if !s.state.Ended.IsZero() {
		s.last.Store(&ScrubReport{Ended: s.state.Ended, Damage: s.corruptions()})
	}
}

// save stores the state in every log directory. A failure only causes repeated work after a restart, and the
// checkpoints report a failed disk.
func (s *Scrubber) save() {
	s.state.Saved = s.now()
	s.state.Corrupt = nil
	list := s.corruptions()
	for _, c := range list[:min(len(list), storedCorruptionsMax)] {
		s.state.Corrupt = append(s.state.Corrupt, scrubPlace(c.Partition, c.First))
	}
	for _, d := range s.dirs.online() {
		if !d.holdsLogs {
			continue
		}
		err := checkpoint.WriteScrubState(s.fs, d.file(checkpoint.Scrub), s.state)
		if err != nil {
			s.logger.Debug("cannot store the progress of scrubbing", "dir", d.path, "err", err)
		}
	}
}
