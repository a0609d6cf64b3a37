package repair

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const restoredEpoch = 10_000

// The restore has kept a, b and c, and left out p and q.
const (
	beforeRestore history = "a b | c p q"
	afterRestore  history = "a b | c ! x y"
	idleRestore   history = "a b | c"
)

func (h history) restored(t *testing.T, replicas ...int32) *vfs.Mem {
	m := h.inMemory(t)
	writeMetadata(t, m, "data", "restored", "orders", restoredEpoch, replicas)
	mustDo(t, checkpoint.WriteRestoreNote(m, "data", checkpoint.RestoreNote{Complete: true}))
	return m
}

// asNode returns a copy of a directory that has a metadata log.
func (h history) asNode(t *testing.T, historyID string, epoch int32) []Source {
	m := vfs.NewMem()
	h.write(t, m, "copy")
	writeMetadata(t, m, "copy", historyID, "orders", epoch, []int32{1})
	return must(DirSources(m, "copy"))
}

// repairTo executes a repair, and compares the result with its plan and with the wanted log and warning.
func repairTo(t *testing.T, m *vfs.Mem, sources []Source, want, warning string) {
	t.Helper()
	plan := must(New(t.Context(), []string{"data"}, Options{FS: m, Sources: sources, DryRun: true})).Plan
	report := must(execute(m, Options{Sources: sources}))
	if got := describe(t, m); got != want || !strings.Contains(fmt.Sprint(report.Warnings), warning) || report.Complete() == strings.Contains(want, "_") {
		t.Errorf("got %s and %+v, want %s and the warning %q", got, report, want, warning)
	}
	if !reflect.DeepEqual(plan.Lost, report.Lost) || !reflect.DeepEqual(plan.Restored, report.Restored) {
		t.Errorf("the plan is %+v, but the result is %+v", plan, report)
	}
}

func TestSourcesOfARestoredDirectory(t *testing.T) {
	type fault = func(*testing.T, *vfs.Mem)
	remove := func(path string) fault {
		return func(t *testing.T, m *vfs.Mem) { mustDo(t, vfs.RemoveAll(m, "data/"+path)) }
	}
	empty := func(base int64) fault {
		return func(t *testing.T, m *vfs.Mem) { mustDo(t, vfs.WriteFileAtomic(m, logPath(base), nil)) }
	}
	drop := func(base int64) fault { return func(t *testing.T, m *vfs.Mem) { removeSegment(t, m, base) } }
	spoil := func(base int64, offsets ...int64) fault {
		return func(t *testing.T, m *vfs.Mem) {
			for _, offset := range offsets {
				corrupt(t, m, base, offset)
			}
		}
	}
	mkdir := func(t *testing.T, m *vfs.Mem) { mustDo(t, m.Mkdir("data/orders-0", 0o755)) }
	giveUp := func(_ *testing.T, m *vfs.Mem) { must(execute(m, Options{})) }
	noDir, noEpochs := remove("orders-0"), remove("orders-0/"+checkpoint.LeaderEpochs)
	for _, c := range []struct {
		name   string
		log    history // afterRestore by default
		faults []fault
		want   string // with a source from the other branch
	}{
		{name: "missing directory", faults: []fault{noDir}, want: "_ _ _ _ _"},
		{name: "empty directory", faults: []fault{noDir, mkdir}, want: "_ _ _ _ _"},
		{name: "empty directory without the note", faults: []fault{noDir, mkdir, remove(checkpoint.Restore)}, want: "_ _ _ _ _"},
		{name: "given up before", faults: []fault{noDir, giveUp}, want: "_ _ _ _ _"},
		{name: "emptied segments", faults: []fault{empty(0), empty(2)}, want: "_ _ _ _ _"},
		{name: "emptied segments without epochs", faults: []fault{empty(0), empty(2), noEpochs}, want: "_ _ _ _ _"},
		{name: "missing segments", faults: []fault{drop(0), drop(2)}, want: "_ _ _ _ _"},
		{name: "missing last segment without epochs", faults: []fault{drop(2), noEpochs}, want: "a b _ _ _"},
		{name: "epochs rebuilt after the loss", faults: []fault{drop(2), noEpochs, giveUp}, want: "a b _ _ _"},
		{name: "another loss after that", faults: []fault{drop(2), noEpochs, giveUp, empty(0)}, want: "_ _ _ _ _"},
		{name: "epochs older than the loss", faults: []fault{drop(2), giveUp}, want: "a b _ _ _"},
		{name: "only corrupt batches", faults: []fault{spoil(0, 0, 1), spoil(2, 2, 3, 4)}, want: "a _ c _ _"},
		{name: "only corrupt batches without epochs", faults: []fault{spoil(0, 0, 1), spoil(2, 2, 3, 4), noEpochs}, want: "a _ c _ _"},
		{name: "segment before a common batch", faults: []fault{empty(0), noEpochs}, want: "a b c x y"},
		{name: "last batch before the restore", faults: []fault{spoil(2, 2), noEpochs}, want: "a b c x y"},
		{name: "idle, missing directory", log: idleRestore, faults: []fault{noDir}, want: "_ _ _"},
		{name: "idle, missing last segment", log: idleRestore, faults: []fault{drop(2)}, want: "a b _"},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := cmp.Or(c.log, afterRestore)
			intact := describe(t, log.inMemory(t))
			f := func(sources []Source, want, warning string) {
				t.Helper()
				m := log.restored(t, 1)
				for _, fault := range c.faults {
					fault(t, m)
				}
				if !strings.Contains(want, "_") {
					warning = ""
				}
				repairTo(t, m, sources, want, warning)
			}
			old := beforeRestore.asBackup(t, "orders", 0)
			f(old, c.want, "before this directory was restored")
			f(beforeRestore.asSource(t), c.want, "before this directory was restored")
			f(beforeRestore.asNode(t, "another", restoredEpoch), c.want, "a restore lies between")
			f(beforeRestore.asBackup(t, "orders", restoredEpoch, "another"), c.want, "a restore lies between")
			f(beforeRestore.asBackup(t, "orders", restoredEpoch), c.want, "no metadata log or history ID")
			f(log.asBackup(t, "orders", restoredEpoch, "restored"), intact, "")
			f(append(old, log.asNode(t, "restored", restoredEpoch)...), intact, "")
		})
	}
}

func TestRestoredDirectoryWithoutMetadata(t *testing.T) {
	m := afterRestore.restored(t, 1)
	mustDo(t, errors.Join(vfs.RemoveAll(m, "data/"+metadataPartition.String()), vfs.RemoveAll(m, "data/orders-0"), m.Mkdir("data/orders-0", 0o755)))
	repairTo(t, m, beforeRestore.asSource(t), "_ _ _ _ _", "no metadata log or history ID")
}

// A partition that both branches have added since the restore has the same low leader epochs in both.
func TestAddedPartitionIsNotFilledFromAnotherBranch(t *testing.T) {
	const own, other history = "x y", "p q"
	for warning, sources := range map[string][]Source{
		"a restore lies between":        other.asNode(t, "former", 0),
		"no metadata log or history ID": other.asSource(t),
	} {
		m := own.inMemory(t)
		writeMetadataWith(t, m, "data", "restored", "orders", 0, []int32{1}, &metadata.PartitionRecord{
			TopicID: ordersID, PartitionID: 1, Replicas: []int32{2}, ISR: []int32{2}, Leader: 2, LeaderEpoch: restoredEpoch, Directories: []uuid.UUID{uuid.Unassigned},
		})
		mustDo(t, errors.Join(checkpoint.WriteRestoreNote(m, "data", checkpoint.RestoreNote{Complete: true}), vfs.RemoveAll(m, "data/orders-0")))
		repairTo(t, m, sources, "_ _", warning)
	}
}

func TestPartialBackupOfAnotherBranchIsNotUsed(t *testing.T) {
	const own, other history = "x y", "p q"
	gaps := []archive.Gap{{Missing: archive.UnreadFrom(orders, 2)}}
	m := own.inMemory(t)
	writeMetadata(t, m, "data", "original", "orders", 0, []int32{1})
	mustDo(t, vfs.RemoveAll(m, "data/orders-0"))
	repairTo(t, m, other.asBackupWith(t, "orders", 0, "restored", gaps), "_ _", "a restore lies between")

	m = own.restored(t, 1)
	mustDo(t, vfs.RemoveAll(m, "data/orders-0"))
	repairTo(t, m, other.asBackupWith(t, "orders", restoredEpoch, "restored", gaps), "_ _", "could not read this partition")

	// A backup that reports a loss has read the partition.
	gaps[0].Code = archive.LostByCluster
	repairTo(t, m, own.asBackupWith(t, "orders", restoredEpoch, "restored", gaps), "x y", "")
}

func TestTopicCreatedAfterTheRestoreTrustsItsCopies(t *testing.T) {
	const log history = "a b"
	m := log.inMemory(t)
	writeMetadata(t, m, "data", "restored", "orders", 0, []int32{1})
	mustDo(t, checkpoint.WriteRestoreNote(m, "data", checkpoint.RestoreNote{Complete: true}))
	mustDo(t, vfs.RemoveAll(m, "data/orders-0"))
	repairTo(t, m, log.asSource(t), "a b", "")
}

func TestOnlyItsOwnInactiveDirectoryKeepsAPartitionFromBeingRecreated(t *testing.T) {
	const log history = "a b"
	const inactive = "data/orders-0.0123456789abcdef0123456789abcdef-delete"
	m := log.inMemory(t)
	writeMetadata(t, m, "data", "id", "orders", 0, []int32{1})
	mustDo(t, m.Rename("data/orders-0", inactive))
	report := must(execute(m, Options{Sources: log.asBackup(t, "orders", 0)}))
	if exists(m, "data/orders-0") || !strings.Contains(fmt.Sprint(report.Unresolved), inactive+" may have its records") {
		t.Fatalf("got %+v, want no partition, and the name of the directory that has its records", report)
	}
	text := "version: 0\ntopic_id: " + uuid.UUID{9, 9}.String()
	mustDo(t, vfs.WriteFileAtomic(m, inactive+"/"+checkpoint.PartitionMetadataFile, []byte(text)))
	repairTo(t, m, log.asBackup(t, "orders", 0), "a b", "")
}

// After a crash, a longer source from before the restore must not hide a shorter one from after it.
func TestRestoredLogIsExtendedFromItsOwnBranch(t *testing.T) {
	m := idleRestore.restored(t, 1)
	mustDo(t, m.Remove("data/"+checkpoint.CleanShutdown))
	repairTo(t, m, append((beforeRestore+" r").asSource(t), afterRestore.asNode(t, "restored", restoredEpoch)...), "a b c x y", "before this directory was restored")
}

func TestMissingReplicaIsNotRecreatedFromBeforeTheRestore(t *testing.T) {
	m := afterRestore.restored(t, 1, 2)
	mustDo(t, vfs.RemoveAll(m, "data/orders-0"))
	report := must(execute(m, Options{Sources: beforeRestore.asSource(t)}))
	if exists(m, "data/orders-0") || !strings.Contains(fmt.Sprint(report.Warnings), "before this directory was restored") {
		t.Errorf("got %+v, want a warning and no directory", report)
	}
}

func TestSourceWithAnotherName(t *testing.T) {
	const log history = "a b c"
	dirWith := func(name string) *vfs.Mem {
		m := vfs.NewMem()
		log.write(t, m, "copy")
		mustDo(t, m.Rename("copy/orders-0", "copy/"+name))
		return m
	}
	f := func(sources []Source, formerName, want, warning string) {
		t.Helper()
		m := log.inMemory(t)
		writeMetadata(t, m, "data", "id", "orders", 0, []int32{1}, strings.Fields(formerName)...)
		corrupt(t, m, 0, 1)
		repairTo(t, m, sources, want, warning)
	}
	f(log.asBackup(t, "old", 0), "old", "a b c", "")
	f(log.asBackup(t, "later", 0), "", "a b c", "")
	f(must(DirSources(dirWith("old-0"), "copy")), "old", "a b c", "")
	f(must(DirSources(dirWith("old-0"), "copy/old-0")), "old", "a b c", "")
	f(must(DirSources(dirWith("handmade-0"), "copy")), "old", "a _ c", "handmade-0 has the same topic ID")
	f(must(DirSources(dirWith("handmade-0"), "copy/handmade-0")), "", "a _ c", "handmade-0 has the same topic ID")
	f(must(DirSources(dirWith("old-1"), "copy")), "old", "a _ c", "this partition is not in copy")
	f(history("a").asSource(t), "", "a _ c", "has only the offsets from 0 to before 1")
	f(history("a").asBackup(t, "orders", 0), "", "a _ c", "choose one with --backup")
	alsoCorrupt := log.inMemory(t)
	corrupt(t, alsoCorrupt, 0, 1)
	mustDo(t, alsoCorrupt.Rename("data", "copy"))
	f(must(DirSources(alsoCorrupt, "copy")), "", "a _ c", "no usable batches")

	const deleted = "old-0.0123456789abcdef0123456789abcdef-delete"
	f(must(DirSources(dirWith(deleted), "copy")), "old", "a _ c", "name that directory with --from")
	f(must(DirSources(dirWith(deleted), "copy/"+deleted)), "old", "a b c", "")

	later := dirWith("later-0")
	writeMetadata(t, later, "copy", "id", "later", 1, []int32{1}, "orders")
	f(must(DirSources(later, "copy")), "", "a b c", "")

	reused := dirWith("old-0") // another topic had the new name
	history("x y z").write(t, reused, "copy")
	mustDo(t, checkpoint.WritePartitionMetadata(reused, "copy/orders-0/"+checkpoint.PartitionMetadataFile, uuid.UUID{9}))
	f(must(DirSources(reused, "copy")), "old", "a b c", "")
}

// A broker that has stopped before it followed a rename still has the partition.
func TestPartitionUnderItsFormerNameIsNotMissing(t *testing.T) {
	m := standard.inMemory(t)
	writeMetadata(t, m, "data", "id", "new", 1, []int32{1}, "orders")
	mustDo(t, checkpoint.WriteOffsets(m, "data/"+checkpoint.HighWatermarks, startup.Offsets{orders: 15, {Topic: "new"}: 0}))
	report := must(execute(m, Options{Sources: history("a").asBackup(t, "orders", 0)}))
	if exists(m, "data/new-0") {
		t.Errorf("the partition was created again: %+v", report)
	}
}
