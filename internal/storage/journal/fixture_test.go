package journal

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testDir = "/d"

var testTopicID = uuid.UUID{0: 1}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A fixture is a journal in memory.
type fixture struct {
	*Journal
	t    *testing.T
	fs   *vfs.Mem
	room bool

	mu       sync.Mutex
	failures []error
}

// withJournal runs a test in a bubble, with a journal of the given size.
func withJournal(t *testing.T, chunkSize, chunks int, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{t: t, fs: vfs.NewMem(), room: true}
		must(t, vfs.MkdirAll(f.fs, testDir, 0o755))
		f.Journal = New(Options{
			FS:        f.fs,
			Dir:       testDir,
			ChunkSize: chunkSize,
			Chunks:    chunks,
			Random:    rand.NewChaCha8([32]byte{}),
			Times:     new(metrics.Histogram),
			HasRoom:   func(int64) bool { return f.room },
			OnFailure: func(err error) {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.failures = append(f.failures, err)
			},
		})
		defer synctest.Wait()
		defer f.Abandon()
		test(f)
	})
}

// A testLog is a log of one segment, which syncs itself if the journal does not take its batches.
type testLog struct {
	f       *fixture
	member  *Member
	segment *segment.Segment
	bytes   []byte
	next    int64

	mu       sync.Mutex
	durable  int64
	ownSyncs int
	syncErr  error
}

func logDir(i int) string { return filepath.Join(testDir, partitionOf(i).String()) }

func partitionOf(i int) topic.Partition { return topic.Partition{Topic: "t", Partition: int32(i)} }

func segmentPath(i int) string { return filepath.Join(logDir(i), segment.Name(0, segment.LogFile, "")) }

func (f *fixture) log(i int) *testLog {
	must(f.t, vfs.MkdirAll(f.fs, logDir(i), 0o755))
	s, err := segment.Create(f.fs, logDir(i), 0, segment.Config{IndexIntervalBytes: 1 << 30}, time.Now())
	must(f.t, err)
	f.t.Cleanup(s.Abandon)
	must(f.t, checkpoint.WritePartitionMetadata(f.fs, filepath.Join(logDir(i), checkpoint.PartitionMetadataFile), testTopicID))
	l := &testLog{f: f, segment: s}
	l.member = f.Join(partitionOf(i), l)
	return l
}

func batchAt(t testing.TB, offset int64, value string) record.Batch {
	return logtest.Batch(t, record.BuilderOptions{BaseOffset: offset}, record.Record{Timestamp: 1, Value: []byte(value)})
}

func (l *testLog) append(value string) *testLog {
	b := batchAt(l.f.t, l.next, value)
	must(l.f.t, l.segment.Append(b))
	l.bytes = append(l.bytes, b...)
	l.next++
	return l
}

// commit makes the batches of logs durable in one group.
func (f *fixture) commit(logs ...*testLog) {
	var together Together
	for _, l := range logs {
		f.Commit(l.member, &together)
	}
	together.Start()
	synctest.Wait()
}

func (l *testLog) Unsynced() (Span, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Span{TopicID: testTopicID, Segment: l.segment, From: l.durable, To: l.segment.Size()}, true
}

func (l *testLog) Committed(s *Span, durable bool) {
	if !durable && l.SyncRecords() != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable = s.To
	if !durable {
		l.ownSyncs++
	}
}

func (l *testLog) SyncRecords() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.syncErr != nil {
		return l.syncErr
	}
	return l.segment.Flush()
}

// read returns the content of a file, or nil if it does not exist.
func read(t testing.TB, fsys vfs.FS, path string) []byte {
	t.Helper()
	b, err := vfs.ReadFile(fsys, path, 1<<30)
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return b
}

func write(t testing.TB, fsys vfs.FS, path string, b []byte) {
	t.Helper()
	must(t, vfs.WriteFileAtomic(fsys, path, b))
}

func replay(t testing.TB, fsys vfs.FS) Result {
	t.Helper()
	r, err := Replay(fsys, testDir, time.Now())
	must(t, err)
	if len(read(t, fsys, pathIn(testDir))) > headerSize {
		t.Error("the journal has entries after its replay")
	}
	return r
}

// wantSurvival checks that the logs have all their batches after a power loss, a replay and another power loss.
func (f *fixture) wantSurvival(logs ...*testLog) Result {
	f.t.Helper()
	disk := f.fs.CrashClone(nil)
	r := replay(f.t, disk)
	if r.Corruption != nil || len(r.SetAside) > 0 {
		f.t.Errorf("the replay has found %+v", r)
	}
	disk = disk.CrashClone(nil)
	for _, l := range logs {
		if got := read(f.t, disk, l.segment.Path(segment.LogFile)); !bytes.Equal(got, l.bytes) {
			f.t.Errorf("acknowledged records are lost: %v has %d bytes, want %d", l.member.partition, len(got), len(l.bytes))
		}
	}
	return r
}
