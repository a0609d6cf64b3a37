package recovery

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// Findings are what Scan found in a partition directory.
type Findings struct {
	options *Options

	dir      *listing // nil if the directory is missing
	original *listing // the directory at the first scan, whose leftover files explain missing ones

	// If one of these is set, the scan stopped there and only the fields above are valid.
	swap     *interruptedSwap
	overflow *segmentInfo // has offsets that do not fit its base offset
	holed    *segmentInfo // has batches after a write that a power loss interrupted

	hiddenAborts bool // recorded has new entries; see findHiddenAborts
	cannotSplit  bool // the disk has no room to split such a segment, so its holes are quarantined

	segments []*segmentInfo // those that belong to the log, ascending
	foreign  []foreignFile
	missing  []missingFile
	strays   []int64 // base offsets of index files whose segment never was part of the log
	losses   losses
	gaps     losses // offsets that were lost before they were synced

	superseded []int64 // base offsets of empty segments whose lost records are back in the file before them
	unwritten  []int64 // base offsets of the segments without batches that follow such a gap

	end         endOffsetInputs
	logStart    int64 // from the checkpoint, or 0 if an earlier pass found that to be above the log end
	corruptTail bool  // the last segment ends with corrupt bytes that may have been records
	wrongOffset bool  // the last batch counts as such bytes because of its base offset
	firstEpoch  int64 // start offset of the first leader epoch, or -1
	recoverFrom int64 // base offset of the first segment that had to be verified, or -1 after a clean shutdown

	wrongEpoch   *wrongEpoch // nil unless the last batch of an only replica has one
	snapshots    snapshotFindings
	producers    *producer.State // at the log end
	epochs       *epoch.Cache
	lossFile     *LossFile
	recorded     txnindex.Recorded
	corruptFiles []corruptFile // of the three above

	sealed []txnindex.SealedSummary // from gregor-txn-summaries
}

// A segmentInfo is what Scan found out about a segment. NewPlan uses only the plain fields.
type segmentInfo struct {
	base    int64
	end     int64 // the offset after its last batch; set only if a loss or a gap overlaps the segment
	corrupt bool  // it has corrupt ranges, or batches are missing at its end

	*segment.Segment
	verified *verifiedSegment // nil unless it was read completely after a crash
}

// A foreignFile is a .log file that is not part of the log.
type foreignFile struct {
	*segmentInfo
	why string
}

// A corruptFile is a small file of the directory that could not be parsed, or only in part.
type corruptFile struct {
	name string
	err  error
}

// A scanner makes one pass over a directory.
type scanner struct {
	*Findings
	hints *hints
	retry bool // a hint was added, which makes this pass void

	trusted      producer.Snapshots      // read-only; the snapshots that are still believed
	storedEpochs []checkpoint.EpochEntry // from an intact leader-epoch-checkpoint

	// unsyncedEnd is true if the last segment of a durable log may end where a power loss interrupted its writes.
	unsyncedEnd bool
}

// hints are discoveries at the end of a pass that change how earlier data must be read. Only corrupt logs have any.
type hints struct {
	flippedBase int64          // the base offset of the last batch if its header is corrupt, or math.MaxInt64
	flippedEnd  int64          // where the time index says that this batch really ends, or 0
	wrongOffset bool           // the corrupt field is its base offset, and not its leader epoch
	badLogStart bool           // the checkpoint's log start offset is above the log end
	neverBegun  map[int64]bool // offsets at which a snapshot has an open transaction that the log does not have
}

// Scan reads a partition directory and changes nothing in it. previous is nil, or the result of the scan before if its
// plan asked for another one. The Findings hold open segments, which Apply takes over.
func Scan(o *Options, previous *Findings) (*Findings, error) {
	dir, err := readListing(o.FS, o.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return newFindings(o, nil, nil), nil
	}
	if err != nil {
		return nil, err
	}
	original := dir
	if previous != nil && previous.original != nil {
		// An earlier plan has removed the leftover files, but they still explain why other files are missing.
		original = previous.original
	} else if len(dir.cleaned) > 0 || len(dir.swaps) > 0 {
		// Until the swap is completed or undone, the .log files are not the segments of the log.
		f := newFindings(o, dir, original)
		f.swap, err = scanSwap(o, dir)
		return f, err
	}
	h := hints{flippedBase: math.MaxInt64}
	for {
		s := scanner{Findings: newFindings(o, dir, original), hints: &h}
		// Without this, a full disk would make each scan ask for the same split again.
		s.cannotSplit = previous != nil && previous.cannotSplit
		if err = s.run(); err == nil && !s.retry {
			return s.Findings, nil
		}
		s.abandon()
		if err != nil {
			return nil, err
		}
	}
}

func newFindings(o *Options, dir, original *listing) *Findings {
	offsets := endOffsets{
		fromRecoveryPoint: o.RecoveryPoint,
		fromHighWatermark: o.HighWatermark,
		fromLogStart:      o.LogStart,
	}
	return &Findings{
		options:     o,
		dir:         dir,
		original:    original,
		firstEpoch:  -1,
		recoverFrom: -1,
		end:         endOffsetInputs{found: -1, clean: o.Clean && dir != nil, offsets: offsets},
	}
}

// abandon closes the segments without writing to them.
func (f *Findings) abandon() {
	for _, s := range f.segments {
		s.Abandon()
	}
	for _, s := range f.foreign {
		s.Abandon()
	}
}

// stopped reports whether the pass has ended before the log end.
func (s *scanner) stopped() bool { return s.retry || s.overflow != nil || s.holed != nil }

// run makes one pass. It leaves its results in s.Findings, unless it sets s.retry.
func (s *scanner) run() error {
	o := s.options
	s.trusted = (&producer.Snapshots{FS: o.FS, Dir: o.Dir, Offsets: s.dir.snapshots}).Within(o.Producers)
	s.end.offsets[fromSnapshot] = s.trusted.Latest()
	s.end.offsets[fromSegment] = s.hints.flippedEnd // the offsets of a rejected last batch must not be used again
	if !s.hints.badLogStart {
		s.logStart = o.LogStart
	}
	steps := []func() error{
		s.readSmallFiles, s.readSealedList, s.openSegments, s.findMissing, s.findShortened, s.findSuperseded,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	scan := s.scanAfterCrash
	if len(s.segments) == 0 {
		scan = s.scanWithoutSegments
	} else if o.Clean && s.hints.flippedBase == math.MaxInt64 {
		// A last batch with a corrupt header needs the other scan even after a clean shutdown, because only that one
		// can quarantine a batch whose checksum is valid.
		scan = s.scanAfterCleanShutdown
	}
	x, err := scan()
	if err != nil || s.stopped() {
		return err
	}
	if s.logStart > x.end {
		// The log start offset is corrupt, and this pass has relied on it for the losses and the producer state.
		s.hints.badLogStart = true
		s.retry = true
		return nil
	}
	s.snapshots.trusted = s.trusted.Offsets
	s.wrongOffset = s.hints.wrongOffset
	return s.findSegmentEnds(x)
}

// readSmallFiles reads the leader epochs, gregor-losses and gregor-transactions. Corruption in them is not fatal.
func (s *scanner) readSmallFiles() (err error) {
	o := s.options
	tolerate := func(name string, err error) error {
		if errors.Is(err, checkpoint.ErrCorrupt) {
			s.corruptFiles = append(s.corruptFiles, corruptFile{name, err})
			return nil
		}
		return err
	}
	if s.epochs, err = epoch.Open(o.FS, o.Dir); tolerate(checkpoint.LeaderEpochs, err) != nil {
		return err
	}
	// Only an intact file may contradict the leader epoch of the last batch.
	epochsAreIntact := err == nil && s.epochs != nil && !s.epochs.Dirty()
	if epochsAreIntact {
		s.storedEpochs = s.epochs.Entries()
	}
	if s.epochs == nil {
		s.epochs = epoch.New(o.FS, o.Dir) // it is rebuilt from the batches on first use
	}
	if list := s.epochs.Entries(); len(list) > 0 {
		s.firstEpoch = list[0].StartOffset
	}
	if contains(s.dir.names, checkpoint.Losses) {
		table, err := checkpoint.ReadLossTable(o.FS, filepath.Join(o.Dir, checkpoint.Losses))
		if tolerate(checkpoint.Losses, err) != nil {
			return err
		}
		s.lossFile = &LossFile{table: table, corrupt: err != nil}
		s.end.offsets[fromLoss] = s.lossFile.Latest().End
		for _, l := range table.Lost {
			s.losses.add(l.First, l.End, ErrLost)
		}
		for _, l := range slices.Concat(table.Unsynced, table.Skipped) {
			s.gaps.add(l.First, l.End, ErrLost)
		}
	}
	if contains(s.dir.names, checkpoint.TransactionsFile) {
		s.recorded, err = txnindex.ReadRecorded(o.FS, o.Dir)
		return tolerate(checkpoint.TransactionsFile, err)
	}
	return nil
}

// openSegments opens the .log files without reading them.
func (s *scanner) openSegments() error {
	infos := make([]segmentInfo, len(s.dir.bases))
	s.segments = make([]*segmentInfo, 0, len(infos))
	for i, base := range s.dir.bases {
		seg, err := segment.Open(s.options.FS, s.options.Dir, base, s.options.Segment)
		if err != nil {
			return err
		}
		// The old index files can show that batches are lost, so no rebuild may replace them during the scan.
		seg.HoldIndexFiles()
		if !s.dir.has(base, segment.TxnIndexFile) {
			seg.SetNoTxnIndex() // saves a failed open
		}
		infos[i] = segmentInfo{base: base, Segment: seg}
		s.segments = append(s.segments, &infos[i])
	}
	return nil
}

// exclude takes the segments from position n on out of the log.
func (s *scanner) exclude(n int, why string) {
	for _, seg := range s.segments[n:] {
		s.foreign = append(s.foreign, foreignFile{seg, why})
	}
	s.segments = s.segments[:n]
}

// handles returns the segments of a list.
func handles(list []*segmentInfo) []*segment.Segment {
	segments := make([]*segment.Segment, len(list))
	for i, s := range list {
		segments[i] = s.Segment
	}
	return segments
}

// enableQuarantine enables it for the first n segments, except for the last segment of the log.
func (s *scanner) enableQuarantine(n int) {
	for i := range min(n, len(s.segments)-1) {
		s.segments[i].EnableQuarantine(s.segments[i+1].base)
	}
}

// inputs returns the inputs of resolveLogEnd for a log whose batches end at found.
func (s *scanner) inputs(found int64, intact bool) endOffsetInputs {
	in := s.end
	in.found = found
	// A trace of a later segment suggests that the log was longer, even if its last file ends with a whole batch.
	followsBatches := func(f missingFile) bool { return (f.indexed || f.end > 0) && f.base >= found }
	in.intact = intact && !slices.ContainsFunc(s.missing, followsBatches)
	if latest, ok := s.epochs.Latest(); ok {
		in.offsets[fromEpoch] = latest.StartOffset
	}
	if s.unsyncedEnd {
		// An epoch, and a snapshot that is not from a roll, can reach the disk before the records below them.
		in.offsets[fromEpoch] = 0
		if in.offsets[fromSnapshot] > s.segments[len(s.segments)-1].base {
			in.offsets[fromSnapshot] = 0
		}
	}
	return in
}

// reaches reports whether a log whose batches end at found had come as far as an empty segment at base.
func (s *scanner) reaches(base, found int64, intact bool) bool {
	in := s.inputs(found, intact)
	in.offsets[fromSegment] = max(in.offsets[fromSegment], base)
	return resolveLogEnd(in).end >= base
}

// endAt stores where the batches end, and returns the extent of the log that follows from it.
func (s *scanner) endAt(found int64, intact bool) extent {
	s.end = s.inputs(found, intact)
	return s.extent()
}

// scanWithoutSegments loads the producer state of a directory that has no .log file.
func (s *scanner) scanWithoutSegments() (x extent, err error) {
	x = s.endAt(-1, false)
	// Unless the lost batches had been synced, producers may send them again, and they must not count as duplicates.
	synced := s.options.RecoveryPoint >= x.end
	s.dropUnverifiedSnapshots(func(offset int64) bool { return offset > x.end || !synced })
	return x, s.replayProducers(nil, max(x.front, x.logStart), x.end)
}

// findSegmentEnds reads where the batches end in the segments that a loss or a gap overlaps. Only later offsets are
// lost.
func (s *scanner) findSegmentEnds(x extent) (err error) {
	s.enableQuarantine(len(s.segments))
	for i, seg := range s.segments[:x.kept] {
		end := x.endOf(s.segments, i)
		// The other segments are not read, so that startup does not open every file of a healthy log.
		if x.losses.overlap(seg.base, end) || x.gaps.overlap(seg.base, end) {
			seg.EnableQuarantine(end)
			if seg.end, err = seg.NextOffset(); err != nil {
				return err
			}
		}
		seg.corrupt = seg.corrupt || len(seg.CorruptRanges()) > 0
	}
	return nil
}
