package repair

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// isDerived reports whether a file can be rebuilt from the batches.
func isDerived(path string) bool {
	kind, _ := files.Classify(path)
	switch kind {
	case files.OffsetIndexFile, files.TimeIndexFile, files.TxnIndexFile, files.ProducerSnapshot, files.EpochCheckpoint:
		return true
	}
	return false
}

// compareStarts warns if a clean shutdown has left two different log start offsets. The checkpoint wins, as in a
// broker.
func (j *job) compareStarts() {
	suspect := j.dir.findings.isCorrupt(j.dir.File(checkpoint.LogStartOffsets)) || len(j.findings.corruptFiles()) > 0
	// A crash can come between the writes of the two files, and a tiered log keeps the epochs of its remote records.
	mustAgree := j.dir.Clean && !j.config.Tiered
	hasEpochs := len(j.epochs) > 0 && !j.findings.isCorrupt(j.file(checkpoint.LeaderEpochs))
	if !suspect || !mustAgree || !hasEpochs {
		return
	}
	now := j.log.Epochs()
	was := j.epochs[0].StartOffset
	start := j.log.Offsets().LogStart
	if len(now) == 0 || now[0].StartOffset == was || now[0].StartOffset != start {
		return
	}
	j.out.step(Rebuild, j.file(checkpoint.LeaderEpochs), "it starts at offset %d, but the log starts at %d", was, start)
	if slices.ContainsFunc(j.knownLosses, func(l checkpoint.Loss) bool { return l.First <= start && was == l.End }) {
		return // the epochs were lost together with the records
	}
	effect := "deleted records may have reappeared"
	if was < start {
		effect = "they are not served"
	}
	j.out.warn("%s: %s and the leader epochs disagree about %s; if the checkpoint is wrong, %s",
		j.Path, checkpoint.LogStartOffsets, offsets(min(was, start), max(was, start)), effect)
}

// planDerived reports what rebuildDerived is expected to do.
func (j *job) planDerived() error {
	j.reportDerived()
	// Kafka does not replay a log after a clean shutdown, so it would forget the producers and their open transactions.
	path := j.file(producer.SnapshotName(j.log.Offsets().End))
	staysAsClosed := j.dir.Clean && len(j.out.Steps) == 0
	if staysAsClosed && j.log.NumProducers() > 0 && !exists(j.fs, path) {
		j.out.step(Rebuild, path, "the producer snapshot of the last shutdown is missing")
	}
	return nil
}

// reportDerived reports the derived files that were corrupt before the repair.
func (j *job) reportDerived() {
	var contradictions int
	explained := len(j.out.Steps) > 0
	for _, f := range j.findings.corruptFiles() {
		if isDerived(f.File) {
			j.out.step(Rebuild, f.File, "%s", f.Message)
		}
		if f.Offset >= 0 {
			contradictions++
		}
	}
	if contradictions > 1 && !explained && len(j.out.Steps) > 0 {
		j.out.warn("%s: several files contradict batches that are valid, "+
			"so a .log file may belong to another partition; compare it with a replica or a backup", j.Path)
	}
}

// rebuildDerived closes the log, and rebuilds the files that the check still finds corrupt.
func (j *job) rebuildDerived() error {
	j.reportDerived()
	if len(j.out.Steps) == 0 { // the job runs only if the rehearsal had a step, so it was that of planDerived
		j.out.step(Rebuild, j.file(producer.SnapshotName(j.log.Offsets().End)),
			"the producer snapshot of the last shutdown is missing")
	}
	var snapshots []int64
	err := j.reopen(func() (err error) {
		snapshots, err = j.discardDerived()
		return err
	})
	for _, offset := range snapshots {
		if err == nil {
			err = j.rebuildSnapshot(offset)
		}
	}
	if err == nil {
		err = j.verifyTxnIndexes()
	}
	if err != nil {
		return err
	}
	j.log.runTasks()
	epochs := j.log.Epochs()
	j.recordState()
	if err := errors.Join(j.readRecorded(), j.log.close()); err != nil {
		return err
	}
	stored, err := checkpoint.ReadEpochs(j.fs, j.file(checkpoint.LeaderEpochs))
	if err != nil || !slices.Equal(stored, epochs) {
		err = checkpoint.WriteEpochs(j.fs, j.file(checkpoint.LeaderEpochs), epochs)
		if err != nil {
			return err
		}
	}
	return j.fs.SyncDir(j.Path)
}

// discardDerived checks the closed log. It rebuilds the corrupt offset and time indexes, and removes the corrupt files
// that need an open log to be rebuilt. It returns the offsets of the removed producer snapshots.
func (j *job) discardDerived() (snapshots []int64, _ error) {
	if j.epochsWrong {
		err := j.fs.Remove(j.file(checkpoint.LeaderEpochs))
		if readFailure(err) != nil {
			return nil, err
		}
	}
	report, err := check.Dirs(j.fs.ctx, []string{j.Path}, check.Options{FS: j.fs, Shallow: true})
	if err != nil {
		return nil, err
	}
	rebuilt := int64(-1) // the last segment whose indexes were rebuilt; the findings are sorted by file
	for _, f := range findings(report.Findings).corruptFiles() {
		kind, base := files.Classify(f.File)
		switch {
		case filepath.Dir(f.File) != j.Path || !isDerived(f.File):
		case kind == files.EpochCheckpoint && j.config.Tiered: // only this file has the epochs of the remote records
		case kind == files.ProducerSnapshot:
			snapshots = append(snapshots, base)
			err = j.fs.Remove(f.File)
		case kind == files.EpochCheckpoint || !exists(j.fs, segmentPath(j.Path, base, segment.LogFile)):
			err = readFailure(j.fs.Remove(f.File))
		case kind == files.TxnIndexFile: // verifyTxnIndexes keeps the entries that the batches cannot reproduce
		case base != rebuilt:
			rebuilt = base
			err = j.rebuildIndexes(base)
		}
		if err != nil {
			return nil, err
		}
	}
	return snapshots, j.fs.SyncDir(j.Path)
}

// rebuildIndexes builds a segment's offset and time index on an overlay, and then replaces each file atomically.
func (j *job) rebuildIndexes(base int64) error {
	offsets := segmentPath(j.Path, base, segment.IndexFile)
	times := segmentPath(j.Path, base, segment.TimeIndexFile)
	caches := segment.NewCaches()
	view := startup.NewOverlay(j.fs)
	defer view.Close()
	if err := errors.Join(view.Hide(offsets), view.Hide(times)); err != nil {
		return err
	}
	s, err := segment.Open(view, j.Path, base, segment.Config{
		IndexIntervalBytes: j.config.IndexIntervalBytes,
		Files:              caches.Files,
		Indexes:            caches.Indexes,
	})
	if err != nil {
		return err
	}
	defer s.Abandon()
	indexes, err := s.Export(nil)
	if err != nil {
		return err
	}
	return errors.Join(
		vfs.WriteFileAtomic(j.fs, offsets, indexes.Offsets),
		vfs.WriteFileAtomic(j.fs, times, indexes.Times),
	)
}

// rebuildSnapshot writes the producer snapshot of a segment, unless the batches before it are gone.
func (j *job) rebuildSnapshot(offset int64) error {
	if slices.IndexFunc(j.handles(), func(s *segment.Segment) bool { return s.BaseOffset() == offset }) <= 0 {
		return nil
	}
	state, err := j.replay(offset)
	if err != nil {
		return err
	}
	return j.writeSnapshots(map[int64][]byte{offset: state.Encode()})
}
