package recovery

import (
	"bytes"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

const testDir = "/data/t-0"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// batchAt returns a batch with one record of producer 7.
func batchAt(t *testing.T, offset int64) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 7, BaseSequence: int32(offset)}})
	must(t, b.Append(record.Record{Timestamp: 1000 + offset, Value: bytes.Repeat([]byte("v"), 1000)}))
	batch := record.Batch(b.Build())
	batch.SetBaseOffset(offset)
	batch.SetLeaderEpoch(0)
	return batch
}

// A testLog is a partition directory with all indexes and snapshots.
type testLog struct {
	*testing.T
	Options
	mem *vfs.Mem
}

// newTestLog has segments at 0, n and 2n, each with n batches.
func newTestLog(t *testing.T, n int64) *testLog {
	files := map[int64][]byte{}
	for offset := range 3 * n {
		base := offset - offset%n
		files[base] = append(files[base], batchAt(t, offset)...)
	}
	l := newLogOf(t, files)
	l.RecoveryPoint, l.HighWatermark = 2*n, 2*n
	return l
}

// newLogOf writes .log files by their base offsets, and lets a recovery add the indexes and snapshots.
func newLogOf(t *testing.T, files map[int64][]byte) *testLog {
	l := &testLog{T: t, mem: vfs.NewMem()}
	l.Options = Options{FS: l.mem, Dir: testDir, Logger: slog.New(slog.DiscardHandler), OnCorruption: func(string, segment.Damage) {}}
	must(t, vfs.MkdirAll(l.mem, testDir, 0o755))
	for base, data := range files {
		l.write(logName(base), data)
	}
	o := l.Options
	o.Compact = true // offsets that the files skip are not lost
	r, err := Run(&o)
	must(t, err)
	for _, s := range r.Segments {
		must(t, s.Close())
	}
	return l
}

func (l *testLog) write(name string, data []byte) {
	must(l.T, vfs.WriteFileAtomic(l.mem, testDir+"/"+name, data))
}

func (l *testLog) read(name string) []byte {
	b, err := vfs.ReadFile(l.mem, testDir+"/"+name, 1<<24)
	must(l.T, err)
	return b
}

func (l *testLog) remove(names ...string) { must(l.T, removeFiles(l.mem, testDir, names)) }

// Scan changes no file, NewPlan does not touch the file system, and the plan has the expected steps. The log has the
// offsets [0,6), and the recovery point is 5.
func TestPlans(t *testing.T) {
	f := func(name string, harm func(l *testLog), end int64, want string) {
		t.Run(name, func(t *testing.T) {
			l := newTestLog(t, 2)
			l.RecoveryPoint = 5
			harm(l)
			planning := false
			l.mem.SetHook(func(op vfs.Op) error {
				if planning || op.Kind.Changes() {
					t.Errorf("unexpected %v before Apply", op)
				}
				return nil
			})
			findings, err := Scan(&l.Options, nil)
			must(t, err)
			planning = true
			p := NewPlan(findings)
			if !reflect.DeepEqual(p, NewPlan(findings)) {
				t.Error("a second plan for the same findings differs")
			}
			l.mem.SetHook(nil)
			var steps []string
			for _, a := range p.Actions {
				steps = append(steps, fmt.Sprint(a.Kind, " ", a.Offset))
				if a.Reason == "" {
					t.Errorf("%s has no reason", a.Kind)
				}
			}
			if got := strings.Join(steps, ", "); got != want || p.End != end || p.Rescan != (end == 0) {
				t.Errorf("log end %d, rescan %v, want %d\ngot  %s\nwant %s", p.End, p.Rescan, end, got, want)
			}
			r, err := Apply(findings, p)
			must(t, err)
			if !p.Rescan && (r.End != end || r.Producers.End != end) {
				t.Errorf("the log ends at %d and its producer state at %d, want %d", r.End, r.Producers.End, end)
			}
		})
	}
	clean := func(l *testLog) { l.Clean, l.RecoveryPoint = true, 6 }
	tear := func(l *testLog) { l.write(logName(4), l.read(logName(4))[:1500]) }
	f("clean shutdown", clean, 6, "")
	f("crash", func(*testLog) {}, 6, "write indexes 4, keep snapshot 4, keep snapshot 6")
	f("crash with an older recovery point", func(l *testLog) { l.RecoveryPoint = 3 }, 6,
		"write indexes 2, seal segment 2, write indexes 4, keep snapshot 2, keep snapshot 4, keep snapshot 6")
	f("torn tail", func(l *testLog) { tear(l); l.remove(producer.SnapshotName(6)) }, 5,
		"truncate tail 4, sync segment 4, keep snapshot 4, write snapshot 5")
	f("corrupt tail below the log end", func(l *testLog) { clean(l); tear(l) }, 6, "create segment 6, sync segment 6")
	f("missing segment", func(l *testLog) { clean(l); l.remove(logName(2)) }, 6,
		"report 2, write gregor-losses 0, remove files 2, quarantine loss 2, remove files 0, sync directory 0")
	f("copy of a segment", func(l *testLog) { clean(l); l.write(logName(50), l.read(logName(0))) }, 6, "rename to .aside 50, sync directory 0")
	f("impossible high watermark", func(l *testLog) { clean(l); l.HighWatermark = 99 }, 6, "report 99")
	hole := func(l *testLog) { l.write(logName(4), append(make([]byte, len(batchAt(t, 4))), batchAt(t, 5)...)) }
	f("corrupt batch", func(l *testLog) { hole(l); l.RecoveryPoint = 5 }, 6, "write indexes 4, keep snapshot 4, keep snapshot 6, resolve segment 4")
	f("unsynced hole", func(l *testLog) { l.RecoveryPoint = 4; hole(l) }, 0, "split at holes 4")
	f("unsynced tail", func(l *testLog) { tear(l); l.HighWatermark = 6 }, 5,
		"write gregor-losses 0, truncate tail 4, sync segment 4, remove files 6, keep snapshot 4, write snapshot 5, sync directory 0")
	f("missing directory", func(l *testLog) { must(t, vfs.RemoveAll(l.mem, testDir)) }, 0, "create directory 5")
	f("interrupted swap", func(l *testLog) { l.write(logName(0)+segment.SwapSuffix, batchAt(t, 3)) }, 0,
		"remove files 0, sync directory 0, finish swap 0, sync directory 0")
	f("offsets that do not fit", func(l *testLog) { l.write(logName(4), append(batchAt(t, 4), batchAt(t, 1<<32+77)...)) }, 0, "split segment 4")
}

// Recovery reads the segments from the recovery point on once, and almost nothing of the others.
func TestHealthyLogIsReadOnce(t *testing.T) {
	const n = 1000
	l := newTestLog(t, n)
	l.RecoveryPoint = n + 1
	size, read := int64(len(l.read(logName(0)))), map[string]int64{}
	l.mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			read[filepath.Base(op.Name)] += op.Size
		}
		return nil
	})
	_, err := Run(&l.Options)
	must(t, err)
	for base, want := range map[int64]int64{0: 0, n: size, 2 * n: size} {
		if got := read[logName(base)]; got < want || got > want+size/4 {
			t.Errorf("read %d bytes of segment %d, want about %d", got, base, want)
		}
	}
}

// A file that was renamed to .aside stays renamed after a power failure, because records are appended in its place.
func TestRenameAsideIsDurable(t *testing.T) {
	l := newTestLog(t, 2)
	must(t, l.mem.SyncDir("/"))
	must(t, l.mem.SyncDir("/data"))
	l.write(logName(50), nil)
	l.Clean, l.RecoveryPoint = true, 6
	_, err := Run(&l.Options)
	must(t, err)
	if _, err := l.mem.CrashClone(nil).Stat(testDir + "/" + logName(50) + AsideSuffix); err != nil {
		t.Error(err)
	}
}

func TestRenameAsideKeepsEarlierFiles(t *testing.T) {
	l := newTestLog(t, 2)
	l.Clean, l.RecoveryPoint = true, 6
	contents := map[string][]byte{".aside": l.read(logName(0)), ".2.aside": l.read(logName(2)), ".3.aside": l.read(logName(4))}
	for n := range len(contents) {
		l.write(logName(50), contents[NthAsideSuffix(n+1)])
		_, err := Run(&l.Options)
		must(t, err)
	}
	for suffix, want := range contents {
		if !bytes.Equal(l.read(logName(50)+suffix), want) {
			t.Errorf("the file with the suffix %s has other bytes than the one that was renamed", suffix)
		}
	}
}

// A misnamed copy has the name that a part of a split segment needs. Its bytes must survive.
func TestSplitKeepsMisnamedCopy(t *testing.T) {
	f := func(batches string, partBase int64, wantErr string) {
		t.Helper()
		l := newTestLog(t, 2)
		l.write(logName(4), batchesOf(t, strings.Fields(batches)))
		misnamed := l.read(logName(0))
		name := logName(partBase)
		l.write(name, misnamed)
		_, err := Run(&l.Options)
		if wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), wantErr) || !bytes.Equal(l.read(name), misnamed) {
				t.Fatalf("%s: got %v, want %q and an unchanged copy", batches, err, wantErr)
			}
			must(t, l.mem.Rename(testDir+"/"+name, testDir+"/"+name+AsideSuffix))
			_, err = Run(&l.Options)
		}
		must(t, err)
		if !bytes.Equal(l.read(name+AsideSuffix), misnamed) || !bytes.HasPrefix(l.read(name), batchAt(t, partBase)) {
			t.Errorf("%s: the copy or the part of the segment is lost", batches)
		}
	}
	f("4 2147483651 2147483652 2147483653", 2147483652, "move that file out of the directory")
	f("4:zeros 5", 5, "")
}
