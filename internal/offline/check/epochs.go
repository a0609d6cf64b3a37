package check

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An epochWalk compares the leader epochs of batches with leader-epoch-checkpoint. The batch checksum does not cover
// the leader epoch.
type epochWalk struct {
	entries []checkpoint.EpochEntry
	present bool // the file exists and is valid
	next    int  // index of the first entry after the current batch

	early epochMismatch // first batch between the log start offset and the first entry

	count      int  // batches with an epoch since the last message in format v0 or v1
	any        bool // some batch has an epoch, even one before such a message
	mismatches []epochMismatch
	more       int // mismatches that did not fit into the list

	// unlisted counts the trailing batches whose epoch is above the file's last entry. A broker can crash before it
	// writes a new epoch to the file.
	unlisted      int
	firstUnlisted epochMismatch // the first of them

	before, prev epochMismatch // the last two batches with an epoch, which is in got
	outOfOrder   []epochMismatch
}

// An epochMismatch is a batch whose leader epoch differs from the one expected at its offset.
type epochMismatch struct {
	path             string
	position, offset int64
	got, want        int32
}

func (p *partition) epochsPath() string { return filepath.Join(p.dir, checkpoint.LeaderEpochs) }

// loadEpochs reads leader-epoch-checkpoint and checks that its entries are in order.
func (p *partition) loadEpochs() error {
	if p.kinds[checkpoint.LeaderEpochs] != files.EpochCheckpoint {
		return nil
	}
	entries, err := checkpoint.ReadEpochs(p.fs, p.epochsPath())
	if errors.Is(err, checkpoint.ErrCorrupt) {
		p.damage(p.epochsPath(), -1, -1, "%s", reason(err))
		if !checkpoint.HasAllEntries(err) {
			return nil
		}
		err = nil
	}
	if err != nil {
		return err
	}
	before := checkpoint.EpochEntry{Epoch: -1, StartOffset: -1}
	for _, e := range entries {
		if e.Epoch <= before.Epoch || e.StartOffset <= before.StartOffset {
			p.damage(p.epochsPath(), -1, e.StartOffset,
				"entries are out of order: epoch %d at offset %d follows epoch %d at offset %d",
				e.Epoch, e.StartOffset, before.Epoch, before.StartOffset)
			return nil
		}
		before = e
	}
	p.epochs.entries = entries
	p.epochs.present = true
	return nil
}

// batch checks the next valid batch. A message in format v0 or v1 makes the broker clear its epoch cache, so it also
// resets the walk.
func (w *epochWalk) batch(s *segmentCheck, position int64, b record.Batch) {
	if b.Magic() < 2 {
		w.forgetComparisons()
		return
	}
	epoch := b.LeaderEpoch()
	if epoch == -1 { // compaction converted the batch from format v0 or v1
		return
	}
	w.any = true
	first := b.BaseOffset()
	w.checkOrder(epochMismatch{s.path, position, first, epoch, w.prev.got})
	if first < w.coveredFrom(s) {
		w.checkUncovered(s, position, b)
		return
	}
	w.count++
	want := w.seek(first)
	now := epochMismatch{s.path, position, first, epoch, want}
	exceedsLastEntry := len(w.entries) > 0 && w.next == len(w.entries) && epoch > want
	switch {
	case exceedsLastEntry && s.epochsMayLag(first):
		w.unlisted++
		if w.unlisted == 1 {
			w.firstUnlisted = now
		}
		return
	case w.unlisted > 0: // they were not the last batches, so a crash does not explain them
		w.addMismatch(w.firstUnlisted, w.unlisted)
		w.unlisted = 0
	}
	if epoch != want {
		w.addMismatch(now, 1)
		return
	}
	// A leader starts its epoch at its log end offset, which is never inside a batch.
	if w.next < len(w.entries) && w.entries[w.next].StartOffset <= b.LastOffset() {
		e := w.entries[w.next]
		s.damage(s.epochsPath(), -1, e.StartOffset, "starts epoch %d inside the batch of offsets %d-%d",
			e.Epoch, first, b.LastOffset())
	}
}

// forgetComparisons drops the results of comparing earlier batches with the file.
func (w *epochWalk) forgetComparisons() {
	w.count = 0
	w.mismatches = nil
	w.more = 0
	w.unlisted = 0
	w.early = epochMismatch{}
}

// checkUncovered checks a batch that starts below coveredFrom. The file has no epoch for it, only an upper limit.
func (w *epochWalk) checkUncovered(s *segmentCheck, position int64, b record.Batch) {
	if len(w.entries) == 0 {
		return
	}
	oldest := w.entries[0]
	from := max(b.BaseOffset(), s.logStart)
	isServed := b.LastOffset() >= from
	if isServed && from < oldest.StartOffset && w.early.path == "" {
		w.early = epochMismatch{path: s.path, position: position, offset: from}
	}
	if b.BaseOffset() < oldest.StartOffset && b.LeaderEpoch() > oldest.Epoch {
		w.outOfOrder = append(w.outOfOrder,
			epochMismatch{s.path, position, b.BaseOffset(), b.LeaderEpoch(), oldest.Epoch})
	}
}

// seek moves to the entry for an offset, and returns its epoch, or -1.
func (w *epochWalk) seek(offset int64) int32 {
	// The previous batch may have had a corrupt base offset that was too high.
	for w.next > 0 && w.entries[w.next-1].StartOffset > offset {
		w.next--
	}
	for w.next < len(w.entries) && w.entries[w.next].StartOffset <= offset {
		w.next++
	}
	if w.next == 0 {
		return -1
	}
	return w.entries[w.next-1].Epoch
}

// checkCounts checks the numbers by which blameMismatches decides whether the file or the batches are corrupt.
func (w *epochWalk) checkCounts() error {
	if odd := len(w.mismatches) + w.more + w.unlisted; odd > w.count {
		return fmt.Errorf("%d of %d batches have an unexpected leader epoch", odd, w.count)
	}
	if w.more > 0 && len(w.mismatches) == 0 {
		return fmt.Errorf("%d leader epoch mismatches are counted, but none is listed", w.more)
	}
	return nil
}

// epochsMayLag reports whether the batch at an offset may be newer than the last write of leader-epoch-checkpoint. The
// marker of a clean shutdown does not cover the metadata log, which is closed separately and then records its end in
// the name of a producer snapshot.
func (p *partition) epochsMayLag(offset int64) bool {
	if p.name.Topic != topic.ClusterMetadata || !p.clean {
		return !p.clean
	}
	for name := range p.kinds {
		if end, ok := checkpoint.ParseProducersName(name); ok && end > offset {
			return false
		}
	}
	return true
}

// addMismatch records count mismatches, and lists the first of them if the list is not full.
func (w *epochWalk) addMismatch(first epochMismatch, count int) {
	if len(w.mismatches) == findingsMax {
		w.more += count
		return
	}
	w.mismatches = append(w.mismatches, first)
	w.more += count - 1
}

// coveredFrom returns the offset below which the file has no entries because the records were deleted. After an unclean
// shutdown the checkpointed log start offset may be stale, so the file's first entry also counts.
func (w *epochWalk) coveredFrom(s *segmentCheck) int64 {
	if !s.clean && len(w.entries) > 0 {
		return max(s.logStart, w.entries[0].StartOffset)
	}
	return s.logStart
}

// checkOrder checks that a batch's epoch is not lower than the previous one. If the previous batch is higher than both
// of its neighbors, that batch is reported instead.
func (w *epochWalk) checkOrder(now epochMismatch) {
	if now.got < w.prev.got && len(w.outOfOrder) < findingsMax {
		if odd := w.prev; w.before.got <= now.got && odd.path != "" {
			odd.want = w.before.got
			w.outOfOrder = append(w.outOfOrder, odd)
			w.prev = w.before
		} else {
			w.outOfOrder = append(w.outOfOrder, now)
			return // the next batch is not compared with a corrupt epoch
		}
	}
	w.before = w.prev
	w.prev = now
}

// reportOutOfOrder reports the batches whose epoch contradicts their neighbors, unless they are already reported for
// contradicting the file.
func (p *partition) reportOutOfOrder() {
	for _, e := range p.epochs.outOfOrder[:min(len(p.epochs.outOfOrder), findingsMax)] {
		isSameBatch := func(o epochMismatch) bool { return o.path == e.path && o.position == e.position }
		if !slices.ContainsFunc(p.epochs.mismatches, isSameBatch) {
			p.damage(e.path, e.position, e.offset, "batch has leader epoch %d, but the neighboring batches have %d",
				e.got, e.want)
		}
	}
}

// checkLeaderEpoch compares the epoch of the last batch with the metadata log, which records every epoch before any
// batch uses it. After an unclean shutdown the metadata log may have lost its tail, so the finding is only a note.
func (p *partition) checkLeaderEpoch() {
	last := p.epochs.prev
	if p.leaderEpoch == unknown || last.got <= p.leaderEpoch {
		return
	}
	p.addf(damageIf(p.clean), last.path, last.position, last.offset,
		"batch has leader epoch %d, but the partition's latest epoch in the metadata log is %d; "+
			"the metadata log is truncated, or the batch's epoch is corrupt", last.got, p.leaderEpoch)
}

// reportEarly reports a log start offset below the first leader epoch entry. The broker advances both together, but a
// crash can come between the two writes.
func (p *partition) reportEarly() {
	e := p.epochs.early
	if e.path == "" {
		return
	}
	p.addf(damageIf(p.clean), filepath.Join(filepath.Dir(p.dir), checkpoint.LogStartOffsets), -1, e.offset,
		"%v starts at offset %d, but its leader epochs start at %d; "+
			"the log start offset is too low, so deleted records may reappear",
		p.name, e.offset, p.epochs.entries[0].StartOffset)
}

// checkBlankEpochs reports a zero-length file if the log has batches with epochs that are followed by messages in
// format v0 or v1. A broker that clears the epoch cache still writes the file's header.
func (p *partition) checkBlankEpochs() error {
	if !p.epochs.any || !p.epochs.present {
		return nil
	}
	info, err := p.fs.Stat(p.epochsPath())
	if err == nil && info.Size() == 0 {
		p.damage(p.epochsPath(), -1, -1, "empty, although the log has batches with leader epochs")
	}
	return err
}

// checkEpochs reports what the walk has found about the leader epochs.
func (p *partition) checkEpochs() error {
	w := &p.epochs
	if invariant.Enabled() {
		invariant.Assert(w.checkCounts())
	}
	p.reportOutOfOrder()
	p.checkLeaderEpoch()
	p.reportEarly()
	if w.count == 0 {
		p.checkLastEpoch(Note) // all unflushed batches may be lost, or the file is another partition's
		return p.checkBlankEpochs()
	}
	exists := p.kinds[checkpoint.LeaderEpochs] == files.EpochCheckpoint
	if w.unlisted > 0 {
		e := w.firstUnlisted
		p.note(e.path, e.position, e.offset,
			"leader epoch %d is not in %s after an unclean shutdown; the next startup adds it",
			e.got, checkpoint.LeaderEpochs)
	}
	isMetadataLog := p.name.Topic == topic.ClusterMetadata && p.hasLogDir
	switch {
	case !exists && p.appeared(p.epochsPath()): // a running broker has just created it
	case !exists && p.setAside():
	case p.epochsAwaitFirstWrite(exists):
		p.note(p.epochsPath(), -1, -1,
			"no leader epoch is listed after an unclean shutdown; the next startup adds them")
	case !exists:
		p.damage(p.epochsPath(), -1, -1, "missing, although the log has batches with leader epochs")
	case !w.present: // already reported
	case len(w.entries) == 0 && isMetadataLog && p.epochsMayLag(0): // a node's first run
		p.note(p.epochsPath(), -1, -1,
			"no leader epoch is listed after an unclean shutdown; the next startup adds them")
		return p.checkBlankEpochs()
	case len(w.entries) == 0:
		p.damage(p.epochsPath(), -1, -1, "empty, although the log has batches with leader epochs")
	default:
		p.blameMismatches()
	}
	p.checkLastEpoch(Damage)
	return nil
}

// blameMismatches reports the file if most batches contradict it, and otherwise the batches that do.
func (p *partition) blameMismatches() {
	w := &p.epochs
	odd := len(w.mismatches) + w.more
	if odd == 0 {
		return
	}
	mostDisagree := 2*odd > w.count
	if mostDisagree {
		e := w.mismatches[0]
		p.damage(p.epochsPath(), -1, e.offset, "lists epoch %d at offset %d, but the batch there has epoch %d",
			e.want, e.offset, e.got)
	}
	isOnlyBatch := w.count == 1 // nothing shows which of the two is right, so both are reported
	if !mostDisagree || isOnlyBatch {
		for _, e := range w.mismatches {
			p.damage(e.path, e.position, e.offset, "batch has leader epoch %d, but %s says %d",
				e.got, checkpoint.LeaderEpochs, e.want)
		}
	}
}

// epochsAwaitFirstWrite reports whether a crash may have come between the first batch with an epoch and its entry. The
// file is then missing, has only its header, or is still the empty one that Kafka creates with a log.
func (p *partition) epochsAwaitFirstWrite(exists bool) bool {
	w := &p.epochs
	allAreUnsynced := len(w.mismatches) > 0 && w.mismatches[0].offset >= p.recoveryPoint
	if len(w.entries) > 0 || !p.crashed() || !allAreUnsynced {
		return false
	}
	return !exists || w.present
}

// checkLastEpoch checks that the last entry does not start past the log end offset.
func (p *partition) checkLastEpoch(severity Severity) {
	list := p.epochs.entries
	if len(list) == 0 || list[len(list)-1].StartOffset <= p.end() || p.torn {
		return
	}
	e := list[len(list)-1]
	p.addf(severity, p.epochsPath(), -1, e.StartOffset,
		"epoch %d begins at offset %d, but the log ends at %d; the end of the log may be lost",
		e.Epoch, e.StartOffset, p.end())
}
