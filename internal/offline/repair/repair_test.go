package repair

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

const whole = "a b 7:c 8:d e 7:f 7- g 8+ 7:h i 7+ j k l"

// A scenario corrupts the standard history. Its fault returns the bytes that must be set aside.
type scenario struct {
	name       string
	fault      func(*testing.T, *vfs.Mem) []byte
	sources    []history
	end        bool // Options.EndTransactions
	want       string
	warning    string
	unresolved int
}

func corrupting(base, offset int64) func(*testing.T, *vfs.Mem) []byte {
	return func(t *testing.T, m *vfs.Mem) []byte { return corrupt(t, m, base, offset) }
}

func removing(base int64) func(*testing.T, *vfs.Mem) []byte {
	return func(t *testing.T, m *vfs.Mem) []byte {
		removeSegment(t, m, base)
		return nil
	}
}

// tearing adds a partial batch to the log, as a crash does.
func tearing(t *testing.T, m *vfs.Mem) []byte {
	data := readFile(m, logPath(13))
	mustDo(t, errors.Join(m.Remove("data/"+checkpoint.CleanShutdown), m.SyncDir("data"), vfs.WriteFileAtomic(m, logPath(13), append(data, data[:90]...))))
	return data[:90]
}

// zeroing overwrites a batch of the active segment with zeros. The broker has crashed with its recovery point at the start
// of that segment, as Kafka leaves it.
func zeroing(offset int64) func(*testing.T, *vfs.Mem) []byte {
	return func(t *testing.T, m *vfs.Mem) []byte {
		data := readFile(m, logPath(13))
		for b := range record.Batches(bytes.Clone(data)) {
			if b.BaseOffset() == offset {
				clear(data[bytes.Index(data, b):][:len(b)])
			}
		}
		mustDo(t, errors.Join(
			vfs.WriteFileAtomic(m, logPath(13), data),
			m.Remove("data/"+checkpoint.CleanShutdown),
			checkpoint.WriteOffsets(m, "data/"+checkpoint.RecoveryPoints, startup.Offsets{orders: 13})))
		return nil
	}
}

var scenarios = []scenario{
	{name: "record within transactions", fault: corrupting(4, 4), want: "a b 7:c 8:d _ 7:f 7- g 8+ 7:h i 7+ j k l", warning: "other replicas"},
	{name: "record from a copy", fault: corrupting(4, 5), sources: []history{standard}, want: whole},
	{name: "last record", fault: corrupting(13, 14), want: "a b 7:c 8:d e 7:f 7- g 8+ 7:h i 7+ j k _"},
	{name: "abort marker", fault: corrupting(4, 6), want: whole},
	{name: "commit marker that the index explains", fault: corrupting(4, 8), want: whole},
	{name: "undecided marker", fault: corrupting(9, 11), want: "a b 7:c 8:d e 7:f 7- g 8+ 7:h i _ j k l", unresolved: 1},
	{name: "undecided marker aborted", fault: corrupting(9, 11), end: true, want: "a b 7:c 8:d e 7:f 7- g 8+ 7:h i 7- j k l"},
	{name: "missing segment", fault: removing(4), want: "a b 7:c 8:d _ _ _ _ _ 7:h i 7+ j k l", unresolved: 2},
	{name: "missing segment from a copy", fault: removing(4), sources: []history{standard}, want: whole},
	{name: "missing first segment from a copy", fault: removing(0), sources: []history{standard}, want: whole},
	{name: "missing last segment from a copy", fault: removing(13), sources: []history{standard}, want: whole},
	{name: "shorter copy", fault: removing(13), sources: []history{standard[:len(standard)-2]}, want: whole[:len(whole)-1] + "_"},
	{name: "torn write", fault: tearing, want: whole},
	{name: "copy with other records", fault: corrupting(0, 1), sources: []history{"x y z"}, want: "a _" + whole[3:], warning: "another history"},
	{
		name: "copy with another epoch", fault: removing(13), sources: []history{standard[:len(standard)-3] + "^ x y"},
		want: whole[:len(whole)-3] + "_ _", warning: "another history",
	},
	{
		name: "clone that has continued in the same epoch", fault: corrupting(13, 14), sources: []history{standard[:len(standard)-1] + "x"},
		want: whole[:len(whole)-1] + "_", warning: "another history",
	},
	{name: "second copy", fault: corrupting(0, 1), sources: []history{"x y z", standard}, want: whole},
	{name: "zeros above the recovery point", fault: zeroing(13), want: whole[:len(whole)-3] + "_ l"},
	{name: "zeros above the recovery point from a copy", fault: zeroing(13), sources: []history{standard}, want: whole},
}

func (s *scenario) setUp(t *testing.T) (m *vfs.Mem, o Options, aside []byte) {
	m, o.EndTransactions = standard.inMemory(t), s.end
	for _, h := range s.sources {
		o.Sources = append(o.Sources, h.asSource(t)...)
	}
	aside = s.fault(t, m)
	return m.CrashClone(nil), o, aside
}

// finish repairs the directory and compares the result with the scenario.
func (s *scenario) finish(t *testing.T, m *vfs.Mem, o Options, aside []byte, when string) *Report {
	t.Helper()
	report, err := execute(m, o)
	if err != nil {
		t.Fatalf("%s: %v", when, err)
	}
	if !strings.HasPrefix(when, "full disk") { // the failed run has left unsynced files, which only the kernel writes
		m = m.CrashClone(nil)
	}
	if got := describe(t, m); got != s.want || len(report.Unresolved) != s.unresolved {
		t.Fatalf("%s: got %s, want %s with %d problems; report: %+v", when, got, s.want, s.unresolved, report)
	}
	if aside != nil && !isSetAside(m, aside) {
		t.Fatalf("%s: the corrupt bytes are gone; report: %+v", when, report)
	}
	for offset, word := range strings.Fields(s.want) {
		listed := false
		for _, lost := range report.Lost {
			listed = listed || lost.First <= int64(offset) && int64(offset) <= lost.Last
		}
		if word == "_" && !listed {
			t.Fatalf("%s: offset %d is not reported as lost: %+v", when, offset, report)
		}
	}
	if again := must(execute(m, o)); len(again.Steps) > 0 {
		t.Fatalf("%s: another repair has steps: %+v", when, again.Steps)
	}
	return report
}

func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			m, o, aside := s.setUp(t)
			m.SetHook(func(op vfs.Op) error {
				if op.Kind.Changes() || op.Kind == vfs.OpLock {
					t.Errorf("the dry run has performed %v", op)
				}
				return nil
			})
			dry := o
			dry.FS, dry.DryRun = m, true
			plan := must(New(t.Context(), []string{"data"}, dry)).Plan
			m.SetHook(nil)
			report := s.finish(t, m, o, aside, "repair")
			if !reflect.DeepEqual(plan.Lost, report.Lost) || len(plan.Unresolved) != len(report.Unresolved) {
				t.Errorf("the plan is %+v, but the result is %+v", plan, report)
			}
			if !strings.Contains(fmt.Sprint(report.Warnings), s.warning) {
				t.Errorf("got the warnings %q, want %q", report.Warnings, s.warning)
			}
		})
	}
}

// TestCrash interrupts the repair at every operation that changes a file, with a power loss and with a full disk, and
// then repeats it.
func TestCrash(t *testing.T) {
	for i, s := range scenarios {
		if s.warning == "another history" {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			testsize.SkipInShortUnless(t, i <= 1 || i%3 == 0) // TestScenarios has each scenario without a crash
			broken, o, aside := s.setUp(t)
			for point, reached := 0, true; reached; point++ {
				m, left := broken.CrashClone(nil), point
				var crashed *vfs.Mem
				var at vfs.Op
				m.SetHook(func(op vfs.Op) error {
					if !op.Kind.Changes() {
						return nil
					}
					left--
					if left != -1 {
						return nil
					}
					crashed, at = m.CrashClone(rand.New(rand.NewPCG(uint64(point), 1))), op
					return syscall.ENOSPC
				})
				_, err := execute(m, o)
				if reached = crashed != nil; !reached {
					mustDo(t, err)
					t.Logf("%d crash points", point)
					continue
				}
				if !errors.Is(err, syscall.ENOSPC) {
					t.Fatalf("full disk at %v: got %v, want that error", at, err)
				}
				s.finish(t, crashed, o, aside, fmt.Sprintf("power loss at operation %d, %v", point, at))
				s.finish(t, m.Kill(), o, aside, fmt.Sprintf("full disk at operation %d, %v", point, at))
			}
		})
	}
}

// The first run has restored offset 2, where the transaction's marker was assumed to be.
func TestInterruptedRepairReopensTransaction(t *testing.T) {
	m, dir := history("a 7:b c | d").inMemory(t), "data/orders-0/"
	mustDo(t, errors.Join(m.Remove(dir+producer.SnapshotName(3)), m.Remove(dir+producer.SnapshotName(4)), m.Remove("data/"+checkpoint.CleanShutdown),
		checkpoint.WriteTransactions(m, dir+checkpoint.TransactionsFile, []checkpoint.LostTransaction{{ProducerID: 7, FirstOffset: 1, EndOffset: 3}})))
	must(execute(m, Options{}))
	l := must(openLog(commitlog.Options{FS: m, Dir: dir, Partition: orders, TopicID: ordersID, Config: commitlog.DefaultConfig(), Clean: true, RecoveryPoint: 4}))
	defer l.Abandon()
	if got := l.Producers(); len(got) != 1 || got[0].TxnStartOffset != 1 || l.UndecidedKnown() > 0 {
		t.Errorf("got the producers %+v and %d undecided transactions, want an open one at offset 1", got, l.UndecidedKnown())
	}
}

// The log ends before these zeros, and only the high watermark shows that they were committed records.
func TestZeroedEndIsReportedAsLost(t *testing.T) {
	m := standard.inMemory(t)
	zeroing(14)(t, m)
	if lost := must(execute(m, Options{})).Lost; len(lost) != 1 || lost[0].First != 14 || lost[0].Last != 14 {
		t.Errorf("got the losses %+v, want offset 14", lost)
	}
}

func TestLaterSourceRestoresKnownLoss(t *testing.T) {
	m := standard.inMemory(t)
	removeSegment(t, m, 4)
	must(execute(m, Options{}))
	if _, epoch, _ := checkpoint.ReadCleanShutdown(m, "data/"+checkpoint.CleanShutdown); epoch != checkpoint.UnknownBrokerEpoch {
		t.Errorf("got broker epoch %d after a loss, want none", epoch)
	}
	report := must(execute(m, Options{Sources: standard.asSource(t)}))
	if got := describe(t, m); got != whole || !report.Complete() {
		t.Errorf("got %s and %+v, want the whole log", got, report)
	}
}

// The lost segment began a leader epoch, and leader-epoch-checkpoint was lost with it.
func TestRestoredBatchesBringTheirEpochs(t *testing.T) {
	const full history = "a b | ^ c d e | ^ f g"
	m, partial := full.inMemory(t), full.inMemory(t)
	removeSegment(t, m, 2)
	mustDo(t, m.Remove("data/orders-0/"+checkpoint.LeaderEpochs))
	must(execute(m, Options{}))
	corrupt(t, partial, 2, 4)
	mustDo(t, partial.Rename("data", "copy"))
	report := must(execute(m, Options{Sources: must(DirSources(partial, "copy"))}))
	got := fmt.Sprint(must(checkpoint.ReadEpochs(m, "data/orders-0/"+checkpoint.LeaderEpochs)))
	if got != "[{0 0} {1 2} {2 5}]" {
		t.Errorf("got the epochs %s and %+v", got, report)
	}
}

func TestCorruptCopiesComplementEachOther(t *testing.T) {
	m, first, second := standard.inMemory(t), standard.inMemory(t), standard.inMemory(t)
	removeSegment(t, m, 4)
	corrupt(t, first, 4, 5)
	corrupt(t, second, 4, 7)
	var o Options
	for _, other := range []*vfs.Mem{first, second} {
		mustDo(t, other.Rename("data", "copy"))
		o.Sources = append(o.Sources, must(DirSources(other, "copy"))...)
	}
	if report := must(execute(m, o)); describe(t, m) != whole || !report.Complete() {
		t.Errorf("got %s and %+v, want the whole log", describe(t, m), report)
	}
}

func TestSourceOfAnotherTopic(t *testing.T) {
	m, other := standard.inMemory(t), vfs.NewMem()
	standard.write(t, other, "copy")
	mustDo(t, checkpoint.WritePartitionMetadata(other, "copy/orders-0/"+checkpoint.PartitionMetadataFile, uuid.UUID{9}))
	corrupt(t, m, 0, 1)
	report := must(execute(m, Options{Sources: must(DirSources(other, "copy"))}))
	if len(report.Restored) > 0 || !strings.Contains(fmt.Sprint(report.Warnings), "topic ID") {
		t.Errorf("got %+v, want a warning and nothing restored", report)
	}
}

func TestRejections(t *testing.T) {
	m := standard.inMemory(t)
	reject := func(path string, o Options, want string) {
		t.Helper()
		o.FS = m
		if _, err := New(t.Context(), []string{path}, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	mustDo(t, m.Mkdir("empty", 0o755))
	reject("empty", Options{}, "not a log directory")
	reject("data/orders-0", Options{}, "is a partition directory")
	reject("data", Options{Sources: []Source{{Name: "other", ClusterID: "another"}}}, "belongs to cluster another")
	reject("data", Options{Sources: must(DirSources(m, "data/"))}, "is being repaired")
	reject("data", Options{Sources: must(DirSources(m, "data/orders-0"))}, "is being repaired")
	mustDo(t, errors.Join(m.Mkdir("restored", 0o755), checkpoint.WriteRestoreNote(m, "restored", checkpoint.RestoreNote{})))
	reject("restored", Options{}, "repeat gregor backup restore")
	reject("restored", Options{DryRun: true}, "repeat gregor backup restore")
	defer must(m.Lock("data/" + checkpoint.LockFile)).Close()
	reject("data", Options{}, "is in use")
	reject("data", Options{DryRun: true}, "is in use")
}

func TestBackupSource(t *testing.T) {
	m := standard.inMemory(t)
	corrupt(t, m, 0, 1)
	removeSegment(t, m, 9)
	report := must(execute(m, Options{Sources: standard.asBackup(t, "orders", 0)}))
	if got := describe(t, m); got != whole || !report.Complete() {
		t.Errorf("got %s and %+v, want the whole log", got, report)
	}
}

func TestRecordsThatARestoreLeftOutStayOut(t *testing.T) {
	repository := must(archive.Open(archive.Options{URL: filepath.Join(t.TempDir(), "backups")}))
	defer repository.Close()
	m := vfs.NewMem()
	for i, h := range []history{"a b", "a b undone"} {
		var batches []byte
		h.batches(func(b record.Batch) { batches = append(batches, b...) })
		manifest := &archive.Manifest{ClusterID: "cluster", Time: time.Now().Add(time.Duration(i) * time.Second), Topics: []*archive.Topic{
			{Name: "orders", ID: uuid.UUID{1, 2, 3}.String(), Partitions: []*archive.Partition{{Replicas: []int32{1}}}},
		}}
		mustDo(t, repository.Write(t.Context(), manifest, func(string, int32) []byte { return batches }))
		if i == 0 {
			must(restore.Run(t.Context(), restore.Options{FS: m, Dir: "data", Archive: repository, Random: random.Host("test"), Now: time.Now}))
		}
	}
	mustDo(t, m.Remove("data/"+checkpoint.CleanShutdown))
	for range 2 { // the second time, the partition's directory is missing
		report := must(execute(m, Options{Sources: []Source{must(BackupSource(t.Context(), repository, ""))}}))
		if len(report.Restored) > 0 || !strings.Contains(strings.Join(report.Warnings, " "), "before this directory was restored") {
			t.Errorf("got %+v, want a warning and no restored offset", report)
		}
		mustDo(t, vfs.RemoveAll(m, "data/orders-0"))
	}
}

func TestCorruptDeletedPartitionIsNamed(t *testing.T) {
	m := standard.inMemory(t)
	corrupt(t, m, 0, 1)
	mustDo(t, vfs.WriteFileAtomic(m, "data/orders-0/"+checkpoint.DeletedNoteFile, nil)) // it is kept for an undelete
	mustDo(t, m.Rename("data/orders-0", "data/orders-0.0123456789abcdef0123456789abcdef-delete"))
	report := must(execute(m, Options{}))
	if !strings.Contains(strings.Join(report.Warnings, " "), "undelete it first") {
		t.Errorf("got %+v, want a warning about the deleted partition", report)
	}
}
