package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	testTopicID = uuid.UUID{1, 2, 3}
	testTime    = time.UnixMilli(1_700_000_000_000)
)

// testOptions returns the options of a small log in /data/t-0, with a stopped clock.
func testOptions(fs vfs.FS) Options {
	c := DefaultConfig()
	c.IndexIntervalBytes = 200
	return Options{
		FS:        fs,
		Dir:       "/data/t-0",
		Partition: topic.Partition{Topic: "t"},
		TopicID:   testTopicID,
		Config:    c,
		Now:       func() time.Time { return testTime },
		Logger:    slog.New(slog.DiscardHandler),
	}
}

// inBackground makes tasks wait until a test runs them.
type inBackground struct{ tasks []func() }

func (b *inBackground) add(task func()) { b.tasks = append(b.tasks, task) }

func (b *inBackground) run() {
	tasks := b.tasks
	b.tasks = nil
	for _, task := range tasks {
		task()
	}
}

func openLog(t testing.TB, o Options) *Log {
	t.Helper()
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.background.Wait()
		if l.Failed() == nil {
			mustCheck(t, l)
		}
	})
	return l
}

func mustCheck(t testing.TB, l *Log) {
	t.Helper()
	if err := l.Check(); err != nil {
		t.Error(err)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A spec describes a batch.
type spec struct {
	records   int
	timestamp int64
	size      int // of each value
	producer  *record.Producer
	txn       bool
	codec     record.Codec
	tag       string
}

func (s spec) build(t testing.TB) []byte {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{Codec: s.codec, Producer: s.producer, Transactional: s.txn})
	if s.timestamp == 0 {
		s.timestamp = testTime.UnixMilli()
	}
	for i := range max(1, s.records) {
		value := append([]byte(fmt.Sprintf("%s%d", s.tag, i)), make([]byte, s.size)...)
		must(t, b.Append(record.Record{Offset: int64(i), Timestamp: s.timestamp, Key: []byte("k"), Value: value}))
	}
	return b.Build()
}

func marker(id int64, epoch int16, abort bool, coordinatorEpoch int32) []byte {
	m := record.EndTxn{Type: record.ControlCommit, ProducerID: id, ProducerEpoch: epoch, CoordinatorEpoch: coordinatorEpoch,
		Timestamp: testTime.UnixMilli()}
	if abort {
		m.Type = record.ControlAbort
	}
	return record.EndTxnMarker(m)
}

// mustAppend appends as a leader of epoch 0 and moves the high watermark along.
func mustAppend(t testing.TB, l *Log, set []byte) AppendInfo {
	t.Helper()
	info, err := l.AppendAsLeader(set, 0, AppendOptions{})
	must(t, err)
	l.SetHighWatermark(l.Offsets().End)
	return info
}

func mustMark(t testing.TB, l *Log, set []byte) AppendInfo {
	t.Helper()
	info, err := l.AppendAsLeader(set, 0, AppendOptions{Origin: record.Coordinator})
	must(t, err)
	l.SetHighWatermark(l.Offsets().End)
	return info
}

// readAll returns the values of all records in [start, limit of isolation).
func readAll(t testing.TB, l *Log, start int64, isolation Isolation) (values []string, end int64) {
	t.Helper()
	end = start
	for {
		r, err := l.Read(end, 1<<20, isolation, true)
		must(t, err)
		b := contents(t, r)
		if len(b) == 0 {
			return values, end
		}
		for batch, err := range record.Batches(b) {
			must(t, err)
			for rec, err := range batch.Records() {
				must(t, err)
				if rec.Offset >= start && !batch.IsControl() {
					values = append(values, fmt.Sprintf("%d:%s", rec.Offset, bytes.TrimRight(rec.Value, "\x00")))
				}
			}
			end = batch.NextOffset()
		}
	}
}

func contents(t testing.TB, r ReadResult) []byte {
	t.Helper()
	defer r.Slice.Release()
	b := make([]byte, r.Slice.Size())
	if _, err := r.Slice.ReadAt(b, 0); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	return b
}

// putFile creates or replaces a file without syncing it.
func putFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

// wantEpochs compares the cache with pairs of epoch and start offset.
func wantEpochs(t *testing.T, c *epoch.Cache, pairs ...int64) {
	t.Helper()
	var got []int64
	for _, e := range c.Entries() {
		got = append(got, int64(e.Epoch), e.StartOffset)
	}
	if !slices.Equal(got, pairs) {
		t.Errorf("epochs and start offsets: got %v, want %v", got, pairs)
	}
}

// applyAt applies a batch to a producer state as if it were in a log at the given offset.
func applyAt(t *testing.T, state *producer.State, offset int64, s spec) {
	b := record.Batch(s.build(t))
	b.SetBaseOffset(offset)
	state.Apply(b, segment.Place{Offset: offset})
}

func listNames(fsys vfs.FS, dir string) ([]string, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

// removeFiles removes files that may already be gone.
func removeFiles(fsys vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
