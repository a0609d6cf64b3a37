package commitlog

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A CleanState is a summary of a log at a clean shutdown, which saves Open from opening a dozen files. Open uses it
// only if the directory and the summarized files still have the same sizes and modification times, so a change by Kafka
// or by an operator is detected. Of the producer snapshots, only the newest is checked. A log can be opened without
// the state. If the files have changed, recovery still takes from it which segments the log had.
type CleanState struct {
	topicID     uuid.UUID
	end         int64
	producers   bool  // the newest snapshot has producers
	dirModified int64 // ns
	files       []fileState
	epochs      []checkpoint.EpochEntry

	// The findings are what the log had learned from its segments, and need not read again. See AppendFindings.
	epochsVerified bool
	timestamps     []int64 // segment.Segment.KnownTimestamp of each segment; nil if unknown

	txns []*txnindex.Summary // of each segment; nil if unknown. See AppendTxnSummaries.
}

// A fileState describes a file that Open would otherwise read or stat.
type fileState struct {
	kind     fileKind
	offset   int64 // in the name
	size     int64
	modified int64 // ns
}

type fileKind uint8

const (
	logFile fileKind = iota
	snapshotFile
	epochsFile
	metadataFile
	fileKinds
)

func (f *fileState) name() string {
	switch f.kind {
	case logFile:
		return segment.Name(f.offset, segment.LogFile, "")
	case snapshotFile:
		return producer.SnapshotName(f.offset)
	case epochsFile:
		return checkpoint.LeaderEpochs
	}
	return checkpoint.PartitionMetadataFile
}

// matches reports whether info describes the file as it was at the shutdown.
func (f *fileState) matches(info fs.FileInfo) bool {
	return !info.IsDir() && info.Size() == f.size && info.ModTime().UnixNano() == f.modified
}

// fileStateOf classifies a file name. counts is true for the files that a CleanState describes. ok is false for a file
// that recovery must see, such as the leftover of an interrupted operation.
func fileStateOf(name string) (f fileState, counts, ok bool) {
	switch {
	case name == checkpoint.LeaderEpochs:
		return fileState{kind: epochsFile}, true, true
	case name == checkpoint.PartitionMetadataFile:
		return fileState{kind: metadataFile}, true, true
	case strings.HasSuffix(name, segment.DeletedSuffix): // recovery completes the deletion
		return f, false, false
	case strings.HasSuffix(name, segment.CleanedSuffix), strings.HasSuffix(name, segment.SwapSuffix):
		return f, false, false // recovery completes or undoes the replacement
	case name == checkpoint.Losses, name == checkpoint.TransactionsFile:
		return f, false, false // a CleanState does not have their contents, and only recovery loads them
	}
	if base, kind, suffix, ok := segment.ParseName(name); ok {
		return fileState{kind: logFile, offset: base}, kind == segment.LogFile && suffix == "", true
	}
	offset, found := checkpoint.ParseProducersName(name)
	return fileState{kind: snapshotFile, offset: offset}, found, true
}

// CleanState summarizes a log that was closed without error. It returns nil if the directory has files that the next
// Open must examine.
func (l *Log) CleanState() (*CleanState, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &CleanState{
		topicID:   l.TopicID(),
		end:       l.offsets.data.Load(),
		producers: l.mu.producers.Len() > 0,
		epochs:    l.epochs.Entries(),

		epochsVerified: l.epochs.Verified(),
		txns:           l.txns.Summaries(l.txnViewLocked()),
	}
	for _, seg := range l.offsets.Load().segments {
		s.timestamps = append(s.timestamps, seg.KnownTimestamp())
	}
	info, err := l.fs.Stat(l.dirLocked())
	if err != nil {
		return nil, err
	}
	s.dirModified = info.ModTime().UnixNano()
	if l.isAsLoadedLocked(s) {
		s.files = l.mu.loadedFiles.files
		return s, nil
	}
	entries, err := l.fs.ReadDir(l.dirLocked())
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		f, counts, ok := fileStateOf(e.Name())
		if !ok {
			return nil, nil
		}
		if !counts {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		f.size, f.modified = info.Size(), info.ModTime().UnixNano()
		s.files = append(s.files, f)
	}
	// The next Open would load the listed files as the log, so recovery must examine any that differ from it.
	if !s.describes(l.offsets.Load(), l.mu.snapshots.Offsets) {
		return nil, nil
	}
	return s, nil
}

// loadedFiles is what a log keeps of the CleanState that it was opened from, so that it need not list its directory at
// shutdown if nothing was written. If another program has modified a file meanwhile, the next Open notices that.
type loadedFiles struct {
	dirModified int64
	files       []fileState
	epochs      []checkpoint.EpochEntry
	segments    []*segment.Segment
}

// isAsLoadedLocked reports whether the log has changed none of its files since it was opened from a CleanState. It does
// not rely on the modification time of the directory alone, because that may be coarse.
func (l *Log) isAsLoadedLocked(now *CleanState) bool {
	loaded := l.mu.loadedFiles
	o := l.offsets.Load()
	if loaded == nil || loaded.dirModified != now.dirModified {
		return false
	}
	// A truncation and later appends can restore the old sizes. Losses and recorded transactions have files that rule
	// out a CleanState.
	undisturbed := l.mu.truncations == 0 && l.mu.losses == nil && l.txns.Recorded().IsEmpty()
	sameContents := slices.Equal(loaded.epochs, now.epochs) && slices.Equal(loaded.segments, o.segments)
	return undisturbed && sameContents && (&CleanState{files: loaded.files}).describes(o, l.mu.snapshots.Offsets)
}

// describes reports whether the listed files are exactly the given segments and snapshots.
func (s *CleanState) describes(o *Offsets, snapshots []int64) bool {
	var segments, found []int64
	for _, f := range s.files {
		switch f.kind {
		case logFile:
			if i := len(segments); i >= len(o.segments) || f.size != o.segments[i].Size() {
				return false
			}
			segments = append(segments, f.offset)
		case snapshotFile:
			found = append(found, f.offset)
		}
	}
	hasBase := func(base int64, s *segment.Segment) bool { return base == s.BaseOffset() }
	return slices.EqualFunc(segments, o.segments, hasBase) && slices.Equal(found, snapshots)
}

// verify checks that the directory is unchanged, and returns the FileInfo of each .log file.
func (s *CleanState) verify(fsys vfs.FS, dir string) ([]fs.FileInfo, bool) {
	info, err := fsys.Stat(dir)
	// Creating, removing or renaming a file changes the time of the directory.
	if err != nil || info.ModTime().UnixNano() != s.dirModified {
		return nil, false
	}
	var logs []fs.FileInfo
	newest := int64(-1) // the only snapshot that is read, and only if it has producers
	for _, f := range s.files {
		if f.kind == snapshotFile && s.producers {
			newest = max(newest, f.offset)
		}
	}
	for _, f := range s.files {
		if f.kind == snapshotFile && f.offset != newest {
			continue
		}
		info, err := fsys.Stat(filepath.Join(dir, f.name()))
		if err != nil || !f.matches(info) {
			return nil, false
		}
		if f.kind == logFile {
			logs = append(logs, info)
		}
	}
	return logs, len(logs) > 0
}

// loadClean opens the log from o.CleanState. ok is false if there is none or it is stale.
func (l *Log) loadClean(o *Options) (ok bool, err error) {
	s := o.CleanState
	if s == nil || !o.Clean {
		return false, nil
	}
	if s.end < o.LogStartOffset { // the checkpoint contradicts the state, and only recovery can resolve that
		return false, nil
	}
	isOtherTopic := !o.TopicID.IsZero() && o.TopicID != s.topicID
	if isOtherTopic { // loadMetadata rejects the directory, or gives it the ID that it lacks
		return false, nil
	}
	logs, ok := s.verify(l.fs, o.Dir)
	if !ok {
		return false, nil
	}
	r := recovery.Result{
		Segments:      make([]*segment.Segment, 0, len(logs)),
		End:           s.end,
		RecoveryPoint: s.end,
		Epochs:        epoch.Restore(l.fs, o.Dir, s.epochs),
		Producers:     producer.NewState(s.end),
		Snapshots:     producer.Snapshots{FS: l.fs, Dir: o.Dir},
		Txns:          new(txnindex.Index), // a directory with gregor-transactions has no CleanState
	}
	c := l.segmentConfig(&o.Config)
	report := l.logCorruption
	for _, f := range s.files {
		switch f.kind {
		case logFile:
			r.Segments = append(r.Segments, segment.OpenInfo(l.fs, o.Dir, f.offset, c, logs[len(r.Segments)]))
		case snapshotFile:
			r.Snapshots.Offsets = append(r.Snapshots.Offsets, f.offset)
		}
	}
	localStart := max(o.LogStartOffset, r.Segments[0].BaseOffset())
	r.LogStart = localStart
	if o.Config.Tiered {
		r.LogStart = recovery.TieredLogStart(o.LogStartOffset, o.LogStartKnown, s.epochs, localStart)
	}
	end := s.end
	for i, seg := range slices.Backward(r.Segments) {
		if len(s.timestamps) == len(r.Segments) { // the findings are optional
			seg.RecallTimestamp(s.timestamps[i])
		}
		seg.OnCorruption(report)
		seg.EnableQuarantine(end)
		end = seg.BaseOffset()
	}
	if s.producers {
		budget := l.stateBudget()
		r.Producers, err = l.replayProducers(&r.Snapshots, budget, txnindex.Recorded{}, r.Segments, r.End)
		budget.End()
		if err != nil {
			return false, err
		}
		r.Producers.EndReplay()
	}
	if s.epochsVerified {
		r.Epochs.RecallVerified()
	}
	r.Epochs.Trim(r.LogStart, r.End)
	id := s.topicID // a pointer into the state would keep all of it alive
	l.topicID.Store(&id)
	l.start(&r)
	l.txns.Recall(l.txnViewLocked(), s.txns)
	l.mu.loadedFiles = &loadedFiles{
		dirModified: s.dirModified,
		files:       s.files,
		epochs:      s.epochs,
		segments:    r.Segments,
	}
	return true, nil
}

// SegmentSizes returns the size of each .log file by base offset.
func (s *CleanState) SegmentSizes() map[int64]int64 {
	sizes := map[int64]int64{}
	for _, f := range s.files {
		if f.kind == logFile {
			sizes[f.offset] = f.size
		}
	}
	return sizes
}

// FirstSegment returns the base offset of the log's first segment.
func (s *CleanState) FirstSegment() int64 {
	for _, f := range s.files {
		if f.kind == logFile {
			return f.offset
		}
	}
	return 0
}

// TopicID returns the topic ID of the log, or zero.
func (s *CleanState) TopicID() uuid.UUID { return s.topicID }
