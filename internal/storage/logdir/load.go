package logdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	errNotLoaded = errors.New("log is not loaded")
	errFuture    = errors.New("future log of an interrupted move is not loaded")
)

// Load opens the logs of all directories, with Config.RecoveryThreads goroutines per directory. It skips a log that is
// too corrupt to open and takes a directory with a disk error offline; it logs both and loads the rest.
//
// An error means that the broker cannot start: a partition exists in two directories, ctx has ended, the process is out
// of resources, or no usable directory is left. The caller must still call Close.
func (m *Manager) Load(ctx context.Context, o LoadOptions) error {
	if o.LogConfig == nil {
		o.LogConfig = func(string) commitlog.Config { return commitlog.DefaultConfig() }
	}
	if err := m.CompleteMeta(); err != nil {
		return err
	}
	m.progress.begin(m.cfg.Now())
	defer func() { m.progress.end(m.cfg.Now()) }()
	dirs := m.dirs.online()
	found := make([]listing, len(dirs))
	for i, d := range dirs {
		// On a full disk, rebuilt indexes and producer snapshots must not use up the reserve that the metadata log
		// needs.
		defer d.space.Conserve()()
		found[i] = d.listing
		d.listing = listing{}
		d.fileSystem = fileSystemOf(d.lock, d.path)
		if !m.takeCleanState(d) {
			found[i].states = nil
		}
	}
	m.mover.resolveCopies(dirs, found)
	if err := checkDuplicates(found, nil); err != nil {
		return err
	}
	l := loader{m: m, o: o, found: found}
	var loaders, reporter sync.WaitGroup
	reporting, stopReporting := context.WithCancel(ctx)
	reporter.Go(func() { m.report(reporting) })
	for i, d := range dirs {
		loaders.Go(func() { l.loadDir(ctx, d, found[i]) })
	}
	defer context.AfterFunc(ctx, func() { m.stopRecovery(dirs) })()
	if !waitFor(ctx, &loaders) {
		stopReporting()
		return fmt.Errorf("%w: log directories are not responding; a disk may be hung", ctx.Err())
	}
	l.loadFutures(ctx, dirs, found)
	stopReporting()
	reporter.Wait()
	// This also runs after a cancellation, because recovery may already have lowered the offsets of some logs.
	m.correctCheckpoints(dirs)
	if err := ctx.Err(); err != nil {
		return err
	}
	l.keepMissed()
	// The logs that could not be opened must not be mistaken for lost ones.
	if err := m.shortage.Load(); err != nil {
		return *err
	}
	for _, d := range m.dirs.online() {
		if err := m.beginMarker(d); err != nil {
			m.failSoon(d, err) // the marker that stays is still true
		}
	}
	m.logRecovery(m.Progress())
	return m.dirs.checkUsable(m.cfg.MetadataDir)
}

// stopRecovery cancels the log recoveries that are in progress.
func (m *Manager) stopRecovery(dirs []*dir) {
	for _, d := range dirs {
		d.meter.recovery.Stop()
	}
}

// waitFor waits for work and reports whether it finished. It gives up closeGrace after ctx has ended.
func waitFor(ctx context.Context, work *sync.WaitGroup) bool {
	done := make(chan struct{})
	go func() {
		work.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
	}
	select {
	case <-done:
		return true
	case <-time.After(closeGrace):
		return false
	}
}

// A listing holds the contents of a log directory.
type listing struct {
	live, future []FoundPartition
	deleted      []string    // paths of the -delete directories
	retired      []string    // names of the -delete and -stray directories that were replicas
	states       cleanStates // the states of the logs at the last clean shutdown
}

// list reads a log directory. It logs and ignores subdirectories that are not partitions, whereas Kafka would fail to
// start (KAFKA-5118).
func (m *Manager) list(d *dir) (listing, error) {
	var l listing
	entries, err := m.cfg.FS.ReadDir(d.path)
	if err != nil {
		return l, err
	}
	for _, e := range entries {
		path := d.file(e.Name())
		if !m.isDir(path, e) {
			continue
		}
		kind, p := classify(e.Name())
		// A -stray directory that holds only a truncated tail does not explain why the partition's directory is absent.
		wasReplica := kind == deletedDir
		if kind == strayDir {
			wasReplica = m.setAside.discover(path, p).Renamed
		}
		if wasReplica {
			l.retired = append(l.retired, e.Name())
		}
		switch kind {
		case liveDir:
			l.live = append(l.live, FoundPartition{Partition: p, Path: path})
		case futureDir:
			l.future = append(l.future, FoundPartition{Partition: p, Path: path})
		case deletedDir:
			l.deleted = append(l.deleted, path)
		case foreignDir:
			m.logger.Warn("ignoring directory that is not a partition; Kafka would not start with it in a log directory",
				"dir", path)
		}
	}
	return l, nil
}

// isDir reports whether an entry is a directory, or a symbolic link to one.
func (m *Manager) isDir(path string, e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir()
	}
	info, err := m.cfg.FS.Stat(path)
	return err == nil && info.IsDir()
}

// checkDuplicates returns an error if a partition exists in two directories, because either could be the right one. If
// isCopy is not nil, duplicates are allowed where it reports one of them as the copy of an interrupted move.
func checkDuplicates(found []listing, isCopy func(FoundPartition) bool) error {
	isInterruptedMove := func(at FoundPartition, other string) bool {
		return isCopy != nil && (isCopy(at) || isCopy(FoundPartition{Path: other}))
	}
	// A partition may have one live and one future directory, so each kind is checked separately.
	for _, kind := range []func(listing) []FoundPartition{
		func(l listing) []FoundPartition { return l.live },
		func(l listing) []FoundPartition { return l.future },
	} {
		first := make(map[topic.Partition]string)
		var duplicates []error
		for _, l := range found {
			for _, at := range kind(l) {
				other, ok := first[at.Partition]
				if ok && !isInterruptedMove(at, other) {
					const format = "%w: partition %v exists in both %s and %s; move one of them out of the log directories"
					duplicates = append(duplicates, fmt.Errorf(format, ErrDuplicate, at.Partition, other, at.Path))
				}
				first[at.Partition] = at.Path
			}
		}
		if len(duplicates) > 0 {
			return errors.Join(duplicates...) // all of them, because a disk that returns can have hundreds
		}
	}
	return nil
}

// commonEpoch returns the broker epoch of the clean-shutdown markers. It returns unknownEpoch unless every log
// directory is online and had a marker with the same epoch.
func commonEpoch(dirs []*dir) int64 {
	epoch := int64(unknownEpoch)
	for i, d := range dirs {
		switch {
		case !d.holdsLogs:
		case d.failure() != nil || !d.startedClean:
			return unknownEpoch // the broker may lack records that it had acknowledged
		case i > 0 && d.brokerEpoch != epoch:
			return unknownEpoch // the markers are from different shutdowns
		default:
			epoch = d.brokerEpoch
		}
	}
	return epoch
}

// A loader holds the state of one call to Load.
type loader struct {
	m     *Manager
	o     LoadOptions
	found []listing // of all directories

	missed struct { // the logs that loadMissed has opened
		sync.Mutex
		list []Deletion
	}
}

// loadDir loads one directory.
func (l *loader) loadDir(ctx context.Context, d *dir, found listing) {
	if d.failure() != nil {
		return
	}
	if err := l.prepare(d, found); err != nil {
		l.m.loadFailed(d, err)
		return
	}
	var next atomic.Int64
	var workers sync.WaitGroup
	d.meter.clean.Store(d.startedClean)
	d.meter.logs.Store(int64(len(found.live)))
	defer d.meter.ended.Store(true)
	for range min(int(l.m.live.recoveryThreads.Load()), len(found.live)) {
		workers.Go(func() {
			for ctx.Err() == nil && d.failure() == nil {
				i := int(next.Add(1)) - 1
				if i >= len(found.live) {
					return
				}
				if err := l.loadLog(d, found.live[i]); err != nil {
					l.m.loadFailed(d, err)
				}
				d.meter.done.Add(1)
			}
		})
	}
	workers.Wait()
	// finish marks the directory as loaded, which is true only if the workers have not stopped early.
	if ctx.Err() == nil && d.failure() == nil {
		if err := l.finish(d, found); err != nil {
			l.m.loadFailed(d, err)
		}
	}
}

// prepare replays the journal, removes the clean-shutdown marker before any log is opened, reads the checkpoints, and
// schedules the removal of -delete directories.
func (l *loader) prepare(d *dir, found listing) (err error) {
	m := l.m
	if err := m.openJournal(d); err != nil {
		return err
	}
	d.startedClean, d.brokerEpoch, err = checkpoint.TakeCleanShutdown(m.cfg.FS, d.cleanShutdown(), d.path)
	if err != nil {
		return err
	}
	var read offsets
	for k := range checkpointKinds {
		if read[k], err = m.readCheckpoint(d, k); err != nil {
			return err
		}
	}
	if err := m.readTruncations(d, read); err != nil {
		return err
	}
	if d.startsStale, err = m.resolveLogStarts(d, found.live, read, l.logConfigs(found)); err != nil {
		return err
	}
	for _, path := range found.deleted {
		err = l.resumeDeletion(d, path)
		if err != nil {
			return err
		}
	}
	// A parked log keeps its checkpoint entries until it is open. If a partition has both kinds of directory here, the
	// live one must be the one that stays parked.
	for _, at := range found.future {
		d.park(at.Partition, at.Path, errFuture)
	}
	for _, at := range found.live {
		d.park(at.Partition, at.Path, errNotLoaded)
	}
	if !d.startedClean && len(found.live) > 0 {
		m.afterCrash.Store(true)
		m.logger.Info("unclean shutdown detected; recovering logs from their recovery points",
			"dir", d.path,
			"logs", len(found.live))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.found = read
	d.mu.states = found.states
	d.mu.listed = true
	return nil
}

// loadLog opens one log, unless LoadOptions.Decide rejects it. A log that is too corrupt to open is parked. An error
// takes the directory offline.
func (l *loader) loadLog(d *dir, at FoundPartition) error {
	m := l.m
	p := at.Partition
	if missed := l.missedDeletion(at); missed != nil {
		return l.loadMissed(d, at, missed)
	}
	if kept, err := l.applyDecision(d, &at); !kept {
		return err
	}
	log, err := l.open(d, at)
	if err == nil && at.fromCleanState && log.TopicID() != at.TopicID {
		// partition.metadata has changed since the shutdown, so the decision was based on the wrong topic ID.
		m.readTopicID(&at)
		at.Changed = true
		return errors.Join(closeForReopen(log), l.loadLog(d, at))
	}
	if err == nil && log.TopicID().IsZero() && l.o.TopicID != nil {
		// The directory has no topic ID, as before Kafka 2.8. Opening the log with an ID writes partition.metadata.
		err = closeForReopen(log)
		if err == nil {
			log, err = l.openAs(d, p, l.o.TopicID(p.Topic))
		}
	}
	if errors.Is(err, commitlog.ErrStopped) {
		return nil // it stays parked
	}
	if isCorruptLog(err) {
		m.logger.Error("log is corrupt and cannot be opened; the partition is offline on this broker (run gregor check on the directory)",
			"partition", p,
			"dir", at.Path,
			"err", err)
		d.park(p, at.Path, err)
		return nil
	}
	if err != nil {
		return err
	}
	e := entry{log: log, dir: d, loadedHighWatermark: d.foundOffset(highWatermarks, p)}
	if e.loadedHighWatermark >= 0 {
		log.SetHighWatermark(e.loadedHighWatermark)
	}
	if err := m.registry.put(p, e); err != nil {
		return errors.Join(err, log.Close())
	}
	d.loaded(log) // only after put, so that a concurrent checkpoint sees the log as parked or as registered
	return nil
}

// closeForReopen closes a log that was just loaded and is about to be loaded again. A full disk is no error, because
// the next load rebuilds whatever could not be written.
func closeForReopen(log *commitlog.Log) error {
	err := log.Close()
	if vfs.FaultOf(err) == vfs.SpaceFault {
		return nil
	}
	return err
}

// applyDecision carries out the result of LoadOptions.Decide, and reports whether the partition is to be loaded.
func (l *loader) applyDecision(d *dir, at *FoundPartition) (kept bool, err error) {
	if l.o.Decide == nil {
		return true, nil
	}
	switch decision := l.o.Decide(*at); decision.Action {
	case RewriteTopicID:
		l.m.logger.Warn("topic ID in partition.metadata is corrupt; rewriting it from the cluster metadata",
			"dir", at.Path,
			"id", decision.TopicID,
			"found", at.TopicID,
			"reason", decision.Reason)
		path := filepath.Join(at.Path, checkpoint.PartitionMetadataFile)
		if err := checkpoint.WritePartitionMetadata(l.m.cfg.FS, path, decision.TopicID); err != nil {
			l.m.logger.Warn("cannot rewrite partition.metadata; the next startup will retry",
				"dir", at.Path,
				"err", err)
		}
		l.m.readTopicID(at)
	case Skip:
		l.m.logger.Error("partition directory is skipped and not served; its files are left alone",
			"dir", at.Path,
			"reason", decision.Reason)
		l.m.skip(d, at.Partition, at.Path, decision.Reason)
		return false, nil
	case RenameToStray:
		return false, l.renameToStray(d, *at, decision)
	}
	return true, nil
}

// open opens a log with the topic ID from its own directory.
func (l *loader) open(d *dir, at FoundPartition) (*commitlog.Log, error) {
	o := l.options(d, at.Partition, uuid.Zero)
	// An ID from gregor-clean-state is not passed on, so that loadLog can compare it with the log's own.
	o.TopicIDRead = at.IDErr == nil && !at.fromCleanState
	if o.TopicIDRead {
		o.TopicID = at.TopicID
	}
	return commitlog.Open(o)
}

// openAs opens a log whose directory has no topic ID, and assigns it the given one.
func (l *loader) openAs(d *dir, p topic.Partition, id uuid.UUID) (*commitlog.Log, error) {
	return commitlog.Open(l.options(d, p, id))
}

func (l *loader) options(d *dir, p topic.Partition, id uuid.UUID) commitlog.Options {
	o := l.m.logOptions(d, p, id, l.o.LogConfig(p.Topic))
	d.setCheckpointOffsets(&o, p)
	o.Replicated = l.o.Replicated != nil && l.o.Replicated(p)
	if l.o.LeaderEpoch != nil {
		o.NextEpoch = l.o.LeaderEpoch(p) + 1
	}
	o.Clean = d.isClean(p)
	l.m.describeLastRun(d, &o)
	if o.Clean {
		o.CleanState = d.cleanState(p)
		o.TornTails = d.tornTails
	}
	return o
}

// isCorruptLog reports whether a log failed to open because of its contents and not because of the disk. A log
// quarantines most corruption itself. The remaining cases are a corrupt .swap file whose range of offsets is unknown, a
// log of another topic, and files whose contents do not match their names.
func isCorruptLog(err error) bool {
	fault := vfs.FaultOf(err)
	notTheDisk := fault == vfs.ValueFault || fault == vfs.FileFault
	badFile := notTheDisk && !errors.Is(err, commitlog.ErrStopped) // a canceled recovery says nothing about the files
	return badFile || errors.Is(err, record.ErrCorrupt) || errors.Is(err, commitlog.ErrInconsistentTopicID)
}

// foundOffset returns a partition's checkpoint entry from startup, or -1 if it had none.
func (d *dir) foundOffset(k checkpointKind, p topic.Partition) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if offset, ok := d.mu.found[k][p]; ok {
		return offset
	}
	return -1
}

// setCheckpointOffsets copies a partition's checkpoint entries from startup into o.
func (d *dir) setCheckpointOffsets(o *commitlog.Options, p topic.Partition) {
	o.RecoveryPoint = max(d.foundOffset(recoveryPoints, p), 0)
	o.HighWatermark = max(d.foundOffset(highWatermarks, p), 0)
	o.LogStartOffset = max(d.foundOffset(logStarts, p), 0)
	o.LogStartKnown = d.foundOffset(logStarts, p) >= 0
}

// cleanState returns and forgets the state of a log at the last clean shutdown. It returns nil if there is none.
func (d *dir) cleanState(p topic.Partition) *commitlog.CleanState {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.mu.states[p]
	delete(d.mu.states, p)
	return s
}

// logOptions returns the options for a new, clean log in a directory.
func (m *Manager) logOptions(d *dir, p topic.Partition, id uuid.UUID, c commitlog.Config) commitlog.Options {
	return commitlog.Options{
		FS:                   m.cfg.FS,
		Dir:                  d.file(p.String()),
		Partition:            p,
		TopicID:              id,
		Config:               c,
		Clean:                true,
		Durable:              d.marker.stored.Load().Durable(p.Topic),
		ProducerIDExpiration: time.Duration(m.live.producerIDExpiration.Load()),
		Now:                  m.cfg.Now,
		Logger:               m.logger,
		Recovery:             &d.meter.recovery,
		DeleteLater:          m.callbacks.later,
		Background:           m.callbacks.soon,
		Disk:                 &d.disk,
		OnFailure:            func(err error) { m.logFailed(d, p, err) },
	}
}

// openCopy creates or opens the future log of a live log.
func (m *Manager) openCopy(d *dir, name string, live *commitlog.Log) (*commitlog.Log, error) {
	// The partition may have been in this directory before, and the copy must not inherit those checkpoint entries.
	if err := m.dropEntries(d, live.Partition()); err != nil {
		return nil, err
	}
	o := m.logOptions(d, live.Partition(), live.TopicID(), live.Config())
	o.Dir = d.file(name)
	return commitlog.Open(o)
}

// renameToStray renames the directory of a partition that does not belong to this broker.
func (l *loader) renameToStray(d *dir, at FoundPartition, why Decision) error {
	err := l.m.renameAside(d, at.Partition, at.Path, cmp.Or(why.Kind, discard.Unmatched), why.Reason)
	_, inPlace := d.parked(at.Partition)
	if vfs.IsFull(err) && inPlace { // even the longer name does not fit
		l.m.skip(d, at.Partition, at.Path, why.Reason)
	}
	// finish rewrites the checkpoints once for all partitions that were renamed.
	d.mu.Lock()
	d.mu.stale = true
	d.mu.Unlock()
	return l.m.tolerateFull(d, err)
}

// tolerateFull logs the error of a full disk and returns any other. It is for steps that startup can leave for later.
func (m *Manager) tolerateFull(d *dir, err error) error {
	if !vfs.IsFull(err) {
		return err
	}
	m.failSoon(d, err)
	return nil
}

// finish handles checkpoint entries that have no partition directory. If the partition is gone, it drops them, so that
// a new partition with the same name does not inherit them. Otherwise it marks the partition as missing.
func (l *loader) finish(d *dir, found listing) error {
	d.skippedDue.Store(true)
	err := l.m.tolerateFull(d, l.m.writeSkippedIfDue(d))
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.mu.loaded = true
	states := d.mu.states
	d.mu.states = nil
	d.mu.parked = shrunk(d.mu.parked) // it held every partition when loading began
	for k := range d.mu.found {
		d.mu.found[k] = shrunk(d.mu.found[k])
	}
	for _, p := range d.mu.found.partitions() {
		if _, ok := d.mu.parked[p]; ok || d.mu.missing[p] {
			continue // a later startup or Create still needs its entries
		}
		if l.isGone(p, found) {
			d.mu.stale = true
			d.mu.gone[p]++ // in case the disk is too full to drop the entries now
			d.mu.found.forget(p)
			continue
		}
		d.mu.missing[p] = true
		_, hasStart := d.mu.found[logStarts][p]
		// The offsets before the first segment were deleted, and must not be reported as lost.
		if !hasStart && states[p] != nil && states[p].FirstSegment() > 0 {
			d.mu.found[logStarts][p] = states[p].FirstSegment()
		}
		l.m.logger.Error("partition directory is missing and its local records are lost; the log will be recreated empty at its checkpointed end offset",
			"partition", p,
			"dir", d.file(p.String()),
			"recovery point", d.mu.found[recoveryPoints][p],
			"high watermark", d.mu.found[highWatermarks][p])
	}
	stale := d.mu.stale
	d.mu.Unlock()
	if !stale {
		return nil
	}
	return l.m.tolerateFull(d, l.m.writeCheckpoints(d, recoveryPoints, logStarts, highWatermarks))
}

// shrunk returns a copy of a map without its excess capacity.
func shrunk[V any](m map[topic.Partition]V) map[topic.Partition]V {
	small := make(map[topic.Partition]V, len(m))
	maps.Copy(small, m)
	return small
}

// isGone reports whether a partition that has checkpoint entries but no directory is legitimately absent: it is not
// assigned to this broker, was renamed to -delete or -stray, or is in another log directory.
func (l *loader) isGone(p topic.Partition, found listing) bool {
	if l.o.Belongs != nil && !l.o.Belongs(p) {
		return true
	}
	// An undelete was interrupted between writing the checkpoints and renaming the directory.
	if l.o.TopicID != nil && l.m.kept.find(l.o.TopicID(p.Topic), p.Partition) != nil {
		return true
	}
	return found.hasRetired(p) || l.hasLive(p)
}

// hasLive reports whether the listing has a live directory for the partition. It relies on the lists being sorted by
// name.
func (l *listing) hasLive(p topic.Partition) bool {
	byName := func(at FoundPartition, name string) int { return strings.Compare(filepath.Base(at.Path), name) }
	_, ok := slices.BinarySearchFunc(l.live, p.String(), byName)
	return ok
}

// hasRetired reports whether the listing has a -delete or -stray directory for the partition.
func (l *listing) hasRetired(p topic.Partition) bool {
	for _, suffix := range []string{checkpoint.DeleteDirSuffix, checkpoint.StrayDirSuffix} {
		prefix := retiredPrefix(p, suffix)
		first, _ := slices.BinarySearch(l.retired, prefix)
		for _, name := range l.retired[first:] {
			if !strings.HasPrefix(name, prefix) {
				break
			}
			// The prefix is not enough, because a topic name may contain dots: "a-0." also begins "a-0.b-1.ID-delete".
			if isRetiredNameOf(name, p) {
				return true
			}
		}
	}
	return false
}

// correctCheckpoints rewrites the checkpoints if an offset in them is above that of its log. This must happen before
// any append, because an offset that this startup rejected could look plausible to the next one (see commitlog.Open).
// It also raises recovery points that a clean shutdown has left too low, and brings the two files of log start offsets
// into agreement.
func (m *Manager) correctCheckpoints(dirs []*dir) {
	for _, d := range dirs {
		d.mu.Lock()
		tooHigh := d.mu.tooHigh
		tooLow := d.mu.tooLow
		usable := d.mu.listed && d.mu.err == nil // writing checkpoints that were not read would drop their entries
		d.mu.Unlock()
		if !usable {
			continue
		}
		if tooHigh {
			if err := m.writeCheckpoints(d, allCheckpoints...); err != nil {
				m.loadFailed(d, err)
				continue
			}
		}
		err := m.foldTruncations(d)
		if err == nil && tooLow {
			// Only the marker of the clean shutdown has shown that these records were synced. Without it, the recovery
			// after a crash could take corrupt bytes for a torn write, and truncate the records that follow them.
			err = m.writeCheckpoint(d, recoveryPoints)
		}
		if err == nil && d.startsStale {
			err = m.writeCheckpoint(d, logStarts)
		}
		if err != nil {
			m.failSoon(d, err) // the old files are still valid, so a full disk does not prevent startup
		}
	}
}

// removeAll removes the directory of a deleted partition, and logs a failure.
func (m *Manager) removeAll(path string) {
	if invariant.Enabled() {
		invariant.Assert(m.checkRemovable(path))
	}
	if err := vfs.RemoveAll(m.cfg.FS, path); err != nil {
		m.logger.Warn("cannot remove the files of a deleted partition; the next startup will retry",
			"dir", path,
			"err", err)
	}
}
