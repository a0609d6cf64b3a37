package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestMain(m *testing.M) {
	collector.Relax()
	goleak.VerifyTestMain(m)
}

const clusterID = "LVQcuMjwTJeYGJVmtzDA1w"

func options(fsys vfs.FS, dir string) Options {
	return Options{FS: fsys, Dir: dir, NodeID: 1, ClusterID: clusterID, Logger: slog.New(slog.DiscardHandler)}
}

func mustOpen(t testing.TB, o Options) *Quorum {
	t.Helper()
	q, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, q) })
	return q
}

func mustClose(t testing.TB, q *Quorum) {
	t.Helper()
	if err := q.Close(); err != nil {
		t.Error(err)
	}
}

func mustPropose(t testing.TB, q *Quorum, records ...metadata.Record) *metadata.Image {
	t.Helper()
	img, err := propose(context.Background(), q, records)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// propose commits records and returns the image after them.
func propose(ctx context.Context, q *Quorum, records []metadata.Record) (*metadata.Image, error) {
	for {
		wait, err := q.Propose(ctx, q.Tail(), records)
		if errors.Is(err, ErrStale) {
			continue
		}
		if err == nil {
			err = wait(ctx)
		}
		if err != nil {
			return nil, err
		}
		return q.Image(), nil
	}
}

func TestOpenEmpty(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	if img := q.Image(); img.Feature(metadata.MetadataVersion) != metadata.LevelCurrent || img.ClusterID != clusterID || img.Epoch != 1 {
		t.Errorf("image of a new cluster: %+v", img)
	}
	if got := q.NextOffset(); got != 8 { // leader change, begin, five features, end
		t.Errorf("next offset %d, want 8", got)
	}
	mustClose(t, q)
	want := []string{
		"00000000000000000000-0000000000.checkpoint", "00000000000000000000.log", "00000000000000000008.snapshot",
		"leader-epoch-checkpoint", "partition.metadata", "quorum-state",
	}
	if got := metatest.Names(t, fsys, dir, ""); !slices.Equal(got, want) {
		t.Errorf("files %v, want %v", got, want)
	}
	f := func(name, want string) {
		t.Helper()
		got, err := vfs.ReadFile(fsys, filepath.Join(metatest.LogDir(dir), name), 1000)
		if err != nil || string(got) != want {
			t.Errorf("%s = %q, %v, want %q", name, got, err, want)
		}
	}
	// As Apache Kafka 4.4.0 leaves them.
	f("quorum-state", `{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}`)
	f("leader-epoch-checkpoint", "0\n1\n1 0\n")
	f("partition.metadata", "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ")
}

func TestReopen(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	var state []string
	for n := range 5 {
		q := mustOpen(t, options(fsys, dir))
		if got := metatest.StateOf(q.Image()); n > 0 && !slices.Equal(got, state) {
			t.Fatalf("startup %d: the image differs from the one before the shutdown", n)
		}
		img := mustPropose(t, q, metatest.TopicRecords(n)...)
		if img.Epoch != int32(n)+1 || img.Offset != q.NextOffset()-1 || img.NumTopics() != n+1 {
			t.Errorf("startup %d: epoch %d, offset %d of %d, %d topics", n, img.Epoch, img.Offset, q.NextOffset(), img.NumTopics())
		}
		state = metatest.StateOf(img)
		mustClose(t, q)
	}
}

func TestProposeRejects(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	before := q.NextOffset()
	if _, err := propose(context.Background(), q, []metadata.Record{&metadata.RemoveTopicRecord{TopicID: metatest.TopicID(1)}}); !errors.Is(err, metadata.ErrCorrupt) {
		t.Errorf("a record that cannot be applied: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := propose(ctx, q, metatest.TopicRecords(1)); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	if got := q.NextOffset(); got != before || q.Image().NumTopics() != 0 {
		t.Errorf("rejected records were written: offset %d, want %d", got, before)
	}
	mustClose(t, q)
	if _, err := propose(context.Background(), q, metatest.TopicRecords(1)); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestSubscribe(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	mustPropose(t, q, metatest.TopicRecords(0)...)
	var last *metadata.Image
	calls, reported := 0, 0
	q.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if calls == 0 && len(d.ChangedTopics) != 1 || calls > 0 && d.Before != last || d.After != img {
			t.Errorf("call %d: delta %+v", calls, d)
		}
		last = img
		calls, reported = calls+1, reported+len(d.ChangedTopics)
	})
	var wg sync.WaitGroup
	for n := range 20 {
		wg.Go(func() {
			img, err := propose(context.Background(), q, metatest.TopicRecords(n+1))
			if err != nil || img.TopicByID(metatest.TopicID(n+1)) == nil {
				t.Errorf("topic %d: %v", n+1, err)
			}
		})
	}
	wg.Wait()
	if reported != 21 || last != q.Image() || last.NumTopics() != 21 {
		t.Errorf("%d calls reported %d topics, want 21", calls, reported)
	}
}

// Snapshots limit the size of the log, and the segments that they cover are removed.
func TestSnapshots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		o := options(fsys, dir)
		o.SnapshotBytes = 4 << 10
		q := mustOpen(t, o)
		for n := range 400 { // 300 KiB
			mustPropose(t, q, metatest.TopicRecords(n%20)...)
			mustPropose(t, q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(n % 20)})
		}
		mustPropose(t, q, metatest.TopicRecords(1)...)
		synctest.Wait() // snapshots are taken in the background
		state, end := metatest.StateOf(q.Image()), q.NextOffset()
		mustClose(t, q)
		if got := metatest.Names(t, fsys, dir, checkpoint.SnapshotSuffix); len(got) > 2 {
			t.Errorf("checkpoints %v, want at most 2", got)
		}
		if got := metatest.Names(t, fsys, dir, logSuffix); len(got) > 4 {
			t.Errorf("%d segments, want at most 4", len(got))
		}
		if metatest.Names(t, fsys, dir, logSuffix)[0] == segmentName(0) {
			t.Error("the first segment is still there")
		}
		start := segmentBase(metatest.Names(t, fsys, dir, logSuffix)[0])
		metatest.CheckEpochs(t, fsys, dir, checkpoint.EpochEntry{Epoch: 1, StartOffset: start}) // as gregor check expects
		q = mustOpen(t, o)
		if got := metatest.StateOf(q.Image()); !slices.Equal(got, state) {
			t.Error("the image differs after a restart from a snapshot")
		}
		if got := q.NextOffset(); got != end+1 {
			t.Errorf("next offset %d, want %d", got, end+1)
		}
	})
}

func TestCorruptSnapshot(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	metatest.CopyIn(t, fsys, dir, filepath.Join(goldenDir, "kafka-4.4.0-kraft"))
	q := mustOpen(t, options(fsys, dir))
	state := metatest.StateOf(q.Image())
	mustClose(t, q)
	path := filepath.Join(metatest.LogDir(dir), "00000000000000000323-0000000001.checkpoint")
	overwrite(t, fsys, path, 5000, []byte{0xff, 0xff})
	q = mustOpen(t, options(fsys, dir)) // the older snapshot and the log after it suffice
	if !slices.Equal(metatest.StateOf(q.Image()), state) {
		t.Error("the image differs")
	}
	mustClose(t, q)
	for _, name := range metatest.Names(t, fsys, dir, checkpoint.SnapshotSuffix) {
		overwrite(t, fsys, filepath.Join(metatest.LogDir(dir), name), 90, []byte{0xff, 0xff})
	}
	q = mustOpen(t, options(fsys, dir)) // no snapshot is needed while the log starts at offset 0
	if !slices.Equal(metatest.StateOf(q.Image()), state) {
		t.Error("the image differs")
	}
}

func TestMissingBeginning(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	o := options(fsys, dir)
	q := mustOpen(t, o)
	mustPropose(t, q, metatest.TopicRecords(1)...)
	mustClose(t, q)
	if err := fsys.Rename(filepath.Join(metatest.LogDir(dir), segmentName(0)), filepath.Join(metatest.LogDir(dir), segmentName(9))); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(o); !errors.Is(err, metalog.ErrCorrupt) {
		t.Errorf("got %v, want metalog.ErrCorrupt", err)
	}
}

func overwrite(t testing.TB, fsys vfs.FS, path string, position int64, b []byte) {
	t.Helper()
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(b, position)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestTornTail(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	mustPropose(t, q, metatest.TopicRecords(1)...)
	state, end := metatest.StateOf(q.Image()), q.NextOffset()
	mustClose(t, q)
	path := filepath.Join(metatest.LogDir(dir), segmentName(0))
	whole, err := vfs.ReadFile(fsys, path, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, tail := range [][]byte{{0}, make([]byte, 5000), whole[:50], append(whole[:70:70], make([]byte, 500)...), []byte(strings.Repeat("\xff", 100))} {
		overwrite(t, fsys, path, int64(len(whole)), tail)
		q := mustOpen(t, options(fsys, dir))
		if got := metatest.StateOf(q.Image()); !slices.Equal(got, state) || q.NextOffset() != end+1 {
			t.Errorf("tail of %d bytes: offset %d, want %d", len(tail), q.NextOffset(), end+1)
		}
		mustClose(t, q)
		metatest.OverwriteFile(t, fsys, path, whole)
	}
}

// A changed byte that is followed by valid batches is corruption and not a torn tail, so nothing is truncated.
func TestCorruptMiddle(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	for n := range 5 {
		mustPropose(t, q, metatest.TopicRecords(n)...)
	}
	mustClose(t, q)
	path := filepath.Join(metatest.LogDir(dir), segmentName(0))
	for _, position := range []int64{8, 11, 30, 80, 150, 300} {
		before, err := vfs.ReadFile(fsys, path, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		overwrite(t, fsys, path, position, []byte{before[position] ^ 0x55})
		_, err = Open(options(fsys, dir))
		if corrupt := (*metalog.CorruptError)(nil); !errors.As(err, &corrupt) || corrupt.Path != path || corrupt.Position > position {
			t.Errorf("byte %d changed: got %v, want a metalog.CorruptError for a batch at or before it", position, err)
		}
		if after, _ := vfs.ReadFile(fsys, path, 1<<20); len(after) != len(before) {
			t.Errorf("the file was truncated from %d to %d bytes", len(before), len(after))
		}
		metatest.OverwriteFile(t, fsys, path, before)
	}
}

func TestWriteError(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	o := options(fsys, dir)
	failed := make(chan error, 1)
	o.OnFailure = func(err error) { failed <- err }
	q := mustOpen(t, o)
	mustPropose(t, q, metatest.TopicRecords(1)...)
	state := metatest.StateOf(q.Image())
	broken := errors.New("the disk is gone")
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, logSuffix) {
			return broken
		}
		return nil
	})
	if _, err := propose(context.Background(), q, metatest.TopicRecords(2)); !errors.Is(err, broken) {
		t.Errorf("got %v, want the disk's error", err)
	}
	if err := <-failed; !errors.Is(err, broken) {
		t.Errorf("OnFailure got %v", err)
	}
	fsys.SetHook(nil)
	if _, err := propose(context.Background(), q, metatest.TopicRecords(3)); !errors.Is(err, broken) {
		t.Errorf("after the failure: got %v, want the disk's error", err)
	}
	if !slices.Equal(metatest.StateOf(q.Image()), state) {
		t.Error("the image has changed")
	}
	q.Close()
	q = mustOpen(t, o)
	mustPropose(t, q, metatest.TopicRecords(3)...)
}

// Whichever file operation fails, Open succeeds or returns that error.
func TestOpenErrors(t *testing.T) {
	broken := errors.New("the disk is gone")
	for fail := range 40 {
		fsys, dir := metatest.MemDir(t)
		metatest.CopyIn(t, fsys, dir, filepath.Join(goldenDir, "kafka-3.9.1-kraft"))
		var n int
		var mu sync.Mutex
		fsys.SetHook(func(vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			n++
			if n > fail {
				return broken
			}
			return nil
		})
		q, err := Open(options(fsys, dir))
		if err == nil {
			q.Close() // fails too, because the hook is still set
			continue
		}
		if !errors.Is(err, broken) {
			t.Errorf("operation %d fails: got %v", fail, err)
		}
	}
}

// An idle quorum writes nothing.
func TestIdle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		synctest.Wait()
		end := q.NextOffset()
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if got := q.NextOffset(); got != end {
			t.Errorf("a day of idling moves the log from %d to %d", end, got)
		}
		mustPropose(t, q, metatest.TopicRecords(1)...)
		mustClose(t, q)
	})
}

func BenchmarkOpen(b *testing.B) {
	b.Run("empty", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			dir := b.TempDir()
			b.StartTimer()
			q, err := Open(options(vfs.OS, dir))
			if err != nil {
				b.Fatal(err)
			}
			b.StopTimer()
			mustClose(b, q)
			b.StartTimer()
		}
	})
	for _, topics := range []int{1, 1000} {
		b.Run(fmt.Sprintf("topics=%d", topics), func(b *testing.B) {
			dir := b.TempDir()
			q := mustOpen(b, options(vfs.OS, dir))
			var records []metadata.Record
			for n := range topics {
				records = append(records, metatest.TopicRecords(n)...)
			}
			mustPropose(b, q, records...)
			mustClose(b, q)
			for b.Loop() {
				q, err := Open(options(vfs.OS, dir))
				if err != nil {
					b.Fatal(err)
				}
				b.StopTimer()
				mustClose(b, q)
				b.StartTimer()
			}
		})
	}
}

// BenchmarkReadSnapshot loads 100,000 partitions of three replicas, ten to a topic.
func BenchmarkReadSnapshot(b *testing.B) {
	o := options(vfs.OS, b.TempDir())
	q := mustOpen(b, o)
	var records []metadata.Record
	for n := range 10_000 {
		t, replicas := metatest.TopicRecords(n)[0].(*metadata.TopicRecord), []int32{1, 2, 3}
		records = append(records, t)
		for p := range int32(10) {
			records = append(records, &metadata.PartitionRecord{TopicID: t.TopicID, PartitionID: p, Replicas: replicas, ISR: replicas, Leader: 1, Directories: make([]uuid.UUID, 3)})
		}
	}
	mustPropose(b, q, records...)
	q.maybeSnapshot()
	mustClose(b, q)
	for b.Loop() {
		q, err := Read(o)
		if err != nil || q.Image().NumPartitions() != 100_000 || q.snapshots.Newest().Index == 0 {
			b.Fatal("not loaded from a snapshot: ", err)
		}
		mustClose(b, q)
	}
}

func BenchmarkPropose(b *testing.B) {
	q := mustOpen(b, options(vfs.OS, b.TempDir()))
	value := "1"
	for b.Loop() {
		mustPropose(b, q, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "k", Value: &value})
	}
	runtime.KeepAlive(q)
}

// BenchmarkProposeTogether measures one change while 16 callers propose concurrently.
func BenchmarkProposeTogether(b *testing.B) {
	q := mustOpen(b, options(vfs.OS, b.TempDir()))
	b.SetParallelism(max(1, 16/runtime.GOMAXPROCS(0)))
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := propose(b.Context(), q, []metadata.Record{&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "k", Value: new("1")}}); err != nil {
				b.Error(err)
			}
		}
	})
}

// raft panics if it cannot read an entry that existed at startup, and it may read the last ones after Open has
// returned. They must therefore stay cached.
func TestReadNothingAfterOpen(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	for range 3 { // each startup writes a LeaderChange batch
		mustClose(t, mustOpen(t, options(fsys, dir)))
	}
	q := mustOpen(t, options(fsys, dir))
	fsys.SetHook(func(op vfs.Op) error { return errors.New("the disk is gone") })
	defer fsys.SetHook(nil)
	last, _ := q.log.LastIndex()
	for index := q.machine.replayed + 1; index < last; index++ {
		if err := q.log.GetLog(index, new(raft.Log)); err != nil {
			t.Errorf("entry %d: %v", index, err)
		}
	}
	if last < q.machine.replayed+3 {
		t.Errorf("%d entries after the last command, want 3", last-q.machine.replayed)
	}
}

// Only the end offset of the last shutdown is kept.
func TestOnlyLastEndIsKept(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	for n := range 3 {
		q, err := Open(options(fsys, dir))
		if err != nil {
			t.Fatal(err)
		}
		mustPropose(t, q, metatest.TopicRecords(n)...)
		end := q.log.NextOffset()
		mustClose(t, q)
		got := metatest.Names(t, fsys, dir, checkpoint.ProducersSuffix)
		if at, ok := checkpoint.ParseProducersName(got[0]); len(got) != 1 || !ok || at < end {
			t.Errorf("startup %d: got %v, want one of %d", n, got, end)
		}
	}
}

// The logger may be nil.
func TestNoLogger(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	o := options(fsys, dir)
	o.Logger = nil
	mustPropose(t, mustOpen(t, o), metatest.TopicRecords(1)...)
}

const logSuffix = string(segment.LogFile)

func segmentName(base int64) string { return segment.Name(base, segment.LogFile, "") }

func segmentBase(name string) int64 {
	base, _, _, _ := segment.ParseName(name)
	return base
}

// A snapshot can be requested again while the previous one is being taken. If nothing was applied meanwhile, the
// second request is ignored: the log no longer has the entry at which that snapshot would end.
func TestSnapshotIsNotRepeated(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	var log lockedLog
	o := options(fsys, dir)
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	q := mustOpen(t, o)
	for n := range 2 {
		mustPropose(t, q, metatest.TopicRecords(n)...)
		q.maybeSnapshot()
		q.maybeSnapshot()
		if got := q.snapshots.Newest().End.Offset; got != q.NextOffset() || log.String() != "" {
			t.Fatalf("the snapshot ends at %d, want %d and an empty log:\n%s", got, q.NextOffset(), log.String())
		}
	}
}
