package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// An applier performs the actions of a plan.
type applier struct {
	*Options
	f *Findings
	r *Result
}

// Apply performs the actions of the plan that NewPlan made of f. If the plan asks for another scan, only Retired is
// set in the result. After an error the directory is in a state from which the next recovery can continue.
func Apply(f *Findings, p *Plan) (*Result, error) {
	o := f.options
	a := applier{Options: o, f: f, r: &Result{
		Segments:      handles(f.segments),
		LogStart:      p.LogStart,
		End:           p.End,
		RecoveryPoint: p.RecoveryPoint,
		Epochs:        f.epochs,
		Producers:     f.producers,
		Txns:          txnindex.New(f.recorded),
		Losses:        f.lossFile,
		Sealed:        f.sealed,
		Snapshots:     producer.Snapshots{FS: o.FS, Dir: o.Dir, Offsets: f.snapshots.trusted},
	}}
	err := a.run(p)
	if err != nil || p.Rescan {
		// No log takes these segments over. The next scan opens the files again.
		f.abandon()
		return &Result{Retired: a.r.Retired}, err
	}
	return a.r, nil
}

func (a *applier) run(p *Plan) error {
	// Only the final scan reports corruption, so that no range is reported twice.
	if !p.Rescan {
		a.reportCorruption()
	}
	for i := range p.Actions {
		a.log(&p.Actions[i])
		if a.OnAction != nil {
			a.OnAction(p.Actions[i])
		}
		if err := a.perform(&p.Actions[i]); err != nil {
			return err
		}
	}
	if p.Rescan {
		return nil
	}
	r := a.r
	// The scan has kept the old index files unchanged because they can show a loss. That is now decided and stored.
	for _, s := range r.Segments {
		s.ReleaseIndexFiles()
	}
	r.Epochs.Trim(r.LogStart, r.End)
	r.Producers.EndReplay()
	return r.Txns.VerifyRecorded(r.Segments)
}

// reportCorruption reports the corrupt ranges that Scan found, and has the segments report later ones themselves.
func (a *applier) reportCorruption() {
	for _, s := range a.r.Segments {
		s.OnCorruption(a.OnCorruption)
		for _, d := range s.CorruptRanges() {
			a.OnCorruption(s.Path(segment.LogFile), d)
		}
	}
}

func (a *applier) log(action *Action) {
	levels := [...]slog.Level{Routine: slog.LevelDebug, Warning: slog.LevelWarn, Error: slog.LevelError}
	level := levels[action.Severity]
	if !a.Logger.Enabled(context.Background(), level) {
		return
	}
	attrs := []any{"partition", a.Partition, "action", action.Kind, "offset", action.Offset}
	switch len(action.Files) {
	case 0:
		attrs = append(attrs, "dir", a.Dir)
	case 1:
		attrs = append(attrs, "file", filepath.Join(a.Dir, action.Files[0]))
	default:
		attrs = append(attrs, "dir", a.Dir, "files", action.Files)
	}
	if action.Detail != "" {
		attrs = append(attrs, "detail", action.Detail)
	}
	a.Logger.Log(context.Background(), level, action.Reason, attrs...)
}

func (a *applier) perform(action *Action) (err error) {
	r := a.r
	offset := action.Offset
	switch action.Kind {
	case Report:
	case CreateDir:
		err = a.createDir()
	case SyncDir:
		err = a.FS.SyncDir(a.Dir)
	case RemoveFiles:
		err = removeFiles(a.FS, a.Dir, action.Files)
	case FinishSwap:
		err = a.finishSwap(action.Files)
	case SplitSegment:
		err = a.split(a.segmentAt(offset))
	case SplitAtHoles:
		err = a.splitAtHoles(a.f.holed)
	case RenameAside:
		err = a.renameAside(offset)
	case CorrectEpoch:
		err = a.segmentAt(offset).CorrectLeaderEpoch(a.f.wrongEpoch.position, a.f.wrongEpoch.stored)
	case WriteIndexes, TruncateTail:
		err = a.commit(a.f.segments[a.f.search(offset)])
	case CreateSegment:
		err = a.createSegment(offset)
	case SealSegment:
		// Sealing does not sync, so the log must do that before its recovery point passes the segment.
		r.Unsynced = append(r.Unsynced, a.segmentAt(offset))
		err = a.segmentAt(offset).SealRecovered()
	case SyncSegment:
		r.Unsynced = slices.DeleteFunc(r.Unsynced, func(s *segment.Segment) bool { return s.BaseOffset() == offset })
		err = a.segmentAt(offset).Flush()
	case WriteSnapshot, KeepSnapshot:
		err = a.addSnapshot(offset)
	case SyncSnapshots:
		err = a.syncSnapshots()
	case WriteLosses:
		r.Losses, err = r.Losses.Replace(a.FS, a.Dir, action.table)
	case QuarantineLoss:
		l := action.loss
		a.segmentAt(offset).AddLoss(l.first, l.end, l.cause)
	case WriteRecorded:
		err = checkpoint.WriteTransactions(a.FS, filepath.Join(a.Dir, checkpoint.TransactionsFile), a.f.recorded.List())
	case TrimRecorded:
		err = r.Txns.TruncateRecorded(a.view(), r.End)
	case ResolveTxns:
		err = r.Txns.ResolveAfterCrash(a.view(), a.segmentAt(offset))
	case ResolvePending:
		r.Producers.EndRecorded(r.End)
		err = r.Txns.ResolvePending(a.view())
	default:
		panic("BUG: unknown recovery action " + action.Kind)
	}
	return err
}

// addSnapshot writes the producer snapshot that Scan has rebuilt at offset, or keeps a file that has the same content.
func (a *applier) addSnapshot(offset int64) error {
	rebuilt := a.f.snapshots.rebuilt
	i := slices.IndexFunc(rebuilt, func(s rebuiltSnapshot) bool { return s.offset == offset })
	err := a.r.Snapshots.Add(offset, rebuilt[i].data)
	if vfs.IsFull(err) {
		// A full disk must not prevent startup. The next recovery replays the batches from an earlier snapshot.
		return a.r.Snapshots.Discard(offset)
	}
	return err
}

// segmentAt returns the segment of the log that contains offset.
func (a *applier) segmentAt(offset int64) *segment.Segment {
	return a.r.Segments[max(0, segment.Floor(a.r.Segments, offset))]
}

func (a *applier) view() txnindex.View {
	return txnindex.View{
		Segments:  a.r.Segments,
		LogStart:  a.r.LogStart,
		Producers: a.r.Producers,
		Snapshots: &a.r.Snapshots,
		Compact:   a.Compact,
		Partition: a.Partition,
		Logger:    a.Logger,
	}
}

func (a *applier) createDir() error {
	a.r.Epochs = epoch.Restore(a.FS, a.Dir, nil)
	a.r.Producers = producer.NewState(a.r.End)
	if err := vfs.MkdirAll(a.FS, filepath.Dir(a.Dir), filemode.Dir); err != nil {
		return err
	}
	return a.FS.Mkdir(a.Dir, filemode.Dir)
}

// finishSwap removes the .swap suffix from the named files.
func (a *applier) finishSwap(names []string) error {
	for _, name := range names {
		path := filepath.Join(a.Dir, name)
		if err := a.FS.Rename(path, strings.TrimSuffix(path, segment.SwapSuffix)); err != nil {
			return err
		}
		// One at a time, because the next startup would take a .log file between two .swap files for an old segment.
		if err := a.FS.SyncDir(a.Dir); err != nil {
			return err
		}
	}
	return nil
}

// renameAside renames a file that Scan excluded, or else takes the last segment out of the log and renames it.
func (a *applier) renameAside(base int64) error {
	var s *segment.Segment
	if i := slices.IndexFunc(a.f.foreign, func(f foreignFile) bool { return f.base == base }); i >= 0 {
		s = a.f.foreign[i].Segment
	} else {
		// The last segment has only corrupt bytes, and a later action creates an empty one under its name.
		last := len(a.r.Segments) - 1
		s = a.r.Segments[last]
		a.r.Segments = a.r.Segments[:last]
	}
	if invariant.Enabled() {
		invariant.Assert(a.checkRenamed(s, base))
	}
	defer s.Abandon()
	// A file that an earlier startup has renamed may be the only copy of its bytes.
	path := filepath.Join(a.Dir, segment.Name(base, segment.LogFile, ""))
	for n := 1; ; n++ {
		_, err := a.FS.Stat(path + NthAsideSuffix(n))
		if errors.Is(err, fs.ErrNotExist) {
			return s.ChangeSuffix("", NthAsideSuffix(n))
		}
		if err != nil {
			return err
		}
	}
}

// checkRenamed checks that s is the segment that the plan names, and that it is no longer part of the log.
func (a *applier) checkRenamed(s *segment.Segment, base int64) error {
	if s.BaseOffset() != base || slices.Contains(a.r.Segments, s) {
		return fmt.Errorf("%v: the plan renames segment %d, but segment %d would leave the log",
			a.Partition, base, s.BaseOffset())
	}
	return nil
}

// checkTornTail checks that a tail which is truncated as never synced has no offset that is both below the recovery
// point and still part of the log.
func (a *applier) checkTornTail(s *segmentInfo) error {
	v := s.verified
	if v.unwrittenTail && max(v.end, a.f.logStart) < a.RecoveryPoint {
		return fmt.Errorf("%v: segment %d would be truncated at offset %d, below the recovery point %d",
			a.Partition, s.base, v.end, a.RecoveryPoint)
	}
	return nil
}

// commit truncates the torn tail of a verified segment and writes its indexes.
func (a *applier) commit(s *segmentInfo) error {
	v := s.verified
	if invariant.Enabled() {
		invariant.Assert(a.checkTornTail(s))
	}
	a.r.BytesTruncated += v.tornTail
	if err := v.pending.Commit(); err != nil {
		return fmt.Errorf("%v: recover: %w", a.Partition, err)
	}
	aborts, merged, err := v.pending.Unmerged()
	if err == nil && merged {
		err = txnindex.Reconcile(a.r.Segments, s.Segment, aborts)
	}
	if err != nil {
		return err
	}
	// The markers of these aborts are lost, so the replay has not found them. Without the old entries, read_committed
	// consumers would get the aborted records.
	for _, entry := range v.lostEnd {
		if err := s.AppendAborted(entry); err != nil {
			return err
		}
	}
	a.r.Txns.Sealed(a.r.Segments, s.Segment, v.open)
	for _, t := range v.closed {
		a.r.Txns.Closed(a.r.Segments, s.Segment, t)
	}
	return nil
}

// createSegment adds an empty segment with all its files, and enables quarantine for those that are no longer last.
func (a *applier) createSegment(base int64) error {
	s, err := segment.Create(a.FS, a.Dir, base, a.Segment, a.Now)
	if err != nil {
		return err
	}
	// Create defers the index files. A missing segment may have left stale ones under the same names.
	if err := s.MakeIndexFiles(); err != nil {
		return errors.Join(err, s.Remove())
	}
	s.OnCorruption(a.OnCorruption)
	// The offsets of a segment end at the next base offset, which also limits a corrupt range at the end of its file.
	i := segment.Floor(a.r.Segments, base) + 1
	if i < len(a.r.Segments) {
		s.EnableQuarantine(a.r.Segments[i].BaseOffset())
	}
	if i > 0 {
		a.r.Segments[i-1].EnableQuarantine(base)
	}
	a.r.Segments = slices.Insert(a.r.Segments, i, s)
	return nil
}

func (a *applier) syncSnapshots() error {
	for _, offset := range a.r.Snapshots.TakeUnsynced(math.MaxInt64) {
		if err := producer.SyncSnapshot(a.FS, a.r.Snapshots.Path(offset)); err != nil {
			return err
		}
	}
	return a.FS.SyncDir(a.Dir)
}
