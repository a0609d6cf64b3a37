package recovery

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Plan says where a log starts and ends, and what must be done to its directory.
type Plan struct {
	LogStart, End, RecoveryPoint int64
	Actions                      []Action

	// Rescan is true if the actions only prepare the directory for another scan. The offsets are not set then.
	Rescan bool
}

// An Action is one step of a Plan.
type Action struct {
	Kind   Kind
	Offset int64    // of the segment or snapshot, or the first offset of a loss
	Files  []string // names within the directory

	Reason   string // why the step is needed; also the log message
	Detail   string
	Severity Severity

	table checkpoint.LossTable // for WriteLosses
	loss  loss                 // for QuarantineLoss
}

// A Kind says what an Action does.
type Kind string

// The kinds of actions.
const (
	Report         Kind = "report"              // only logs the reason
	CreateDir      Kind = "create directory"    // of the partition
	SyncDir        Kind = "sync directory"      // of the partition
	RemoveFiles    Kind = "remove files"        // those in Files
	FinishSwap     Kind = "finish swap"         // removes the .swap suffix from Files
	SplitSegment   Kind = "split segment"       // into as many as its offsets need
	SplitAtHoles   Kind = "split at holes"      // so that a new segment starts after each
	RenameAside    Kind = "rename to .aside"    // all files of a segment
	CorrectEpoch   Kind = "correct epoch"       // the leader epoch of the last batch
	WriteIndexes   Kind = "write indexes"       // those that Scan rebuilt
	TruncateTail   Kind = "truncate tail"       // and writes the indexes
	CreateSegment  Kind = "create segment"      // an empty one
	SealSegment    Kind = "seal segment"        // see segment.Segment.Seal
	SyncSegment    Kind = "sync segment"        // with its indexes
	WriteSnapshot  Kind = "write snapshot"      // one that Scan rebuilt
	KeepSnapshot   Kind = "keep snapshot"       // and has it synced with the next flush
	SyncSnapshots  Kind = "sync snapshots"      // those that were written or kept
	WriteLosses    Kind = "write gregor-losses" // or removes the file
	QuarantineLoss Kind = "quarantine loss"     // reads of its offsets fail
	WriteRecorded  Kind = "write transactions"  // gregor-transactions
	TrimRecorded   Kind = "trim transactions"   // cuts gregor-transactions off at the log end
	ResolveTxns    Kind = "resolve segment"     // see txnindex.Index.ResolveAfterCrash
	ResolvePending Kind = "resolve pending"     // see txnindex.Index.ResolvePending
)

// A Severity is the level at which an Action is logged.
type Severity int8

// Routine actions are logged at debug level.
const (
	Routine Severity = iota
	Warning
	Error
)

func (p *Plan) add(kind Kind, offset int64, reason string) {
	p.Actions = append(p.Actions, Action{Kind: kind, Offset: offset, Reason: reason})
}

// addFiles adds an action for the files, if there are any.
func (p *Plan) addFiles(kind Kind, files []string, reason string) {
	if len(files) > 0 {
		p.Actions = append(p.Actions, Action{Kind: kind, Files: files, Reason: reason})
	}
}

// addLogged adds an action that an operator must hear about.
func (p *Plan) addLogged(severity Severity, a Action, reason, detail string) {
	a.Severity = severity
	a.Reason = reason
	a.Detail = detail
	p.Actions = append(p.Actions, a)
}

// onSegment returns an action that names the .log file of a segment.
func onSegment(kind Kind, base int64) Action {
	return Action{Kind: kind, Offset: base, Files: []string{logName(base)}}
}

// NewPlan decides what to do with the findings of a scan. It performs no I/O and does not modify f.
func NewPlan(f *Findings) *Plan {
	p := &Plan{Actions: make([]Action, 0, 4)} // enough for a healthy log
	switch {
	case f.dir == nil:
		p.planNewDirectory(resolveLogEnd(f.end), f.options)
	case f.swap != nil:
		p.planSwap(f.swap, f.dir)
	case f.overflow != nil:
		p.addLogged(Warning, onSegment(SplitSegment, f.overflow.base),
			"segment has offsets that do not fit its indexes and is split (KAFKA-6264)", "")
		p.Rescan = true
	case f.holed != nil:
		p.planSplitAtHoles(f)
	case f.hiddenAborts:
		p.add(WriteRecorded, 0, "a transaction index lists aborts whose markers are in a gap")
		p.Rescan = true
	default:
		p.planLoad(f)
		if invariant.Enabled() {
			invariant.Assert(errors.Join(p.checkOffsets(f), p.checkKeepsLogFiles(f), p.checkLossesAreStored(f)))
		}
	}
	return p
}

// planSplitAtHoles splits the segment that has holes. A file that is not part of the log, but has the name of a new
// segment, is renamed first, because the split would overwrite it.
func (p *Plan) planSplitAtHoles(f *Findings) {
	for _, s := range f.foreign {
		takesName := func(hole segment.Damage) bool { return hole.End == s.base }
		if slices.ContainsFunc(f.holed.verified.holes, takesName) {
			p.addLogged(Error, onSegment(RenameAside, s.base), reasonAside, s.why)
			p.add(SyncDir, 0, "the file must have its new name before a segment takes the old one")
		}
	}
	p.addLogged(Warning, onSegment(SplitAtHoles, f.holed.base),
		"segment has batches after a torn write and is split", "")
	p.Rescan = true
}

const (
	reasonAside   = "file is not part of the log and is renamed to .aside"
	reasonMissing = "segment file is missing"
)

// planLoad plans the recovery of a directory that the scan has read to the log end.
func (p *Plan) planLoad(f *Findings) {
	x := f.extent()
	lost := f.lostRanges(x)
	p.planReports(f, x)
	if w := f.wrongEpoch; w != nil {
		p.addLogged(Error, Action{Kind: CorrectEpoch, Offset: w.base},
			"the last batch has an impossible leader epoch, and gets the one from leader-epoch-checkpoint",
			fmt.Sprintf("%d instead of %d", w.stored, w.epoch))
	}
	// The next recovery recognizes a superseded segment only by its loss, so the segment goes before gregor-losses
	// drops that. The names of unwritten segments show where a gap ends, so they go after gregor-losses has stored it.
	p.planEmptySegments(f.superseded, "the segment is empty, and a restored file has its offsets")
	p.planLossFile(f, x, lost)
	p.planEmptySegments(f.unwritten, "the segment is empty, and the unsynced records before it are lost")
	p.planSegments(f, x)
	p.planSnapshots(&f.snapshots)
	bases := p.planLosses(f, x, lost)
	p.planTransactions(f, bases, lost)
	p.planCleanup(f, bases)
	p.LogStart = max(x.logStart, bases[0])
	p.End = x.end
	p.RecoveryPoint = x.end
	if o := f.options; o.Tiered {
		stored := f.epochs.Entries()
		if f.firstEpoch < 0 {
			stored = nil // the scan has rebuilt them from the local batches, so they do not show the log start
		}
		p.LogStart = TieredLogStart(x.logStart, o.LogStartKnown, stored, p.LogStart)
	}
	verifiedAfterCrash := f.recoverFrom >= 0
	restartsEmpty := x.newActive && x.logStart == x.end
	if verifiedAfterCrash && !restartsEmpty {
		// The verified batches and their new indexes may be only in the page cache. With a higher recovery point, the
		// next recovery would trust them after a power loss.
		p.RecoveryPoint = min(f.recoveryPoint(), x.end)
	}
}

// planNewDirectory creates an empty log. Nothing is synced, so that creating many logs does not wait for the disk. If
// the partition has had records, the next scan treats them like those of missing segments. A tiered log may have them
// in remote storage.
func (p *Plan) planNewDirectory(d endDecision, o *Options) {
	if d.end > 0 {
		p.addLogged(Error, Action{Kind: CreateDir, Offset: d.end},
			"partition directory is missing and its records are lost; the log continues after them", d.basis)
	} else {
		p.add(CreateDir, 0, "the partition is new")
	}
	if !o.Tiered && o.LogStart < d.end {
		// The next scan records the loss. A log that simply started at its old end would look as it does after
		// retention.
		p.Rescan = true
		return
	}
	p.LogStart = min(o.LogStart, d.end)
	p.End = d.end
	p.RecoveryPoint = d.end
	p.add(CreateSegment, d.end, "a log needs an active segment")
}

// planReports logs the problems that need no action of their own.
func (p *Plan) planReports(f *Findings, x extent) {
	for _, c := range f.corruptFiles {
		p.addLogged(Error, Action{Kind: Report, Files: []string{c.name}},
			"file is corrupt; the readable entries, if any, are used", c.err.Error())
	}
	for _, base := range f.strays {
		p.addLogged(Warning, Action{Kind: Report, Offset: base},
			"index files belong to no segment of the log and are removed", "")
	}
	for _, m := range f.missing {
		// A power loss can take a new .log file and leave its indexes. That is part of a gap, and no error.
		neverSynced := m.base >= x.end && f.mayBeUnsynced(m.base)
		if !neverSynced {
			p.addLogged(Error, onSegment(Report, m.base), reasonMissing, "")
		}
	}
	for _, r := range x.rejected {
		offset := f.end.offsets[r.source]
		p.addLogged(Error, Action{Kind: Report, Offset: offset}, "ignoring an offset that the log cannot have reached",
			fmt.Sprintf("%v %d is above the log end %d: %s", r.source, offset, x.end, r.rule))
	}
	// Missing files whose names are known have been reported above.
	noTraceOfSegments := len(f.segments) == 0 && len(f.missing) == 0
	if noTraceOfSegments && x.end > 0 {
		p.addLogged(Error, Action{Kind: Report, Offset: x.end},
			"partition has no segments and its records are lost; the log continues after them", x.basis)
	}
}

// planSegments renames the files that are not part of the log, and writes what Scan rebuilt of the others.
func (p *Plan) planSegments(f *Findings, x extent) {
	for i, s := range f.segments {
		switch {
		case s.verified == nil: // its files were trusted, so nothing was rebuilt
			continue
		case s.verified.tornTail > 0:
			p.addLogged(Warning, onSegment(TruncateTail, s.base), "truncating a torn write at the end of the log",
				fmt.Sprintf("%d bytes after offset %d", s.verified.tornTail, s.verified.end))
			p.add(SyncSegment, s.base, "another crash must not bring the torn bytes back after new records")
		default:
			p.add(WriteIndexes, s.base, "the segment is not below the recovery point, so its indexes may be incomplete")
		}
		if i+1 < len(f.segments) || x.newActive {
			p.add(SealSegment, s.base, "it is not the active segment")
		}
	}
	for _, s := range f.foreign {
		p.addLogged(Error, onSegment(RenameAside, s.base), reasonAside, s.why)
	}
	for _, s := range f.segments[x.kept:] {
		p.addLogged(Error, onSegment(RenameAside, s.base), reasonAside,
			"it has only corrupt bytes, and the log ends at its base offset")
	}
	if len(f.foreign) > 0 || x.kept < len(f.segments) {
		p.add(SyncDir, 0, "a renamed file must not come back after records were appended in its place")
	}
}

// planLossFile stores the missing offsets. It precedes the actions that remove the evidence for them.
func (p *Plan) planLossFile(f *Findings, x extent, lost losses) {
	old := f.lossFile.Table()
	t := checkpoint.LossTable{Lost: lost.entries(), Reserved: old.Reserved, Unclassified: old.Unclassified}
	for _, gap := range f.unsyncedRanges(x).entries() {
		// The start of a gap rises with the log start offset, so an old entry may begin earlier.
		same := func(l checkpoint.Loss) bool { return l.First <= gap.First && l.End == gap.End }
		// A skipped gap is pending again if the log ends before it, as after a crash during a truncation. Its entry
		// would otherwise hide a later hole at the same offsets.
		if gap.End <= x.end && slices.ContainsFunc(old.Skipped, same) {
			t.Skipped = append(t.Skipped, gap)
		} else {
			t.Unsynced = append(t.Unsynced, gap)
		}
	}
	if !f.lossFile.matches(t) {
		p.Actions = append(p.Actions, Action{
			Kind:   WriteLosses,
			Reason: "later startups must tell these gaps from those of compaction",
			table:  t,
		})
	}
}

// planLosses quarantines the lost ranges, and creates the segments that delimit them. It returns the base offsets of
// the log's segments afterwards.
func (p *Plan) planLosses(f *Findings, x extent, lost losses) (bases []int64) {
	if x.front >= 0 {
		p.add(CreateSegment, x.front, "the first segment is missing, and the log still starts at its base offset")
		p.add(SealSegment, x.front, "it is not the active segment")
		p.add(SyncSegment, x.front, "its name is now the only record of where the log starts")
		bases = append(bases, x.front)
	}
	for _, s := range f.segments[:x.kept] {
		bases = append(bases, s.base)
		if s.verified != nil && x.newActive {
			p.add(SyncSegment, s.base, "a later recovery may start after it")
		}
	}
	lastIsRenamed := x.kept < len(f.segments)
	switch {
	case x.newActive || lastIsRenamed:
		p.add(CreateSegment, x.end, "nothing may be appended directly after lost offsets or corrupt bytes")
		p.add(SyncSegment, x.end, "its name is now a source of the log end")
		bases = append(bases, x.end)
	case len(bases) == 0:
		p.add(CreateSegment, x.end, "a log needs an active segment")
		bases = append(bases, x.end)
	}
	for _, l := range lost {
		p.Actions = append(p.Actions, Action{
			Kind:   QuarantineLoss,
			Offset: l.first,
			Reason: "readers must not skip lost offsets silently",
			loss:   l,
		})
	}
	return bases
}

// planTransactions resolves, after a crash, the transactions whose marker may be corrupt or lost.
func (p *Plan) planTransactions(f *Findings, bases []int64, lost losses) {
	recorded := len(f.recorded.List()) > 0
	if recorded {
		p.add(TrimRecorded, 0, "a crash may have interrupted a truncation")
	}
	if f.recoverFrom < 0 {
		return // the scan has verified no segment
	}
	for i, base := range bases {
		end := int64(math.MaxInt64)
		if i+1 < len(bases) {
			end = bases[i+1]
		}
		k := f.search(base)
		corrupt := k < len(f.segments) && f.segments[k].base == base && f.segments[k].corrupt
		hasLoss := slices.ContainsFunc(lost, func(l loss) bool { return base <= l.first && l.first < end })
		reachesVerified := end >= f.recoverFrom // includes the segment before the first verified one
		if reachesVerified && (corrupt || hasLoss) {
			p.add(ResolveTxns, base, "the segment has corrupt or lost batches, which may include markers")
		}
	}
	if recorded || len(f.producers.Unresolved()) > 0 {
		p.add(ResolvePending, 0, "the replay of the producer state met corrupt or lost batches")
	}
}

// planCleanup removes leftover files. This comes last, because the next scan needs them if this recovery is
// interrupted.
func (p *Plan) planCleanup(f *Findings, bases []int64) {
	if len(f.dir.orphans) > 0 {
		// A segment that this plan has created in place of a missing one now owns the index files with its name.
		inUse := func(name string) bool { return contains(bases, baseOf(name)) }
		orphans := slices.DeleteFunc(slices.Clone(f.dir.orphans), inUse)
		p.addFiles(RemoveFiles, orphans, "index files have no .log file")
		p.add(SyncDir, 0, "the indexes must be gone before the .deleted files that explain them")
	}
	// A deletion that a crash has interrupted makes the scan verify segments below the recovery point.
	crashedDuringDeletion := !f.options.Clean && f.original.halfDeleted() != math.MaxInt64
	if crashedDuringDeletion {
		const reason = "without the .deleted files, the next recovery would trust what was rebuilt here"
		p.add(SyncSnapshots, 0, reason)
		for _, s := range f.segments {
			if s.verified != nil {
				p.add(SyncSegment, s.base, reason)
			}
		}
	}
	p.addFiles(RemoveFiles, f.original.deleted, "their deletion was due when the broker stopped")
}

// checkOffsets checks that no offset of a valid batch is used again, and that recovery after a crash does not raise the
// recovery point of a log that has records.
func (p *Plan) checkOffsets(f *Findings) error {
	o := f.options
	if p.End < f.end.found {
		return fmt.Errorf("%v: the log would end at offset %d, but its batches end at %d",
			o.Partition, p.End, f.end.found)
	}
	hasRecords := len(f.segments) > 0 && p.LogStart < p.End
	if !o.Clean && hasRecords && p.RecoveryPoint > max(o.RecoveryPoint, 0) {
		return fmt.Errorf("%v: the recovery point would rise from %d to %d after a crash",
			o.Partition, o.RecoveryPoint, p.RecoveryPoint)
	}
	return nil
}

// checkKeepsLogFiles checks that the plan removes neither a segment of the log nor a file that is to be renamed to
// .aside.
func (p *Plan) checkKeepsLogFiles(f *Findings) error {
	for _, a := range p.Actions {
		if a.Kind != RemoveFiles {
			continue
		}
		isRemoved := func(s *segmentInfo) bool { return slices.Contains(a.Files, logName(s.base)) }
		isRemovedForeign := func(s foreignFile) bool { return isRemoved(s.segmentInfo) }
		if slices.ContainsFunc(f.segments, isRemoved) || slices.ContainsFunc(f.foreign, isRemovedForeign) {
			return fmt.Errorf("%v: removing %v would delete a .log file that must stay", f.options.Partition, a.Files)
		}
	}
	return nil
}

// checkLossesAreStored checks that gregor-losses has each lost range by the time that it is quarantined. The next
// startup would otherwise take the range for the result of compaction.
func (p *Plan) checkLossesAreStored(f *Findings) error {
	stored := f.lossFile.Table().Lost
	for _, a := range p.Actions {
		if a.Kind == WriteLosses {
			stored = a.table.Lost
		}
		lost := checkpoint.Loss{First: a.loss.first, End: a.loss.end}
		if a.Kind == QuarantineLoss && !slices.Contains(stored, lost) {
			return fmt.Errorf("%v: the loss %v is not among the stored ones, %v", f.options.Partition, lost, stored)
		}
	}
	return nil
}
