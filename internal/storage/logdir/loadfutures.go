package logdir

import (
	"cmp"
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// loadFutures opens the future logs. All live logs must be loaded.
func (l *loader) loadFutures(ctx context.Context, dirs []*dir, found []listing) {
	for i, d := range dirs {
		for _, at := range found[i].future {
			if ctx.Err() != nil || d.failure() != nil || l.m.shortage.Load() != nil {
				break
			}
			err := l.m.tolerateFull(d, l.loadFuture(d, at))
			if err != nil {
				l.m.loadFailed(d, err)
			}
		}
	}
}

// loadFuture opens the future log of a move that the last shutdown interrupted. The mover compares it with the live log
// before it continues. A future log that cannot be continued is set aside.
func (l *loader) loadFuture(d *dir, at FoundPartition) error {
	m, p := l.m, at.Partition
	live, ok := m.registry.entry(p)
	// A move needs a source in another log directory.
	if !ok || live.dir == d {
		return l.setAsideOrphan(d, at)
	}
	o := m.logOptions(d, p, live.log.TopicID(), live.log.Config())
	o.Dir = at.Path
	o.Clean = d.startedClean
	o.Durable = d.marker.found.Durable(p.Topic)
	d.setCheckpointOffsets(&o, p)
	log, err := commitlog.Open(o)
	switch {
	case errors.Is(err, commitlog.ErrStopped):
		return nil // startup was canceled, and the log stays parked
	case isCorruptLog(err):
		return l.restartMove(d, at, live, discard.Unmatched,
			"the future log of an interrupted move cannot be opened: "+err.Error())
	case err != nil:
		return err
	case log.Offsets().End > live.log.Offsets().End:
		// The copy has records that the live log lacks, and continuing the move would truncate them.
		_ = log.Close() // its files are kept in any state
		return l.restartMove(d, at, live, discard.Diverged,
			"the future log of an interrupted move was longer than the log")
	}
	d.loaded(log)
	m.logger.Info("resuming move between log directories",
		"partition", p,
		"from", live.dir.path,
		"to", d.path,
		"offset", log.Offsets().End)
	var state verification
	state.found.Store(true)
	return m.mover.putFuture(p, newEntry(log, d), &state)
}

// restartMove sets a future log aside and begins a new one.
func (l *loader) restartMove(d *dir, at FoundPartition, live entry, reason discard.Reason, detail string) error {
	err := l.m.renameAside(d, at.Partition, at.Path, reason, detail)
	if err != nil {
		return err
	}
	return l.m.mover.begin(at.Partition, live, d, &verification{})
}

// setAsideOrphan sets aside a future log that has no live log in another log directory, because it may be the last
// copy. If its partition has left this broker, it gets the same reason as a live log would.
func (l *loader) setAsideOrphan(d *dir, at FoundPartition) error {
	if discard.ReadEntry(l.m.cfg.FS, at.Path, discard.Note{}).Empty() {
		l.m.logger.Warn("ignoring empty future log because the source of its move is not loaded", "dir", at.Path)
		return nil
	}
	var why Decision
	if l.o.Decide != nil {
		l.m.readTopicID(&at)
		why = l.o.Decide(at)
	}
	return l.m.renameAside(d, at.Partition, at.Path, cmp.Or(why.Kind, discard.Unmatched),
		"the future log of an interrupted move has lost its source")
}
