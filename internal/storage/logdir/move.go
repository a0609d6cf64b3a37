package logdir

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A move transfers a partition to another log directory while it accepts writes. A copy, the future log, replicates the
// live log into a directory whose name ends in -future (mover.go). Quarantined ranges are copied unchanged. When both
// logs end at the same offset and have the same batches (verifycopy.go), the copy replaces the live log in steps from
// which the next startup can always recover:
//
//	                                   source        target
//	flush the copy                     t-0           t-0.X-future
//	mark the copy                      t-0           t-0.X-future with gregor-copy
//	give the copy the plain name       t-0           t-0 with gregor-copy
//	rename the old log for deletion    t-0.Y-delete  t-0 with gregor-copy
//	remove the mark                    t-0.Y-delete  t-0
//
// If startup finds two directories, the marked one is the copy and the move resumes. If it finds only a marked
// directory, that is the partition. If Kafka is started in the middle of these steps, it finds two directories for one
// partition and exits, but no data is lost.

// cancel deletes the future log of a partition. The caller must hold the partition's lock and have entered its
// directory.
func (v *mover) cancel(p topic.Partition) error {
	e, ok := v.takeFuture(p)
	if !ok {
		return nil
	}
	v.logger.Info("canceled move between log directories", "partition", p, "to", e.dir.path)
	_, err := v.host.discard(e)
	return err
}

// begin creates an empty future log in target and registers it.
func (v *mover) begin(p topic.Partition, live entry, target *dir, state *verification) error {
	name, err := futureName(v.random, p)
	if err != nil {
		return err
	}
	l, err := v.host.openCopy(target, name, live.log)
	if err != nil {
		v.host.failSoon(target, err)
		return err
	}
	v.logger.Info("started move between log directories", "partition", p, "from", live.dir.path, "to", target.path)
	if err := v.putFuture(p, newEntry(l, target), state); err != nil {
		l.Abandon()
		return err
	}
	v.wake()
	return nil
}

// promote makes a verified future log the live log, if it has caught up. The caller must block appends. promote
// returns nil, nil if the future log still lags or the move was canceled.
func (v *mover) promote(p topic.Partition, verified *commitlog.Log) (*commitlog.Log, error) {
	leave, err := v.host.change(p)
	if err != nil {
		return nil, nil // the manager is closed, and the next startup resumes the move
	}
	defer leave()
	future, moving := v.registry.future(p)
	live, ok := v.registry.entry(p)
	// The comparison ran without the partition's lock. Meanwhile the partition may have been deleted, or the move may
	// have been replaced by one whose copy was not compared.
	sameMove := moving && ok && future.log == verified
	if !sameMove {
		return nil, nil
	}
	if future.log.Offsets().End != live.log.Offsets().End {
		return nil, nil // the live log changed before appends were blocked
	}
	if err := v.nameCopy(p, live, future); err != nil {
		v.host.failSoon(future.dir, err)
		return nil, err
	}
	if invariant.Enabled() {
		invariant.Assert(v.checkReplaceable(live, future))
	}
	// The copy is durable under the plain name by now, so startup finds a complete log after a crash at any later step.
	if renamed, err := v.host.discard(live); !renamed {
		return nil, err
	}
	// The move completes even if the rename is not synced, because records appended to the old log would be removed
	// with it. If a power loss undoes the rename, startup finds two directories without a mark, and fails.
	v.registry.promote(p)
	v.forgetVerification(future.log)
	v.cleaner.Resume(p) // putFuture has paused it
	// The move is complete even if this fails, because startup accepts a marked directory that is the only one.
	if err := v.unmark(future.dir.file(p.String())); err != nil {
		v.host.failSoon(future.dir, err)
	}
	live.dir.markGone(p) // again, because the old log was still registered when discard ran
	v.logger.Info("completed move between log directories",
		"partition", p,
		"from", live.dir.path,
		"to", future.dir.path)
	return future.log, nil
}

// checkReplaceable checks that a live log is discarded only for a copy that is in another log directory, was compared
// with it, and still ends at the same offset. The end offsets differ if the caller has not blocked appends.
func (v *mover) checkReplaceable(live, future entry) error {
	p := live.log.Partition()
	if live.dir == future.dir {
		return fmt.Errorf("%v: the log and its copy are both in %s", p, live.dir.path)
	}
	liveEnd := live.log.Offsets().End
	if end := future.log.Offsets().End; end != liveEnd {
		return fmt.Errorf("%v: a copy that ends at %d replaces a log that ends at %d", p, end, liveEnd)
	}
	return v.checkCompared(future.log)
}

// nameCopy flushes a complete copy, marks it, and renames it to the partition's plain name.
func (v *mover) nameCopy(p topic.Partition, live, future entry) error {
	o := live.log.Offsets()
	// The high watermark comes first, because the log start offset cannot be raised above it.
	future.log.SetHighWatermark(o.HighWatermark)
	if err := future.log.IncrementLogStart(o.LogStart); err != nil {
		return err
	}
	if err := future.log.CopyStateFrom(live.log); err != nil {
		return err
	}
	if err := future.log.Flush(); err != nil {
		return err
	}
	if err := v.host.checkpointCopy(future); err != nil {
		return err
	}
	if err := v.cleaner.CopyState(p, live.dir.path, future.dir.path); err != nil {
		return err
	}
	// The mark precedes the rename. Without it, startup could not tell the two directories apart, and would fail.
	if err := vfs.WriteFileAtomic(v.fs, filepath.Join(future.log.Dir(), checkpoint.CopyMarker), nil); err != nil {
		return err
	}
	if err := future.log.RenameDir(future.dir.file(p.String())); err != nil {
		return err
	}
	return v.fs.SyncDir(future.dir.path)
}

// unmark durably removes gregor-copy from the directory of a promoted copy.
func (v *mover) unmark(dir string) error {
	if err := v.fs.Remove(filepath.Join(dir, checkpoint.CopyMarker)); err != nil {
		return err
	}
	return v.fs.SyncDir(dir)
}

// resolveCopies handles partition directories that have a plain name and a gregor-copy mark, which an interrupted
// promotion leaves. If the partition has another directory, the marked one becomes a future log again. If it may have
// one in an offline log directory, it is not loaded. Otherwise the move is complete. A log that has a clean state was
// closed as a live log and cannot be marked.
func (v *mover) resolveCopies(dirs []*dir, found []listing) {
	count := make(map[topic.Partition]int)
	for _, l := range found {
		for _, at := range l.live {
			count[at.Partition]++
		}
	}
	for i, d := range dirs {
		found[i].live = slices.DeleteFunc(found[i].live, func(at FoundPartition) bool {
			if d.failure() != nil {
				return false
			}
			closedAsLiveLog := found[i].states[at.Partition] != nil // this saves a stat for each log
			if closedAsLiveLog || !v.isMarked(at.Path) {
				return false
			}
			var err error
			gone := true
			switch {
			case count[at.Partition] > 1:
				// The old log was not renamed yet, so it is still the partition's log.
				at.Path, err = v.renameBack(d, at)
				found[i].future = append(found[i].future, at)
			case v.dirs.someOffline():
				// The old log may have accepted records after the copy was marked, so the copy must not be served.
				v.logger.Error("partition is not loaded because its move was interrupted and its current log may be in an offline log directory",
					"dir", at.Path)
				d.park(at.Partition, at.Path, ErrMayExist)
			default:
				v.logger.Info("completed interrupted move between log directories",
					"partition", at.Partition,
					"dir", at.Path)
				gone = false
				err = v.unmark(at.Path)
			}
			if err != nil {
				v.host.loadFailed(d, err)
			}
			return gone
		})
	}
}

func (v *mover) isMarked(dir string) bool {
	_, err := v.fs.Stat(filepath.Join(dir, checkpoint.CopyMarker))
	return err == nil
}

// renameBack renames a marked copy to a -future name.
func (v *mover) renameBack(d *dir, at FoundPartition) (string, error) {
	name, err := futureName(v.random, at.Partition)
	if err != nil {
		return at.Path, err
	}
	path := d.file(name)
	if err := v.fs.Rename(at.Path, path); err != nil {
		return at.Path, err
	}
	return path, v.fs.SyncDir(d.path)
}

// moved calls Config.OnMoved for a completed move.
func (v *mover) moved(p topic.Partition, l *commitlog.Log) {
	if e, ok := v.registry.entry(p); ok && v.onMoved != nil {
		v.onMoved(p, l.TopicID(), e.dir.id)
	}
}
