package reader

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fixture is a tiered partition in virtual time.
type fixture struct {
	*testing.T
	*Reader
	store  *storetest.Store
	source Source
	log    *commitlog.Log
	epoch  int32
	woken  chan struct{}
	logged bytes.Buffer
	ids    int
	seqs   map[int64]int32
}

func testSettings() Settings {
	return Settings{MaxWait: 500 * time.Millisecond, LookupTimeout: time.Minute, BytesPerSecond: math.MaxInt64, Reads: 10}
}

// inLayouts runs a test with checksums, and in the layout that has none.
func inLayouts(t *testing.T, test func(*fixture)) {
	t.Run("aiven", func(t *testing.T) { run(t, remote.Options{ChunkSize: 100, Compress: true}, test) })
	t.Run("local", func(t *testing.T) { run(t, remote.Options{Layout: remote.Local}, test) })
}

func run(t *testing.T, o remote.Options, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: storetest.New(), woken: make(chan struct{}, 1), seqs: map[int64]int32{}}
		storage, err := remote.New(f.store, o)
		f.must(err)
		defer storage.Close()
		f.Reader = New(storage, catalog.NewMemory(), testSettings(), slog.New(slog.NewTextHandler(&f.logged, nil)))
		defer f.Close()
		f.log = f.newLog()
		f.source = Source{Topic: "t", TopicID: uuid.UUID{1}, Log: f.log, Wake: func() {
			select {
			case f.woken <- struct{}{}:
			default:
			}
		}}
		test(f)
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) newLog() *commitlog.Log {
	c := commitlog.DefaultConfig()
	c.Tiered, c.RetentionMs, c.LocalRetentionMs, c.LocalRetentionBytes = true, -1, -1, 0
	log, err := commitlog.Open(commitlog.Options{
		FS: vfs.NewMem(), Dir: "t-0", Partition: topic.Partition{Topic: "t"}, TopicID: uuid.UUID{1}, Config: c, Now: time.Now,
		Logger: slog.New(slog.DiscardHandler),
	})
	f.must(err)
	f.Cleanup(func() { log.Close() })
	return log
}

// write appends the steps of a script: "|" rolls, "e" starts an epoch, "t7", "a7" and "c7" are a record, an abort marker
// and a commit marker of producer 7, "@9" is a record with the timestamp 9, and any other word is the value of a record.
func (f *fixture) write(log *commitlog.Log, script string) {
	f.Helper()
	for step := range strings.FieldsSeq(script) {
		var n int64
		fmt.Sscan(step[1:], &n)
		var set []byte
		o := commitlog.AppendOptions{Origin: record.Client, Commits: true}
		r := record.Record{Timestamp: 1, Value: []byte(step)}
		var b record.BuilderOptions
		switch {
		case step == "|":
			f.must(log.Roll())
			continue
		case step == "e":
			f.epoch++
			continue
		case n > 0 && step[0] == '@':
			r.Timestamp = n
		case n > 0 && step[0] == 't':
			b = record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: n, BaseSequence: f.seqs[n]}}
			f.seqs[n]++
		case n > 0:
			marker := record.EndTxn{Type: record.ControlAbort, ProducerID: n, Timestamp: 1}
			if step[0] == 'c' {
				marker.Type = record.ControlCommit
			}
			set, o.Origin = record.EndTxnMarker(marker), record.Coordinator
		}
		if set == nil {
			set = logtest.Batch(f, b, r)
		}
		_, err := log.AppendAsLeader(set, f.epoch, o)
		f.must(err)
	}
}

// upload uploads the sealed segments of a log.
func (f *fixture) upload(log *commitlog.Log) (list []remote.Segment) {
	f.Helper()
	for {
		u, err := log.NextUpload(f.Context(), log.TieredEnd()+1, time.Now())
		f.must(err)
		if u == nil {
			return list
		}
		f.ids++
		s := u.Segment
		s.ID = uuid.UUID{2, byte(f.ids), byte(f.ids >> 8)}
		s.Custom, err = f.storage.Upload(f.Context(), &s, u.Files)
		u.Release()
		f.must(err)
		f.must(f.catalog.AddFinished(f.Context(), s))
		log.SetTieredEnd(s.End)
		list = append(list, s)
	}
}

// tier writes a script, uploads the sealed segments and deletes them locally.
func (f *fixture) tier(script string) []remote.Segment {
	f.Helper()
	f.write(f.log, script)
	list := f.upload(f.log)
	f.deleteLocal()
	return list
}

func (f *fixture) deleteLocal() {
	f.Helper()
	_, err := f.log.DeleteOldSegments(hold.Unchecked(), time.Now())
	f.must(err)
	if f.log.Offsets().LocalStart() != f.log.TieredEnd()+1 {
		f.Fatalf("the local log starts at %d, and the tiered end is %d", f.log.Offsets().LocalStart(), f.log.TieredEnd())
	}
}

// fetch reads and waits like a fetch without a time limit.
func (f *fixture) fetch(q Query) (set []byte, aborted []segment.AbortedTxn, _ error) {
	for {
		read, err := f.Read(f.source, q)
		if err == ErrPending {
			<-f.woken
			continue
		}
		set = make([]byte, read.Slice.Size())
		read.Slice.ReadAt(set, 0)
		read.Slice.Release()
		return set, read.Aborted, err
	}
}

// consume returns the values that a consumer gets from an offset on, until the end of the log or an error.
func (f *fixture) consume(offset int64, maxBytes int, isolation commitlog.Isolation) (string, error) {
	var values []string
	for offset < f.log.Offsets().Limit(isolation) {
		set, aborted, err := f.fetch(Query{offset, maxBytes, isolation, segment.WholeFirst})
		if err != nil {
			return strings.Join(values, " "), err
		}
		if len(set) == 0 {
			f.Fatalf("no records at offset %d", offset)
		}
		for b, err := range record.Batches(set) {
			if err != nil {
				break
			}
			offset = b.NextOffset()
			hidden := b.IsControl()
			for _, t := range aborted {
				hidden = hidden || t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() < t.LastOffset
			}
			for r, err := range b.Records() {
				f.must(err)
				if !hidden {
					values = append(values, string(r.Value))
				}
			}
		}
	}
	return strings.Join(values, " "), nil
}

// want checks what consumers with several limits get.
func (f *fixture) want(offset int64, isolation commitlog.Isolation, want string) {
	f.Helper()
	for _, maxBytes := range []int{1, 150, 1 << 20} {
		if got, err := f.consume(offset, maxBytes, isolation); got != want || err != nil {
			f.Fatalf("from offset %d with %d bytes: got %q, %v; want %q", offset, maxBytes, got, err, want)
		}
	}
}

func (f *fixture) wantLookup(timestamp, want int64) {
	f.Helper()
	got, ok, err := f.Lookup(f.Context(), f.source, commitlog.LookupRequest{Timestamp: timestamp})
	if !ok {
		got.Offset = -1
	}
	if got.Offset != want || err != nil {
		f.Errorf("lookup of %d: got offset %d, %v; want %d", timestamp, got.Offset, err, want)
	}
}
