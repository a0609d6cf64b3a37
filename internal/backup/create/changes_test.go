package create_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// duringSlowBackup takes a backup that needs about a minute, and calls step with a rising number every five seconds meanwhile.
func (f *fixture) duringSlowBackup(step func(n int)) {
	f.Helper()
	f.createTopic("a-large", 4)
	for n := range int32(120) {
		must(f.client.ProduceSync(f.Context(), &kgo.Record{Topic: "a-large", Partition: n % 4, Value: make([]byte, 1000)}).First())
	}
	done := make(chan *create.Result)
	go func() { done <- must(f.backUp(f.Context(), create.Options{BytesPerSecond: 2000})) }()
	for n := 0; ; n++ {
		select {
		case result := <-done:
			if result.State != archive.Complete || n < 5 {
				f.Fatalf("after %d steps, the backup lacks %v", n, result.Unread)
			}
			return
		case <-time.After(5 * time.Second):
			step(n)
		}
	}
}

// A processor deletes its input once it has written the result, as Kafka Streams does.
func TestPurgedRecordsAreInTheResults(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("input", 1)
		f.createTopic("results", 1)
		f.produce("input", "0=x")
		f.duringSlowBackup(func(n int) {
			f.produce("input", fmt.Sprint(n+1, "=x"))
			f.produce("results", fmt.Sprint(n, "=x"))
			must(f.admin.DeleteRecords(f.Context(), kadm.Offsets{"input": {0: {Topic: "input", At: int64(n + 1)}}}))
		})
		all := append(f.committed("results"), f.committed("input")...)
		for n := range must(f.repo.Choose(f.Context(), archive.Selection{})).Partition("input", 0).End {
			if !slices.Contains(all, fmt.Sprint(n, "=x")) {
				t.Errorf("record %d is neither unread nor in the results: %v", n, all)
			}
		}
	})
}

// Each time that the backup has stored an object, the records that it has not read yet are deleted, and others are written.
func TestRecordsPurgedAfterTheCut(t *testing.T) {
	for purges, want := range map[int]archive.State{12: archive.Complete, 1000: archive.Partial} {
		run(t, 1, func(f *fixture) {
			f.createTopic("input", 8)
			write := func() {
				for p := range int32(8) {
					must(f.client.ProduceSync(f.Context(), &kgo.Record{Topic: "input", Partition: p}).First())
				}
			}
			write()
			purging := make(chan struct{}, 1)
			f.repo = must(archive.Open(archive.Options{URL: "s3://bucket", Store: watchedStore{f.store, func() {
				time.Sleep(time.Second) // all four workers have fetched by then, so each round has four purges
				purging <- struct{}{}
				defer func() { <-purging }()
				purges--
				if purges >= 0 {
					must(f.admin.DeleteRecords(f.Context(), must(f.admin.ListEndOffsets(f.Context(), "input")).Offsets()))
					write()
				}
			}}}))
			result := must(f.backUp(f.Context(), create.Options{}))
			if result.State != want || want == archive.Partial && !strings.Contains(result.Unread[0].Reason, "deleted before") {
				t.Errorf("the backup is %s and lacks %v, want %s", result.State, result.Unread, want)
			}
		})
	}
}

// A watchedStore calls a function before it stores a data object.
type watchedStore struct {
	*storetest.Store
	onData func()
}

func (s watchedStore) Put(ctx context.Context, key string, r io.ReaderAt, size int64) error {
	if strings.HasPrefix(key, "data/") {
		s.onData()
	}
	return s.Store.Put(ctx, key, r, size)
}

func TestTopicDeletedDuringBackup(t *testing.T) {
	run(t, 1, func(f *fixture) {
		for _, name := range []string{"deleted", "recreated"} {
			f.createTopic(name, 1)
			f.produce(name, "old=1")
		}
		f.duringSlowBackup(func(n int) {
			if n == 0 {
				must(f.admin.DeleteTopics(f.Context(), "deleted", "recreated"))
				f.createTopic("recreated", 1)
				must(f.admin.AlterTopicConfigs(f.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "a-large"))
			}
		})
		f.want("recreated")
		s := must(f.repo.Choose(f.Context(), archive.Selection{}))
		if got := s.Topic("a-large").Configs["retention.ms"]; got != "-1" {
			t.Errorf("got retention.ms=%s, want the value at the end of the backup", got)
		}
		if s.Topic("deleted") != nil || !slices.Contains(s.Notes, "topic deleted was deleted during the backup") {
			t.Errorf("got the topic %v and the notes %q", s.Topic("deleted"), s.Notes)
		}
	})
}

func TestSmallObjectsAreMerged(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("events", 1)
		var all []string
		for n := range 60 {
			all = append(all, fmt.Sprint(n, "=x"))
			f.produce("events", all[n])
			f.mustBackUp()
			objects := f.objects("events")
			if len(objects) > 8 {
				t.Fatalf("backup %d has %d objects", n, len(objects))
			}
			if n == 30 { // a merge finds the corruption
				must(0, f.store.Put(f.Context(), objects[0].Key, bytes.NewReader(make([]byte, objects[0].Size)), objects[0].Size))
			}
		}
		f.want("events", all...)
	})
}

func TestErasedKeyLeavesTheNextBackup(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("table", 1, "cleanup.policy=compact", "segment.ms=10000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0.01")
		f.produce("table", "erased=1", "erased", "kept=1")
		f.mustBackUp()
		if idle := f.mustBackUp(); idle.Written > 0 {
			t.Errorf("a backup before the compaction wrote %d bytes", idle.Written)
		}
		for i := range 3 {
			time.Sleep(20 * time.Second)
			f.produce("table", fmt.Sprintf("later%d=1", i))
		}
		f.mustBackUp()
		f.want("table", "kept=1", "later0=1", "later1=1", "later2=1")
	})
}
