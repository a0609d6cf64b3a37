package repair

import (
	"cmp"
	"errors"
	"math"
	"os"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// shouldRecreate reports whether a missing partition directory is created. A tiered partition, and a replicated one
// without a source, are left to the broker, which gets their records from elsewhere.
func (j *job) shouldRecreate() bool {
	if j.config.Tiered {
		return false
	}
	hasRecords := func(c *Copy) bool { return c.End > c.Start }
	// An only replica is recreated even without a source, so that the offsets in the checkpoints are not used again.
	wasOnlyCopy := j.isOnlyReplica() && j.dir.isCheckpointed(j.Partition)
	if slices.ContainsFunc(j.sameBranchCopies(), hasRecords) || wasOnlyCopy {
		return true
	}
	for _, c := range j.copies() {
		if hasRecords(c) {
			j.out.warn("%s: %s is not used, because %s", j.Path, c.Name, j.whyDiverged(c))
		}
	}
	j.warnAboutAbsentCopies()
	return false
}

// prepare corrects the files that would mislead recovery.
func (j *job) prepare() error {
	if j.missing && !j.dir.Clean {
		j.out.warn("%s: after a crash, the log may have been longer than the checkpoints and sources show", j.Path)
	}
	if j.missing {
		err := j.fs.Mkdir(j.Path, filemode.Dir)
		if err := errors.Join(err, j.fs.SyncDir(j.dir.Path)); err != nil {
			return err
		}
	}
	if j.idReason != "" {
		path := j.file(checkpoint.PartitionMetadataFile)
		j.out.step(Rebuild, path, "topic ID %v: %s", j.TopicID, j.idReason)
		if err := checkpoint.WritePartitionMetadata(j.fs, path, j.TopicID); err != nil {
			return err
		}
	}
	epochs, err := checkpoint.ReadEpochs(j.fs, j.file(checkpoint.LeaderEpochs))
	if readFailure(err) != nil {
		return err
	}
	if checkpoint.HasAllEntries(err) {
		j.epochs = epochs
	}
	if j.knownLosses, err = checkpoint.ReadLosses(j.fs, j.file(checkpoint.Losses)); readFailure(err) != nil {
		return err
	}
	if err := j.forgetTxnSummaries(); err != nil {
		return err
	}
	bases, err := listFiles(j.fs, j.Path, files.LogFile)
	switch {
	case err != nil:
		return err
	case len(bases) == 0:
		return j.createFirstSegment()
	}
	if err := j.correctMisplacedFiles(bases); err != nil { // first, so that such a file stays unchanged
		return err
	}
	return j.correctEpochs(bases)
}

// forgetTxnSummaries makes the log verify its transaction indexes again. The list of sealed segments in the same file
// stays, because recovery finds missing segments by it.
func (j *job) forgetTxnSummaries() error {
	path := j.file(checkpoint.TxnSummaries)
	file, err := txnindex.ReadSummaryFile(j.fs, j.Path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		return j.fs.Remove(path)
	}
	if err != nil {
		return readFailure(err)
	}
	for i := range file.Segments {
		file.Segments[i].Summary = nil
	}
	return vfs.WriteFileAtomic(j.fs, path, file.Encode())
}

// recordLoss adds offsets to gregor-losses. Recovery ignores those that a segment has.
func (j *job) recordLoss(first, end int64) error {
	path := j.file(checkpoint.Losses)
	table, err := checkpoint.ReadLossTable(j.fs, path)
	if readFailure(err) != nil {
		return err
	}
	known := append(table.Lost, checkpoint.Loss{First: first, End: end})
	slices.SortFunc(known, func(a, b checkpoint.Loss) int { return cmp.Compare(a.First, b.First) })
	merged := known[:1]
	for _, l := range known[1:] {
		if last := &merged[len(merged)-1]; l.First <= last.End {
			last.End = max(last.End, l.End)
		} else {
			merged = append(merged, l)
		}
	}
	table.Lost = merged
	return table.Write(j.fs, path)
}

func (j *job) createEmptySegment(base int64) error {
	path := segmentPath(j.Path, base, segment.LogFile)
	f, err := j.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, filemode.File)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), j.fs.SyncDir(j.Path))
}

// createFirstSegment records the loss of a whole log. Unlike recovery, it can take the log start offset from the
// sources.
func (j *job) createFirstSegment() error {
	indexes, err := listFiles(j.fs, j.Path, files.OffsetIndexFile)
	recoveryKnowsStart := len(indexes) > 0 || len(j.epochs) > 0 || j.config.Tiered
	if err != nil || recoveryKnowsStart {
		return err
	}
	start := j.dir.Offset(checkpoint.LogStartOffsets, j.Partition)
	end := j.dir.recordedEnd(j.Partition)
	if copies := j.sameBranchCopies(); start == 0 && len(copies) > 0 {
		start = slices.MinFunc(copies, func(a, b *Copy) int { return cmp.Compare(a.Start, b.Start) }).Start
	}
	allWereDeleted := end > 0 && start >= end
	neverHadRecords := start == 0 && end == 0
	if allWereDeleted || neverHadRecords {
		return nil
	}
	if start < end {
		err = j.recordLoss(start, end)
	}
	if err != nil {
		return err
	}
	j.out.step(Rebuild, segmentPath(j.Path, start, segment.LogFile),
		"an empty segment takes the place of the missing ones")
	return j.createEmptySegment(start)
}

// storedEpoch returns the leader epoch that leader-epoch-checkpoint had for an offset, or -1. last is true if no later
// epoch is listed.
func (j *job) storedEpoch(offset int64) (epoch int32, last bool) {
	for i, e := range slices.Backward(j.epochs) {
		if e.StartOffset <= offset {
			return e.Epoch, i == len(j.epochs)-1
		}
	}
	return -1, false
}

// An epochSuspect is a batch whose leader epoch differs from leader-epoch-checkpoint.
type epochSuspect struct {
	path             string
	position, offset int64
	header           record.Batch
	epoch, want      int32
	before, after    int32 // the epochs of its neighbors
	lowest, highest  int32 // those of the nearest batches on each side that agree with the file
}

// fits reports whether the batch can have an epoch between those of its neighbors.
func (s *epochSuspect) fits(epoch int32) bool { return s.before <= epoch && epoch <= s.after }

// correctEpochs restores a batch's leader epoch from leader-epoch-checkpoint, if something else contradicts the batch
// too. Otherwise the file counts as wrong.
func (j *job) correctEpochs(bases []int64) error {
	suspects, err := j.findEpochSuspects(bases)
	if err != nil {
		return err
	}
	for _, s := range suspects {
		wrong, err := j.isContradicted(&s)
		if err != nil {
			return err
		}
		if !wrong && !j.epochsWrong && j.blamesCheckpoint(&s, len(suspects)) {
			j.epochsWrong = true
			j.out.step(Rebuild, j.file(checkpoint.LeaderEpochs),
				"it has leader epoch %d at offset %d, but the batches have %d", s.want, s.offset, s.epoch)
		}
		if !s.fits(s.epoch) && !s.fits(s.want) {
			s.want = s.before // as in a rebuilt file
		}
		if !wrong || !s.fits(s.want) {
			continue
		}
		position, field := record.LeaderEpochField(s.want)
		if _, err := j.fs.overwrite(s.path, s.position+position, field); err != nil {
			return err
		}
		j.out.step(Correct, s.path, "the batch at offset %d has leader epoch %d instead of %d",
			s.offset, s.epoch, s.want)
	}
	return nil
}

// isContradicted reports whether its neighbors, the metadata log or a source contradict the epoch of a suspect.
func (j *job) isContradicted(s *epochSuspect) (bool, error) {
	wrong := !s.fits(s.epoch)
	if j.dir.Clean && j.assignment != nil { // after a crash, the metadata log may lack the newest epochs
		newest := j.assignment.LeaderEpoch
		onlyBatchIsAhead := s.epoch > newest && s.want <= newest
		wrong = wrong || onlyBatchIsAhead
	}
	for _, c := range j.copies() {
		b, err := c.batchAt(s.offset)
		if err != nil {
			return false, err
		}
		wrong = wrong || logmatch.SameRecords(b, s.header) && b.LeaderEpoch() == s.want
	}
	return wrong, nil
}

// blamesCheckpoint reports whether a suspect that nothing else contradicts shows that leader-epoch-checkpoint must be
// rebuilt. count is the number of all suspects.
func (j *job) blamesCheckpoint(s *epochSuspect, count int) bool {
	isLastBatch := s.after == math.MaxInt32
	switch {
	case count == 1 && isLastBatch && s.epoch > s.want:
		return false // nothing shows which of the two is right
	case s.epoch < s.lowest || s.epoch > s.highest:
		return false // no checkpoint can describe the batches
	case j.config.Tiered:
		return false // only that file has the epochs of the remote records
	}
	return j.findings.isCorrupt(s.path)
}

// findEpochSuspects returns the suspects among the batches that have a finding.
func (j *job) findEpochSuspects(bases []int64) (suspects []epochSuspect, _ error) {
	type place struct {
		path     string
		position int64
	}
	reported := map[place]bool{}
	for _, f := range j.findings {
		if kind, _ := files.Classify(f.File); kind == files.LogFile && f.Position >= 0 {
			reported[place{f.File, f.Position}] = true
		}
	}
	if len(reported) == 0 {
		return nil, nil
	}
	var (
		previous   int32 // the epoch of the previous batch
		wasSuspect bool  // that batch is the last suspect
		agreed     int32 // the epoch of the last batch that agrees with the file
		bounded    int   // the number of suspects before that batch
	)
	for i, base := range bases {
		path := segmentPath(j.Path, base, segment.LogFile)
		err := scanFile(j.fs, j.Path, base, func(span files.Span) bool {
			b := span.Batch
			hasEpoch := span.Err == nil && b.Magic() >= 2 && b.LeaderEpoch() != -1
			if !hasEpoch || homeOf(b, bases) != i { // with a wrong offset, the file says nothing about the batch
				return true
			}
			if wasSuspect {
				suspects[len(suspects)-1].after = b.LeaderEpoch()
			}
			want, _ := j.storedEpoch(b.LastOffset())
			wasSuspect = want >= 0 && want != b.LeaderEpoch() && reported[place{path, span.Position}]
			if wasSuspect {
				suspects = append(suspects, epochSuspect{
					path: path, position: span.Position, offset: b.BaseOffset(), header: logmatch.Header(b),
					epoch: b.LeaderEpoch(), want: want,
					before: previous, after: math.MaxInt32,
					lowest: agreed, highest: math.MaxInt32,
				})
			}
			if want == b.LeaderEpoch() {
				agreed = want
				for ; bounded < len(suspects); bounded++ {
					suspects[bounded].highest = want
				}
			}
			previous = b.LeaderEpoch()
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return suspects, nil
}
