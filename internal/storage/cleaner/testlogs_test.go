package cleaner

import (
	"bytes"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestMain(m *testing.M) {
	invariant.Enable()
	goleak.VerifyTestMain(m)
}

// A testLogs implements Logs with in-memory logs.
type testLogs struct {
	t  testing.TB
	fs *vfs.Mem

	mu     sync.Mutex
	logs   map[topic.Partition]placed
	failed map[string]error
}

type placed struct {
	log *commitlog.Log
	dir string
}

func newTestLogs(t testing.TB) *testLogs {
	return &testLogs{t: t, fs: vfs.NewMem(), logs: make(map[topic.Partition]placed), failed: make(map[string]error)}
}

func (s *testLogs) Placed() iter.Seq2[*commitlog.Log, string] {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []placed
	for _, p := range s.logs {
		list = append(list, p)
	}
	return func(yield func(*commitlog.Log, string) bool) {
		for _, p := range list {
			if !yield(p.log, p.dir) {
				return
			}
		}
	}
}

func (s *testLogs) Place(p topic.Partition) (*commitlog.Log, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs[p].log, s.logs[p].dir
}

func (s *testLogs) FailSoon(dir string, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[dir] = cause
}

func (s *testLogs) failure(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed[dir]
}

// compacted returns the configuration of a topic that is cleaned as soon as anything is dirty.
func compacted() commitlog.Config {
	c := commitlog.DefaultConfig()
	c.Compact, c.Delete, c.MinCleanableRatio = true, false, 0
	return c
}

// compactedOnRequest returns the configuration of a topic that only CleanNow cleans.
func compactedOnRequest() commitlog.Config {
	c := compacted()
	c.MinCleanableRatio = 1
	return c
}

// add opens a log in a directory. The log is checked and closed when the test ends.
func (s *testLogs) add(dir string, p topic.Partition, c commitlog.Config) *commitlog.Log {
	s.t.Helper()
	must(s.t, vfs.MkdirAll(s.fs, dir, 0o755))
	l, err := commitlog.Open(commitlog.Options{
		FS: s.fs, Dir: dir + "/" + p.String(), Partition: p, TopicID: uuid.UUID{0: 1}, Config: c, Clean: true,
		Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
	must(s.t, err)
	s.mu.Lock()
	s.logs[p] = placed{l, dir}
	s.mu.Unlock()
	s.t.Cleanup(func() {
		if l.Failed() == nil {
			must(s.t, l.Check())
			must(s.t, l.Close())
		}
	})
	return l
}

func (s *testLogs) remove(p topic.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.logs, p)
}

// append appends a batch with one record and the current time. An empty value means a tombstone.
func (s *testLogs) append(l *commitlog.Log, key, value string) {
	s.t.Helper()
	r := record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	s.appendBatch(l, record.BuilderOptions{}, r)
}

func (s *testLogs) appendBatch(l *commitlog.Log, o record.BuilderOptions, r record.Record) {
	s.t.Helper()
	b := record.NewBuilder(o)
	must(s.t, b.Append(r))
	info, err := l.AppendAsLeader(b.Build(), 0, commitlog.AppendOptions{Origin: record.Client})
	must(s.t, err)
	l.SetHighWatermark(info.LastOffset + 1)
}

// fill writes each of the keys rounds times, with values of about 100 bytes, and rolls the segment.
func (s *testLogs) fill(l *commitlog.Log, keys, rounds int) {
	s.t.Helper()
	for round := range rounds {
		for k := range keys {
			s.append(l, fmt.Sprintf("k%d", k), fmt.Sprintf("%d-%d-%s", l.Offsets().End, round, strings.Repeat("x", 90)))
		}
	}
	must(s.t, l.Roll())
}

// read returns offset:key=value for every record, without the padding of the values.
func read(t testing.TB, l *commitlog.Log) (list []string) {
	t.Helper()
	for offset := l.Offsets().LogStart; ; {
		r, err := l.Read(offset, 1<<20, commitlog.ReadUncommitted, true)
		must(t, err)
		set := make([]byte, r.Slice.Size())
		if len(set) > 0 {
			_, err = r.Slice.ReadAt(set, 0)
			must(t, err)
		}
		r.Slice.Release()
		if len(set) == 0 {
			return list
		}
		for b, err := range record.Batches(set) {
			must(t, err)
			for r, err := range b.Records() {
				must(t, err)
				value, _, _ := bytes.Cut(r.Value, []byte("x"))
				list = append(list, fmt.Sprintf("%d:%s=%s", r.Offset, r.Key, value))
			}
			offset = b.NextOffset()
		}
	}
}

func keyCount(t testing.TB, l *commitlog.Log) int { return len(read(t, l)) }

// testManagerConfig returns Kafka's defaults with one thread.
func testManagerConfig() Config {
	return Config{
		Enabled: true, Threads: 1, DedupeBytes: 4 << 20, LoadFactor: 0.9, BufferBytes: 512 << 10, MaxMessageBytes: 1 << 20,
		BytesPerSecond: math.MaxFloat64, Backoff: 15 * time.Second,
	}
}

// withoutThreads returns a configuration in which only CleanNow cleans.
func withoutThreads() Config {
	c := testManagerConfig()
	c.Threads = 0
	return c
}

// slow returns a configuration in which a cleaning takes a long time.
func slow() Config {
	c := testManagerConfig()
	c.BytesPerSecond = 1000
	return c
}

// slowCleaning returns a log with 10 keys in 100 records while a throttled thread is cleaning it.
func slowCleaning(t testing.TB) (*testLogs, *commitlog.Log, *Manager) {
	t.Helper()
	s := newTestLogs(t)
	l := s.add("/a", orders0, compacted())
	s.fill(l, 10, 10)
	m := s.start(slow())
	synctest.Wait()
	if got := m.states.name(orders0); got != "cleaning" {
		t.Fatalf("state %s", got)
	}
	return s, l, m
}

// start starts a Manager that is closed when the test ends.
func (s *testLogs) start(c Config) *Manager {
	s.t.Helper()
	m := NewManager(ManagerOptions{FS: s.fs, Config: c})
	m.Start(s)
	s.t.Cleanup(m.Close)
	return m
}

func (s *testLogs) Compacted() iter.Seq2[*commitlog.Log, string] { return s.Placed() }
