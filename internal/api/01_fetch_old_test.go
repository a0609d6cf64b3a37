package api

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// A short range is converted up front, unless too much of the response already was. Otherwise only its size is
// announced, and its messages are converted while they are sent.
func TestOldFetchConvertsAhead(t *testing.T) {
	n := oldLog(t, 2)
	c := n.client()
	for range 10 {
		c.produce(9, 1, 0, logtest.Values(t, record.BuilderOptions{}, strings.Repeat("x", 10_000)))
	}
	log := n.Logs.Log(topic.Partition{Topic: "t"})
	f := func(bytes, ready int, streamed bool) {
		t.Helper()
		read, err := log.Read(0, bytes, commitlog.ReadUncommitted, segment.WholeFirst)
		if err != nil {
			t.Fatal(err)
		}
		o := oldRecords{conversions: n.conversions, batches: batchReader{slice: read.Slice}, converter: record.DownConverter{Magic: 1}}
		defer o.Release()
		if err := o.begin(fetchSizeMax, ready); err != nil || o.streamed() != streamed || o.Size() == 0 {
			t.Errorf("%d bytes with %d already converted: size %d, streamed %v, %v", bytes, ready, o.Size(), o.streamed(), err)
		}
	}
	f(20_000, 0, false)
	f(20_000, oldReadyMax-1, false)
	f(20_000, oldReadyMax, true)
	f(100_000, 0, true)
	f(100_000, oldReadyMax, true)
}

// An old fetch waits for more records only if it skipped markers and no partition has records or an error to return.
func TestOldFetchOfTwoPartitions(t *testing.T) {
	n := oldLog(t, 2)
	onlyMarkers, err := n.Replicas.Partition(topic.Partition{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	commit := record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, ProducerID: 9, Timestamp: time.Now().UnixMilli()})
	if _, err := onlyMarkers.Append(commit, replica.AppendOptions{Origin: record.Coordinator, LeaderEpoch: replica.NoEpoch}); err != nil {
		t.Fatal(err)
	}
	n.client().produce(9, 1, 1, logtest.Values(t, record.BuilderOptions{}, "v"))

	f := func(name string, wantRetry bool, partitions ...replica.FetchPartition) {
		t.Helper()
		work := &fetchWork{s: n.Server, version: 2}
		work.req.MaxBytes = 1 << 20
		for i := range partitions {
			p := &partitions[i]
			p.Name, p.MaxBytes, p.LeaderEpoch, p.LastFetchedEpoch = []byte("t"), 1<<20, replica.NoEpoch, -1
			work.refs = append(work.refs, p)
		}
		if err := n.Replicas.Fetch(t.Context(), &work.req, work.refs); err != nil {
			t.Fatal(err)
		}
		if got := work.convertAll(t.Context()); got != wantRetry {
			t.Errorf("%s: got retry %v, want %v", name, got, wantRetry)
		}
		for i := range work.old {
			work.old[i].Release()
		}
	}
	at := func(index int32, offset int64) (p replica.FetchPartition) {
		p.Index, p.Offset = index, offset
		return p
	}
	markers, records, atEnd, outOfRange := at(0, 0), at(1, 0), at(1, 1), at(1, 9)
	f("markers, then nothing", true, markers, atEnd)
	f("markers, then records", false, markers, records)
	f("records, then markers", false, records, markers)
	f("markers, then an error", false, markers, outOfRange)
	f("an error, then markers", false, outOfRange, markers)
	f("nothing was skipped", false, at(0, 1), atEnd)
}

// An old fetch reads a second time only if records can be returned. If they were deleted after the first read, the
// partition gets that error.
func TestOldFetchSecondRead(t *testing.T) {
	n := oldLog(t, 2)
	n.client().produce(9, 1, 0, logtest.Values(t, record.BuilderOptions{}, "a", "b"))
	partition, err := n.Replicas.Partition(topic.Partition{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	log := n.Logs.Log(partition.ID())
	first := replica.FetchPartition{Name: []byte("t"), Offset: 2, LeaderEpoch: replica.NoEpoch, LastFetchedEpoch: -1}
	err = n.Replicas.Fetch(t.Context(), &replica.FetchRequest{}, []*replica.FetchPartition{&first})
	if err != nil || first.Result.Err != nil {
		t.Fatal(err, first.Result.Err)
	}
	f := func(name string, offset int64, maxBytes int, wantRecords bool, wantErr error) {
		t.Helper()
		p := first
		p.Offset, p.MaxBytes = offset, maxBytes
		got := new(fetchWork).readBatch(log, &p)
		defer p.Result.Read.Slice.Release()
		if got != wantRecords || !errors.Is(p.Result.Err, wantErr) {
			t.Errorf("%s: got records %v and error %v, want %v and %v", name, got, p.Result.Err, wantRecords, wantErr)
		}
	}
	f("a batch larger than the limit", 0, 1, true, nil)
	f("no room", 0, 0, false, nil)
	f("at the high watermark", 2, 1, false, nil)
	if _, err := partition.BeginDeleteRecords(2); err != nil {
		t.Fatal(err)
	}
	f("deleted", 0, 1, false, commitlog.ErrOffsetOutOfRange)
}
