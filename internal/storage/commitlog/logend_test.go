package commitlog

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// filesOf returns the file names of a segment, .log first.
func filesOf(base int64) []string { return []string{logName(base), indexName(base), timeName(base)} }

func removeAll(t *testing.T, mem *vfs.Mem, names ...string) {
	t.Helper()
	must(t, removeFiles(mem, dir, names))
}

// cutFile sets the size of a file in the log's directory, creating it if necessary.
func cutFile(t *testing.T, mem *vfs.Mem, name string, size int64) {
	t.Helper()
	f, err := mem.OpenFile(dir+name, os.O_RDWR|os.O_CREATE, 0o644)
	must(t, err)
	must(t, errors.Join(f.Truncate(size), f.Close()))
}

// A log has six records in three segments, and its checkpoints say that it ends at 6. Its files are corrupted in many
// ways. The log must continue at the right end and quarantine exactly the lost offsets, and must keep doing so after
// further appends and clean or unclean restarts.
func TestLogEndOfCorruptLogs(t *testing.T) {
	type want struct {
		start, end int64
		lost       [2]int64
		gap        bool // the lost offsets were not synced, so reads pass them
	}
	batchSize := int64(len(spec{tag: "a", producer: &record.Producer{ID: 7}}.build(t)))
	f := func(name string, harm func(*vfs.Mem, *Options), clean, unclean want) {
		for stop, want := range map[bool]want{true: clean, false: unclean} {
			t.Run(fmt.Sprintf("%s/clean %v", name, stop), func(t *testing.T) {
				mem := vfs.NewMem()
				o := threeSegments(t, mem)
				o.HighWatermark, o.Clean = 6, stop
				harm(mem, &o)
				held := int64(0)
				for starts := range 5 {
					wantExtent(t, o, want.start, want.end+held, want.lost, want.gap)
					o, held = useAndStop(t, o, held, starts%2 == 0)
				}
			})
		}
	}
	same := func(name string, harm func(*vfs.Mem), start int64, lost ...int64) {
		w := want{start, 6, [2]int64{6, 6}, false}
		copy(w.lost[:], lost)
		f(name, func(mem *vfs.Mem, _ *Options) { harm(mem) }, w, w)
	}
	same("nothing", func(*vfs.Mem) {}, 0)
	same("bit in the last batch", func(mem *vfs.Mem) { overwrite(t, mem, logName(4), batchSize+70, []byte("x")) }, 0, 5, 6)
	same("length of the last batch", func(mem *vfs.Mem) { overwrite(t, mem, logName(4), batchSize+8, []byte{0xff}) }, 0, 5, 6)
	same("bit in the offset of the last batch", func(mem *vfs.Mem) { overwrite(t, mem, logName(4), batchSize+4, []byte{2}) }, 0, 5, 6)
	same("bit in the offset of the first batch", func(mem *vfs.Mem) { overwrite(t, mem, logName(0), 5, []byte{2}) }, 0, 0, 1)
	same("last segment is garbage", func(mem *vfs.Mem) { overwrite(t, mem, logName(4), 0, make([]byte, 2*batchSize)) }, 0, 4, 6)
	same("cut inside of the last batch", func(mem *vfs.Mem) { cutFile(t, mem, logName(4), 2*batchSize-3) }, 0, 5, 6)
	same("cut between two batches", func(mem *vfs.Mem) { cutFile(t, mem, logName(4), batchSize) }, 0, 5, 6)
	same("last one cut to nothing", func(mem *vfs.Mem) { cutFile(t, mem, logName(4), 0) }, 0, 4, 6)
	same("last one missing", func(mem *vfs.Mem) { removeAll(t, mem, logName(4)) }, 0, 4, 6)
	same("last one missing with its indexes", func(mem *vfs.Mem) { removeAll(t, mem, filesOf(4)...) }, 0, 4, 6)
	same("last two missing", func(mem *vfs.Mem) { removeAll(t, mem, logName(2), logName(4)) }, 0, 2, 6)
	same("middle one missing", func(mem *vfs.Mem) { removeAll(t, mem, logName(2)) }, 0, 2, 4)
	same("middle one cut to nothing", func(mem *vfs.Mem) { cutFile(t, mem, logName(2), 0) }, 0, 2, 4)
	same("middle one cut inside of a batch", func(mem *vfs.Mem) { cutFile(t, mem, logName(2), 2*batchSize-3) }, 0, 3, 4)
	same("first one missing", func(mem *vfs.Mem) { removeAll(t, mem, logName(0)) }, 0, 0, 2)
	same("first one cut to nothing", func(mem *vfs.Mem) { cutFile(t, mem, logName(0), 0) }, 0, 0, 2)
	same("all .log files missing", func(mem *vfs.Mem) { removeAll(t, mem, logName(0), logName(2), logName(4)) }, 0, 0, 6)
	same("all segments missing", func(mem *vfs.Mem) { removeAll(t, mem, slices.Concat(filesOf(0), filesOf(2), filesOf(4))...) }, 0, 0, 6)
	same("all but the .log files missing", func(mem *vfs.Mem) {
		for _, name := range names(t, mem) {
			if _, kind, _, _ := segment.ParseName(name); kind != segment.LogFile {
				removeAll(t, mem, name)
			}
		}
	}, 0)
	same("directory empty", func(mem *vfs.Mem) { removeAll(t, mem, names(t, mem)...) }, 0, 0, 6)
	same("directory missing", func(mem *vfs.Mem) { must(t, vfs.RemoveAll(mem, "/data/t-0")) }, 0, 0, 6)
	same("garbage after the end", func(mem *vfs.Mem) { overwrite(t, mem, logName(4), 2*batchSize, make([]byte, 100)) }, 0)

	again := func(mem *vfs.Mem, name string, twice string) {
		must(t, vfs.WriteFileAtomic(mem, dir+name, append(contentsOf(t, mem, name), twice...)))
	}
	same("first one twice in its file", func(mem *vfs.Mem) { again(mem, logName(0), string(contentsOf(t, mem, logName(0)))) }, 0)
	same("last one twice in its file", func(mem *vfs.Mem) { again(mem, logName(4), string(contentsOf(t, mem, logName(4)))) }, 0)
	for _, base := range []int64{1, 3, 5, 50} {
		same(fmt.Sprint("copy of the first one as ", base), func(mem *vfs.Mem) {
			must(t, vfs.WriteFileAtomic(mem, dir+logName(base), contentsOf(t, mem, logName(0))[:batchSize]))
		}, 0)
	}

	whole := want{0, 6, [2]int64{6, 6}, false}
	alone := func(harm func(*vfs.Mem)) func(*vfs.Mem, *Options) { // without checkpoints
		return func(mem *vfs.Mem, o *Options) {
			if !o.Clean {
				o.RecoveryPoint, o.HighWatermark = 0, 0
			}
			harm(mem)
		}
	}
	f("cut between two batches, and a snapshot at the end", alone(func(mem *vfs.Mem) { cutFile(t, mem, logName(4), batchSize) }), want{0, 6, [2]int64{5, 6}, false}, want{0, 6, [2]int64{5, 6}, true})
	f("last one missing, and a snapshot at the end", alone(func(mem *vfs.Mem) { removeAll(t, mem, logName(4)) }), want{0, 6, [2]int64{4, 6}, false}, want{0, 6, [2]int64{4, 6}, true})
	f("last one of a compacted log missing", func(mem *vfs.Mem, o *Options) {
		alone(func(mem *vfs.Mem) { removeAll(t, mem, logName(4)) })(mem, o)
		o.Config.Compact = true
	}, want{0, 6, [2]int64{4, 6}, false}, want{0, 6, [2]int64{4, 6}, true})
	f("high watermark far too high", func(_ *vfs.Mem, o *Options) { o.HighWatermark = 1 << 60 }, whole, whole)
	f("recovery point far too high", func(_ *vfs.Mem, o *Options) { o.RecoveryPoint = 1 << 60 }, whole, whole)
	f("high watermark a little too high", func(_ *vfs.Mem, o *Options) { o.HighWatermark = 16 }, whole, want{0, 16, [2]int64{6, 16}, true})
	f("empty .log file after the end", func(mem *vfs.Mem, _ *Options) { cutFile(t, mem, logName(50), 0) }, whole, whole)
	f("what a crash left of a roll", func(mem *vfs.Mem, o *Options) {
		if o.Clean {
			return
		}
		cutFile(t, mem, logName(8), 0)
		must(t, vfs.WriteFileAtomic(mem, dir+producer.SnapshotName(8), contentsOf(t, mem, producer.SnapshotName(6))))
	}, whole, want{0, 8, [2]int64{6, 8}, true})
	same("indexes of no segment after the end", func(mem *vfs.Mem) { cutFile(t, mem, indexName(50), 0) }, 0)
	same("snapshot after the end", func(mem *vfs.Mem) {
		must(t, vfs.WriteFileAtomic(mem, dir+producer.SnapshotName(50), contentsOf(t, mem, producer.SnapshotName(6))))
	}, 0)
	f("empty .log file far after the end", func(mem *vfs.Mem, _ *Options) { cutFile(t, mem, logName(1<<60), 0) }, whole, whole)
	f("log start in what is missing", func(mem *vfs.Mem, o *Options) {
		o.LogStartOffset = 3
		removeAll(t, mem, logName(2))
	}, want{3, 6, [2]int64{3, 4}, false}, want{3, 6, [2]int64{3, 4}, false})
	f("log start after what is missing", func(mem *vfs.Mem, o *Options) {
		o.LogStartOffset = 3
		removeAll(t, mem, logName(0))
	}, want{3, 6, [2]int64{6, 6}, false}, want{3, 6, [2]int64{6, 6}, false})
	f("log start in a log that is missing", func(mem *vfs.Mem, o *Options) {
		o.LogStartOffset = 3
		removeAll(t, mem, slices.Concat(filesOf(0), filesOf(2), filesOf(4))...)
	}, want{3, 6, [2]int64{3, 6}, false}, want{3, 6, [2]int64{3, 6}, false})
}

// useAndStop appends a record and shuts the log down, cleanly or not. It returns the options for the next Open and the
// number of records appended so far.
func useAndStop(t *testing.T, o Options, held int64, clean bool) (Options, int64) {
	t.Helper()
	l, err := Open(o)
	must(t, err)
	return useAndStopOpen(t, o, l, clean), held + 1
}

// useAndStopOpen is useAndStop for a log that is already open.
func useAndStopOpen(t *testing.T, o Options, l *Log, clean bool) Options {
	t.Helper()
	end := max(l.Offsets().End, l.LastGapEnd())
	if info := mustAppend(t, l, spec{tag: "new"}.build(t)); info.FirstOffset != end {
		t.Fatalf("the next record got %d, want %d", info.FirstOffset, end)
	}
	o.CleanState, o.Clean = nil, clean
	if clean {
		err := l.Close()
		must(t, err)
		o.RecoveryPoint, o.HighWatermark, o.LogStartOffset = l.RecoveryPoint(), l.Offsets().HighWatermark, l.Offsets().LogStart
		o.CleanState, err = l.CleanState()
		must(t, err)
	} else {
		l.background.Wait()
		l.Abandon()
	}
	return o
}

// wantExtent opens a copy of the log and checks its start, its end and which offsets are lost.
func wantExtent(t *testing.T, o Options, start, end int64, lost [2]int64, gap bool) {
	t.Helper()
	mem, fork := o.FS.(*vfs.Mem), vfs.NewMem()
	if _, err := mem.Stat(dir); err == nil {
		must(t, vfs.MkdirAll(fork, dir, 0o755))
		for _, name := range names(t, mem) {
			must(t, vfs.WriteFileAtomic(fork, dir+name, contentsOf(t, mem, name)))
		}
	}
	o.FS, o.CleanState = fork, nil
	l := openLog(t, o)
	must(t, l.ContinueAt(0, 0))
	l.SetHighWatermark(l.Offsets().End)
	if got := l.Offsets(); got.LogStart != start || got.End != end {
		t.Errorf("log [%d,%d), want [%d,%d)", got.LogStart, got.End, start, end)
	}
	for offset := start; offset < end; offset++ {
		r, err := l.Read(offset, 1000, ReadUncommitted, segment.WholeFirst)
		isLost := offset >= lost[0] && offset < lost[1]
		first := r.Slice.First().BaseOffset
		r.Slice.Release()
		if isLost && gap && err == nil && first == lost[0] { // the empty batch
			continue
		}
		if isLost && gap || isLost != errors.Is(err, record.ErrCorrupt) || !isLost && (err != nil || first != offset) {
			t.Fatalf("offset %d: got a batch at %d, %v, want lost %v; quarantine %v", offset, first, err, isLost, l.Quarantine())
		}
	}
	l.background.Wait()
	l.Abandon()
}

// Restoring a missing file makes its records readable again.
func TestRestoredFileEndsTheLoss(t *testing.T) {
	mem := vfs.NewMem()
	o := threeSegments(t, mem)
	o.HighWatermark = 6
	saved := contentsOf(t, mem, logName(2))
	removeAll(t, mem, filesOf(2)...)
	cutFile(t, mem, indexName(2), 0)
	l, err := Open(o)
	must(t, err)
	if q := l.Quarantine(); len(q) != 1 || q[0].First != 2 || q[0].End != 4 {
		t.Errorf("quarantine %v, want [2,4)", q)
	}
	must(t, l.Close())
	must(t, vfs.WriteFileAtomic(mem, dir+logName(2), saved))
	o.Clean = true
	wantSix(t, o)
	if _, err := mem.Stat(dir + checkpoint.Losses); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left: %v", checkpoint.Losses, err)
	}
}

// Retention and truncation remove losses together with the records around them.
func TestLossesAreRemovedWithTheirRecords(t *testing.T) {
	lossy := func() (*vfs.Mem, Options) {
		mem := vfs.NewMem()
		o := threeSegments(t, mem)
		o.HighWatermark = 6
		removeAll(t, mem, logName(2))
		return mem, o
	}
	reopened := func(o Options, l *Log) []Quarantined {
		must(t, l.Close())
		o.Clean, o.RecoveryPoint, o.LogStartOffset, o.HighWatermark = true, l.RecoveryPoint(), l.Offsets().LogStart, l.Offsets().End
		return openLog(t, o).Quarantine()
	}
	_, o := lossy()
	l, err := Open(o)
	must(t, err)
	l.SetHighWatermark(6)
	must(t, l.IncrementLogStart(4))
	if n, err := l.DeleteOldSegments(hold.Unchecked(), testTime); n != 1 || err != nil {
		t.Errorf("deleted %d, %v", n, err)
	}
	if q := reopened(o, l); len(q) > 0 {
		t.Errorf("after retention: %v", q)
	}
	for offset, want := range map[int64]int64{2: 2, 3: 3, 4: 4, 5: 4} { // the end of the loss
		mem, o := lossy()
		l, err := Open(o)
		must(t, err)
		must(t, l.TruncateTo(offset))
		if info := mustAppend(t, l, spec{}.build(t)); info.FirstOffset != offset {
			t.Errorf("truncated to %d: the next record got %d", offset, info.FirstOffset)
		}
		q := reopened(o, l)
		if want == 2 {
			if len(q) > 0 || slices.Contains(names(t, mem), checkpoint.Losses) {
				t.Errorf("truncated to %d: %v, files %v", offset, q, names(t, mem))
			}
			continue
		}
		if len(q) != 1 || q[0].First != 2 || q[0].End != want {
			t.Errorf("truncated to %d: %v, want [2,%d)", offset, q, want)
		}
	}
}

// A corrupt gregor-losses does not keep the log from opening.
func TestCorruptLossFile(t *testing.T) {
	mem := vfs.NewMem()
	o := threeSegments(t, mem)
	must(t, vfs.WriteFileAtomic(mem, dir+checkpoint.Losses, []byte("0\n1\nx y\n")))
	o.Clean = true
	wantSix(t, o)
}

// A log with gregor-losses or gregor-transactions has no CleanState, so that Open reads those files.
func TestNoCleanStateWithLosses(t *testing.T) {
	for _, name := range []string{"", checkpoint.Losses, checkpoint.TransactionsFile} {
		mem := vfs.NewMem()
		o := threeSegments(t, mem)
		l, err := Open(o)
		must(t, err)
		must(t, l.Close())
		if name != "" {
			must(t, vfs.WriteFileAtomic(mem, dir+name, []byte("0\n0\n")))
		}
		s, err := l.CleanState()
		must(t, err)
		if (s != nil) != (name == "") {
			t.Errorf("with %q: %v", name, s)
		}
	}
}

// An epoch that starts at the log end and has no records does not indicate a loss.
func TestIdleEpochIsNoLoss(t *testing.T) {
	for _, clean := range []bool{true, false} {
		mem := vfs.NewMem()
		o := threeSegments(t, mem)
		must(t, checkpoint.WriteEpochs(mem, dir+checkpoint.LeaderEpochs, []checkpoint.EpochEntry{{Epoch: 0, StartOffset: 0}, {Epoch: 1, StartOffset: 6}}))
		o.Clean, o.HighWatermark = clean, 6
		if q := wantSix(t, o).Quarantine(); len(q) > 0 {
			t.Errorf("clean %v: %v", clean, q)
		}
	}
}

// A bit flip moves the base offset of the last batch a short way. If an index knows the batch, recovery treats it as
// corrupt and not as a gap: its records are not served at the wrong offsets, and the log continues after the right
// ones.
func TestBitFlipInLastBaseOffset(t *testing.T) {
	for bit := range 20 {
		if 2^1<<bit < 2 {
			continue // it would overlap the previous batch
		}
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		mustAppend(t, l, spec{records: 2, timestamp: 1000}.build(t)) // 0, 1
		first := len(contentsOf(t, mem, logName(0)))
		mustAppend(t, l, spec{records: 3, timestamp: 2000}.build(t)) // 2 to 4
		must(t, l.Close())
		b := contentsOf(t, mem, logName(0))
		b[first+7-bit/8] ^= 1 << (bit % 8)
		must(t, putFile(mem, dir+logName(0), b))
		o.RecoveryPoint, o.HighWatermark = 0, 0
		if bit >= 16 {
			o.HighWatermark = 3 // the index is not consulted for a large gap
		}
		for range 2 {
			l = openLog(t, o)
			if end := l.Offsets().End; end != 5 && bit < 16 || end < 3 || end > 5 {
				t.Errorf("bit %d: the log ends at %d", bit, end)
			}
			l.SetHighWatermark(l.Offsets().End)
			if _, err := l.Read(2, 1000, ReadUncommitted, segment.WholeFirst); !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("bit %d: read at 2: %v", bit, err)
			}
			must(t, l.Close())
			o.Clean, o.RecoveryPoint = true, l.RecoveryPoint()
		}
	}
}

// The gap before the last batch is a corrupt batch with the same timestamp in the time index. That is not a bit flip in
// the last batch, which is served after every restart.
func TestLastBatchAfterCorruption(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	mustAppend(t, l, spec{records: 4, timestamp: 1000}.build(t))
	mustAppend(t, l, spec{records: 1, timestamp: 2000}.build(t))
	last := len(contentsOf(t, mem, logName(0)))
	mustAppend(t, l, spec{records: 1, timestamp: 2000}.build(t))
	must(t, l.Close())
	b := contentsOf(t, mem, logName(0))
	b[last-1] ^= 1
	must(t, putFile(mem, dir+logName(0), b))
	for start := range 2 {
		l = openLog(t, o)
		l.SetHighWatermark(6)
		if _, err := l.Read(4, 1000, ReadUncommitted, segment.WholeFirst); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("restart %d: read at 4: %v", start, err)
		}
		if _, err := l.Read(5, 1000, ReadUncommitted, segment.WholeFirst); err != nil {
			t.Errorf("restart %d: read at 5: %v", start, err)
		}
		must(t, l.Close())
	}
}

// A last batch after a gap is served even if a crash has zeroed the offset in its time index entry.
func TestLastBatchAfterGap(t *testing.T) {
	for records := 1; records <= 3; records++ {
		mem := vfs.NewMem()
		l := openLog(t, testOptions(mem))
		b := record.Batch(spec{records: records, timestamp: 1000}.build(t))
		b.SetBaseOffset(1)
		b.SetLeaderEpoch(0)
		_, err := l.AppendAsFollower(b, 0)
		must(t, errors.Join(err, l.Close()))
		name := segment.Name(0, segment.TimeIndexFile, "")
		must(t, putFile(mem, dir+name, append(contentsOf(t, mem, name)[:8], 0, 0, 0, 0)))
		if l = openLog(t, testOptions(mem)); len(l.Quarantine()) > 0 || l.Offsets().End != b.NextOffset() {
			t.Errorf("%d records: the log ends at %d, with %v", records, l.Offsets().End, l.Quarantine())
		}
	}
}

// The offset of the last message of format v1 has a bit flip. The message is not compressed, so that offset is its own.
func TestBitFlipInLastMessageOfOldFormat(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Config.MessageFormat = 1
	l := openLog(t, o)
	mustAppend(t, l, spec{}.build(t))
	last := l.Size()
	mustAppend(t, l, spec{}.build(t))
	must(t, l.Close())
	overwrite(t, mem, logName(0), last+5, []byte{0x10}) // bit 20
	o.HighWatermark = 2
	l = openLog(t, o)
	if q := l.Quarantine(); l.Offsets().End != 2 || len(q) != 1 || q[0].First != 1 {
		t.Errorf("the log ends at %d with %v quarantined, want 2 and [1,2)", l.Offsets().End, q)
	}
}
