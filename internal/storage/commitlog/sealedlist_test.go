package commitlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A listedLog has sealed segments at 0, 2, 4, 6 and 8, and an active one at 10. Only the log's own background tasks
// run, and no periodic one.
type listedLog struct {
	*Log
	t     *testing.T
	mem   *vfs.Mem
	o     Options
	tasks inBackground
}

// forBothPolicies runs a test on a log without and with compaction.
func forBothPolicies(t *testing.T, name string, test func(l *listedLog)) {
	for _, compact := range []bool{false, true} {
		t.Run(fmt.Sprintf("%s/compact=%v", name, compact), func(t *testing.T) {
			l := &listedLog{t: t, mem: vfs.NewMem()}
			l.o = testOptions(l.mem)
			l.o.Config.Compact = compact
			l.o.Background = l.tasks.add
			l.o.DeleteLater = func(_ time.Duration, remove func()) { l.tasks.add(remove) }
			l.open()
			for range 5 {
				l.addSegment()
			}
			mustAppend(t, l.Log, spec{}.build(t))
			test(l)
		})
	}
}

func (l *listedLog) open() {
	var err error
	l.Log, err = Open(l.o)
	must(l.t, err)
	l.SetHighWatermark(l.Offsets().End)
	l.settle()
}

func (l *listedLog) settle() {
	for len(l.tasks.tasks) > 0 {
		l.tasks.run()
	}
}

// sealTime returns the modification time of the segment at base. It has fractions of a millisecond.
func sealTime(base int64) time.Time { return testTime.Add(time.Duration(base)*time.Minute + 1_234_567) }

func (l *listedLog) addSegment() {
	base := l.Offsets().ActiveBase()
	mustAppend(l.t, l.Log, spec{records: 2}.build(l.t))
	must(l.t, l.Roll())
	l.touch(base, sealTime(base))
	l.settle()
}

func (l *listedLog) touch(base int64, modified time.Time) {
	must(l.t, l.mem.SetModTime(dir+logName(base), modified))
}

// cutPower stops the log, and keeps only what it has synced. The checkpoints have the log end.
func (l *listedLog) cutPower() {
	must(l.t, l.Flush())
	l.o.RecoveryPoint, l.o.LogStartOffset = l.RecoveryPoint(), l.Offsets().LogStart
	l.Abandon()
	l.tasks.tasks = nil
	l.mem = l.mem.CrashClone(rand.New(rand.NewPCG(1, 2)))
	l.o.FS = l.mem
}

// remove removes all files of segments.
func (l *listedLog) remove(bases ...int64) {
	for _, base := range bases {
		removeAll(l.t, l.mem, append(filesOf(base), producer.SnapshotName(base))...)
	}
}

// touchAll changes the times of the remaining segments, as a copy does.
func (l *listedLog) touchAll(change func(time.Time) time.Time) {
	for _, name := range names(l.t, l.mem) {
		if base, kind, suffix, _ := segment.ParseName(name); kind == segment.LogFile && suffix == "" && name == logName(base) {
			info, err := l.mem.Stat(dir + name)
			must(l.t, err)
			l.touch(base, change(info.ModTime()))
		}
	}
}

// mergeAsKafka merges segments into the one before them, which keeps its size because none of their records remains.
func (l *listedLog) mergeAsKafka(into int64, merged ...int64) {
	l.remove(merged...)
	l.touch(into, sealTime(merged[len(merged)-1]).Truncate(time.Millisecond))
}

// merge does the same with the running log, for its segments at the positions from first to last.
func (l *listedLog) merge(first, last int) {
	v := l.CleanerView()
	old := v.Segments[first : last+1]
	cleaned := copyTo(l.t, l.Log, old, func(b record.Batch) bool { return b.BaseOffset() == old[0].BaseOffset() })
	must(l.t, cleaned.SetModTime(sealTime(old[0].BaseOffset()))) // as on a file system with coarse times
	must(l.t, l.ReplaceSegments(v, []*segment.Segment{cleaned}, segmentsOf(old)))
	v.Release()
}

// wantLost opens the log, and compares its lost ranges with pairs of offsets. It repeats that after another crash.
func (l *listedLog) wantLost(pairs ...int64) {
	l.t.Helper()
	for startup := range 2 {
		l.open()
		var got []int64
		for _, q := range l.Quarantine() {
			got = append(got, q.First, q.End)
		}
		if !slices.Equal(got, pairs) || l.HasPendingGaps() {
			l.t.Fatalf("startup %d: got the losses %v and the gaps %v, want %v", startup, got, l.PendingGaps(), pairs)
		}
		l.cutPower()
	}
}

func toSeconds(t time.Time) time.Time { return t.Truncate(time.Second) }

func toTimeOfCopy(time.Time) time.Time { return testTime.Add(time.Hour) }

func TestVanishedSegmentIsALoss(t *testing.T) {
	f := func(name string, whileDown func(l *listedLog), lost ...int64) {
		forBothPolicies(t, name, func(l *listedLog) {
			l.cutPower()
			whileDown(l)
			l.wantLost(lost...)
		})
	}
	f("one", func(l *listedLog) { l.remove(2) }, 2, 4)
	f("the one that was sealed last", func(l *listedLog) { l.remove(8) }, 8, 10)
	f("adjacent ones", func(l *listedLog) { l.remove(2, 4, 6) }, 2, 8)
	f("separate ones", func(l *listedLog) { l.remove(2, 6) }, 2, 4, 6, 8)
	f("the last ones", func(l *listedLog) { l.remove(8, 10) }, 8, 11)
	f("in a copy without times", func(l *listedLog) { l.remove(2); l.touchAll(toTimeOfCopy) }, 2, 4)
	f("in an archive", func(l *listedLog) { l.remove(2); l.touchAll(toSeconds) }, 2, 4)
	f("after a compaction by Kafka", func(l *listedLog) { l.mergeAsKafka(0, 2); l.remove(6) }, 6, 8)
	f("after a clean shutdown without a state", func(l *listedLog) { l.remove(2); l.o.Clean = true }, 2, 4)
	f("the first one, too", func(l *listedLog) {
		l.remove(0, 4)
		l.o.Disk = &Disk{}
		l.o.Disk.EpochsShowStart.Store(true)
	}, 0, 2, 4, 6)
}

// The log lists its segments again after each change, without waiting for the periodic task.
func TestVanishedSegmentAfterChange(t *testing.T) {
	f := func(name string, change func(l *listedLog), base, end int64) {
		forBothPolicies(t, name, func(l *listedLog) {
			change(l)
			l.settle()
			l.cutPower()
			l.remove(base)
			l.wantLost(base, end)
		})
	}
	f("merge", func(l *listedLog) { l.merge(0, 1) }, 4, 6)
	f("truncation", func(l *listedLog) { must(l.t, l.TruncateTo(8)) }, 2, 4)
	f("takeover", func(l *listedLog) {
		l.cutPower()
		removeAll(l.t, l.mem, checkpoint.TxnSummaries)
		l.open()
	}, 2, 4)
	f("crash with an old recovery point", func(l *listedLog) {
		l.cutPower()
		l.o.RecoveryPoint = 2
		l.open()
	}, 6, 8)
}

// The log crashes before it has listed its segments again, or Kafka changes them.
func TestRemovedSegmentIsNoLoss(t *testing.T) {
	f := func(name string, running, whileDown func(l *listedLog)) {
		forBothPolicies(t, name, func(l *listedLog) {
			running(l)
			l.cutPower()
			whileDown(l)
			l.wantLost()
		})
	}
	nothing := func(*listedLog) {}
	f("merge", func(l *listedLog) { l.merge(1, 3) }, func(l *listedLog) {
		for _, name := range names(l.t, l.mem) {
			if _, _, suffix, _ := segment.ParseName(name); suffix == segment.DeletedSuffix {
				removeAll(l.t, l.mem, name)
			}
		}
	})
	f("truncation", func(l *listedLog) { must(l.t, l.TruncateTo(4)) }, nothing)
	f("retention", func(l *listedLog) {
		must(l.t, l.IncrementLogStart(4))
		_, err := l.DeleteOldSegments(hold.Unchecked(), testTime)
		must(l.t, err)
	}, nothing)
	f("retention by Kafka", nothing, func(l *listedLog) { l.remove(0, 2) })
	f("merge by Kafka", nothing, func(l *listedLog) { l.mergeAsKafka(2, 4, 6) })
	f("two merges by Kafka", nothing, func(l *listedLog) { l.mergeAsKafka(0, 2); l.mergeAsKafka(4, 6, 8) })
	f("merge by Kafka, in an archive", nothing, func(l *listedLog) { l.mergeAsKafka(2, 4); l.touchAll(toSeconds) })
	f("merge by Kafka that keeps records, in a copy without times", nothing, func(l *listedLog) {
		both := slices.Concat(contentsOf(l.t, l.mem, logName(2)), contentsOf(l.t, l.mem, logName(4)))
		must(l.t, putFile(l.mem, dir+logName(2), both))
		l.mergeAsKafka(2, 4)
		l.touchAll(toTimeOfCopy)
	})
	f("list of an earlier topic", nothing, func(l *listedLog) {
		l.o.TopicID[0]++
		must(l.t, checkpoint.WritePartitionMetadata(l.mem, dir+checkpoint.PartitionMetadataFile, l.o.TopicID))
		l.remove(2)
	})
}

// Without times, any other rewritten segment shows that Kafka has compacted the log.
func TestCopyOfLogThatKafkaHasCompacted(t *testing.T) {
	forBothPolicies(t, "copy", func(l *listedLog) {
		l.cutPower()
		l.o.Config.Compact = true
		l.mergeAsKafka(0, 2)
		for _, name := range filesOf(6) {
			cutFile(l.t, l.mem, name, 0)
		}
		l.touchAll(toTimeOfCopy)
		l.wantLost()
	})
}
