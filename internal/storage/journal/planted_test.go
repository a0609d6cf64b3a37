package journal

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// There is a fault for each danger that docs/decisions/0063 lists.
func TestPlanted(t *testing.T) {
	fault := func(name, file, old, replacement string) planted.Fault {
		return planted.Fault{Name: name, Changes: [][3]string{{file, old, replacement}}}
	}
	group := func(dir, tests, symptom string, faults ...planted.Fault) planted.Group {
		return planted.Group{Dir: dir, Args: []string{"-test.run=" + tests}, Symptom: regexp.MustCompile(".*(" + symptom + ").*"), Faults: faults}
	}
	const leave = "if err := l.leaveJournal(); err != nil {\n\t\treturn err\n\t}\n\tdefer l.rejoinJournal()\n"
	planted.FindAll(t,
		group("../logdir", "TestJournalCrash", "records are (lost|back)|has the value|the replay has set|has losses",
			fault("a truncation keeps its entries", "../commitlog/truncate.go", leave+"\t// Find corruption", "// Find corruption"),
			fault("an undone write is not synced", "../commitlog/fail.go", "syncErr := s.WriteBack(); syncErr != nil", "syncErr := error(nil); syncErr != nil"),
			fault("a compaction keeps its entries", "../commitlog/replace.go", leave, ""),
			fault("a deletion or a move keeps its entries", "../commitlog/log.go", leave, ""),
			fault("a commit that a full journal has rejected counts", "../commitlog/journal.go", "case !durable:", "case false:"),
			fault("a chunk is reused too early", "file.go", "c.last < f.freeBelow {\n\t\t\tnext", "c.last <= f.synced {\n\t\t\tnext")),
		group("../logdir", "TestReplayDoesNotUndoRetention", "are back",
			planted.Fault{Name: "retention keeps its entries, and a replay does not notice", Changes: [][3]string{
				{"../commitlog/logstart.go", "if err := l.leaveJournal(); err != nil {\n\t\treturn 0, err\n\t}\n\tdefer l.rejoinJournal()\n", ""},
				{"replaylog.go", "if isPresent || l.isDeleted(c.batch) {", "if isPresent {"},
			}}),
		group("../logdir", "TestFutureLogIsNotJournaled", "the journal has",
			fault("a future log uses the journal", "../commitlog/commit.go", " && !c.hasOtherName", "")),
		group("../logdir", "TestCommitStoresALaterLeaderEpoch", "the stored epochs",
			fault("the journal commits a later epoch", "../commitlog/commit.go", "if l.epochs.Misleads() {", "if false {")),
		group("../logdir", "TestLargeAppendsAreWrittenOnce", "the journal has",
			fault("large batches are written twice", "journal.go", "size <= int64(j.o.ChunkSize/4)", "size <= int64(j.o.ChunkSize/2)")),
		group("../logdir", "TestLostJournalIsAHold", "counts as complete|no lasting hold",
			fault("a corrupt journal is not reported", "read.go", "if followsGap && expected <= r.synced {", "if false {")),
		group("../../testkit/clustertest/disks", "TestReplayUsesTheReserve", "cannot replay",
			fault("a replay may not use the reserve", "../diskspace/fs.go", "case f.isLog && f.dir.conserving.Load():", "case false:")),
		group(".", "TestOldEntriesAreErased", "still in the journal",
			fault("a slow journal keeps its chunk", "release.go", "err = c.file.nextChunk()", "err = nil")),
		group(".", "TestEntriesOutlastAFailedSync", "records are lost|want the error",
			fault("a failed sync frees the entries", "release.go", "err := m.log.SyncRecords(); err != nil", "err := m.log.SyncRecords(); false")),
		group(".", "TestReplayChangesNothingOfAnotherBroker", "has changed the log",
			fault("replay replaces valid batches", "replaylog.go", "if occupied {", "if occupied && false {"),
			fault("replay ignores the batches before an entry", "replaylog.go", "case !c.anchored:", "case false:")),
		group("../../launch/readonly", "TestOfflineToolsSeeTheJournal", "are not seen",
			fault("offline tools ignore the journal", "../../offline/startup/journal.go", "if !found || seen[dir] {", "if !found || true {")),
	)
}
