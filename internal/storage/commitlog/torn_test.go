package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// durableOptions returns the options of a log with flush.messages=1 that runs no background task.
func durableOptions(fs vfs.FS) Options {
	o := testOptions(fs)
	o.Config.FlushMessages, o.Background = 1, func(func()) {}
	o.Durable = true
	return o
}

// replicated returns a batch of one producer as a follower receives it. Its sequence number is its offset.
func replicated(t *testing.T, s spec, offset int64, epoch int32) []byte {
	s.producer = &record.Producer{ID: 7, BaseSequence: int32(offset)}
	b := record.Batch(s.build(t))
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

// With flush.messages=1, a power loss leaves a readable prefix of the log, and each retried batch is stored once.
func TestPowerLossLeavesPrefixOfDurableLog(t *testing.T) {
	const synced, written = 2, 8
	s := spec{tag: strings.Repeat("x", 700)}
	for _, segmentBytes := range []int{1 << 20, 2500} {
		mem := vfs.NewMem()
		must(t, vfs.MkdirAll(mem, "/data", 0o755))
		must(t, mem.SyncDir("/"))
		o := durableOptions(mem)
		o.Config.SegmentBytes = segmentBytes
		l, err := Open(o)
		must(t, err)
		for offset := range int64(written) {
			_, err := l.AppendAsFollower(replicated(t, s, offset, int32(offset/7)), 1)
			must(t, err)
			if offset < synced {
				must(t, l.Flush())
			}
		}
		must(t, l.syncEpochs()) // the first step of a sync
		l.Abandon()
		for seed := range uint64(150) {
			o.FS = mem.CrashClone(rand.New(rand.NewPCG(seed, 1)))
			l, err := Open(o)
			must(t, err)
			end := l.Offsets().End
			if got := corruptOffsets(l); got != "" || end < synced {
				t.Fatalf("segment.bytes %d, seed %d: log end %d, corrupt offsets %q", segmentBytes, seed, end, got)
			}
			for offset := max(synced, end-1); offset < written; offset++ {
				s.producer = &record.Producer{ID: 7, BaseSequence: int32(offset)}
				info, err := l.AppendAsLeader(s.build(t), 2, AppendOptions{})
				if err != nil || info.FirstOffset != offset || info.Duplicate != (offset < end) {
					t.Fatalf("segment.bytes %d, seed %d: retry of %d: %+v, %v", segmentBytes, seed, offset, info, err)
				}
			}
			if values, _ := readAll(t, l, 0, ReadLogEnd); len(values) != written {
				t.Fatalf("segment.bytes %d, seed %d: %d records, want %d", segmentBytes, seed, len(values), written)
			}
			mustCheck(t, l)
			l.Abandon()
		}
	}
}

func corruptOffsets(l *Log) (list string) {
	for _, s := range l.Offsets().segments {
		for _, d := range s.CorruptRanges() {
			list += fmt.Sprintf("[%d,%d)", d.First, d.End)
		}
	}
	return list
}

// Recovery truncates valid batches only after a range that is unwritten, above the checkpoints, and in a durable log.
func TestTornBatchBeforeValidBatch(t *testing.T) {
	const truncated, quarantined = "1 ", "3 [1,2)"
	f := func(name string, s spec, want string, change func(o *Options, b []byte, position int)) {
		t.Helper()
		mem := vfs.NewMem()
		o := durableOptions(mem)
		first, second := replicated(t, s, 0, 0), replicated(t, s, 1, 0)
		change(&o, second, len(first))
		must(t, vfs.MkdirAll(mem, o.Dir, 0o755))
		must(t, putFile(mem, dir+logName(0), bytes.Join([][]byte{first, second, replicated(t, s, 2, 0)}, nil)))
		l, err := Open(o)
		must(t, err)
		defer l.Abandon()
		if got := fmt.Sprint(l.Offsets().End, " ", corruptOffsets(l)); got != want {
			t.Errorf("%s: got log end and corrupt offsets %q, want %q", name, got, want)
		}
	}
	text, zeros := spec{tag: strings.Repeat("x", 1500)}, spec{size: 1500}
	f("nothing written", text, truncated, func(_ *Options, b []byte, _ int) { clear(b) })
	f("first sector", text, truncated, func(_ *Options, b []byte, at int) { clear(b[:2048-at]) })
	f("middle sector", text, truncated, func(_ *Options, b []byte, at int) { clear(b[2048-at:][:512]) })
	for _, n := range []int{2, 3, 4, 5, 1000} {
		f(fmt.Sprint("last ", n), text, truncated, func(_ *Options, b []byte, _ int) { clear(b[len(b)-n:]) })
	}
	f("at the high watermark", text, truncated, func(o *Options, b []byte, _ int) { o.HighWatermark = 1; clear(b) })
	f("below the high watermark", text, quarantined, func(o *Options, b []byte, _ int) { o.HighWatermark = 2; clear(b) })
	f("below the recovery point", text, quarantined, func(o *Options, b []byte, _ int) { o.RecoveryPoint = 2; clear(b) })
	f("not written durably", text, "3 ", func(o *Options, b []byte, _ int) { o.Durable = false; clear(b) })
	f("overwritten bytes", text, quarantined, func(_ *Options, b []byte, _ int) { copy(b[100:], "other bytes") })
	f("overwritten byte among zeros", zeros, quarantined, func(_ *Options, b []byte, _ int) { b[100] = 'x' })
	small := spec{size: 8}
	for bit := range 8 * len(replicated(t, small, 1, 0)) {
		if at := bit / 8; at < 12 || at > 15 { // the leader epoch has no checksum
			f(fmt.Sprint("bit ", bit), small, quarantined, func(_ *Options, b []byte, _ int) { b[at] ^= 1 << (bit % 8) })
		}
	}
}

// A marker ends with its coordinator epoch and a zero, so a torn write can take a single bit from it. In a durable log, the
// zeros must start at a sector.
func TestTornBatchThatLacksOneBit(t *testing.T) {
	f := func(flushMessages int64, inLastSector int, want string) {
		t.Helper()
		torn := record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, BaseOffset: 1, ProducerID: 7, CoordinatorEpoch: 1, LeaderEpoch: new(int32(0))})
		torn[len(torn)-2] = 0
		var first []byte
		for size := 200; (len(first)+len(torn))%512 != inLastSector; size++ {
			first = replicated(t, spec{size: size}, 0, 0)
		}
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.HighWatermark, o.Durable = 1, flushMessages == 1
		must(t, vfs.MkdirAll(mem, o.Dir, 0o755))
		must(t, putFile(mem, dir+logName(0), bytes.Join([][]byte{first, torn, make([]byte, 512), replicated(t, spec{}, 9, 0)}, nil)))
		l, err := Open(o)
		must(t, err)
		defer l.Abandon()
		if got := corruptOffsets(l); got != want {
			t.Errorf("flush.messages=%d, %d bytes in the last sector: got corrupt offsets %q, want %q", flushMessages, inLastSector, got, want)
		}
	}
	f(1, 2, "")
	f(1, 1, "[1,9)")
	f(1000, 2, "")
	f(1000, 1, "")
}

// Whatever parts of its unsynced writes a disk keeps, none of them is taken for corruption.
func TestRandomTornWritesLeaveOnlyGaps(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	const batches = 60
	for i := range batches {
		if i%3 == 2 {
			mustMark(t, l, marker(1, 0, false, 1))
		} else {
			mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: int32(i - i/3)}, txn: true, tag: strings.Repeat("v", i*i/3)}.build(t))
		}
	}
	must(t, errors.Join(mem.SyncDir(dir), mem.SyncDir("/data"), mem.SyncDir("/")))
	for seed := range testsize.Of[uint64](100, 300) {
		o.FS, o.HighWatermark = mem.CrashClone(rand.New(rand.NewPCG(seed, 1))), int64(seed%(batches+1))
		l := openLog(t, o)
		must(t, l.ContinueAt(0, 1))
		if got := l.Quarantine(); len(got) > 0 || l.Offsets().End < o.HighWatermark {
			t.Errorf("seed %d: the log ends at %d, with the high watermark %d and the corrupt ranges %v", seed, l.Offsets().End, o.HighWatermark, got)
		}
		l.background.Wait()
		l.Abandon()
	}
}

// A roll holds the append lock, so it must not queue behind a sync that is already slow.
func TestRollOfDurableLogDoesNotWaitForFlush(t *testing.T) {
	mem := vfs.NewMem()
	must(t, vfs.MkdirAll(mem, "/data", 0o755))
	l, err := Open(durableOptions(mem))
	must(t, err)
	defer l.Abandon()
	_, err = l.AppendAsFollower(replicated(t, spec{size: 8}, 0, 0), 1)
	must(t, err)

	var syncs atomic.Int32
	began, release, flushed := make(chan struct{}), make(chan struct{}), make(chan error)
	mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, logName(0)) && syncs.Add(1) == 1 {
			close(began)
			<-release
		}
		return nil
	})
	go func() { flushed <- l.Flush() }()
	<-began
	must(t, l.Roll())
	if got := syncs.Load(); got != 2 {
		t.Errorf("the sealed segment was synced %d times, want once by Flush and once by Roll", got)
	}
	close(release)
	must(t, <-flushed)
}
