package replica

import (
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestManagerDefaults(t *testing.T) {
	m := NewManager(Options{})
	if m.o.Logger == nil || m.o.LagTimeMaxMs != 30_000 {
		t.Errorf("got %+v", m.o)
	}
	logger := slog.New(slog.DiscardHandler)
	if m = NewManager(Options{Logger: logger, LagTimeMaxMs: 7}); m.o.Logger != logger || m.o.LagTimeMaxMs != 7 {
		t.Errorf("got %+v", m.o)
	}
}

// producerSet returns a batch of an idempotent producer.
func producerSet(t *testing.T, transactional bool, sequence int32, value string) []byte {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{
		Producer: &record.Producer{ID: 7, BaseSequence: sequence}, Transactional: transactional,
	})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(value)}); err != nil {
		t.Fatal(err)
	}
	return b.Build()
}

// An append wakes readers if consumers or followers can see new records. A duplicate wakes none.
func TestAppendWakesReaders(t *testing.T) {
	f := func(name string, p *Partition, b []byte, want bool) {
		t.Helper()
		more := false
		op := purgatory.NewCallback(func() { more = true })
		op.Watch(&p.fetches[commitlog.ReadLogEnd])
		defer op.Stop()
		_, err := p.Append(b, client)
		if err != nil || more != want {
			t.Errorf("%s: got more=%v, %v, want %v", name, more, err, want)
		}
	}
	b := newTestManager(t, nil)
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	p := b.partition("t")
	f("alone", p, producerSet(t, false, 0, "a"), true)
	f("a duplicate", p, producerSet(t, false, 0, "a"), false)
	f("alone again", p, producerSet(t, false, 1, "b"), true)

	_, p, _ = led(t, testNode, 2, 3)
	f("followed", p, producerSet(t, false, 0, "a"), true)
	if got := p.log.Load().Offsets().HighWatermark; got != 0 {
		t.Errorf("the high watermark is %d although no follower has fetched", got)
	}
}

// A commit marker makes the records before it readable, so it wakes fetches that wait for more bytes than its own size.
func TestMarkerWakes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newTestManager(t, nil)
		b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
		p := b.partition("t")
		if _, err := p.Append(producerSet(t, true, 0, string(make([]byte, 2000))), client); err != nil {
			t.Fatal(err)
		}
		f := &FetchPartition{Name: []byte("t"), LeaderEpoch: NoEpoch, LastFetchedEpoch: -1, MaxBytes: 9000}
		done := make(chan time.Duration)
		before := time.Now()
		go func() {
			req := &FetchRequest{MinBytes: 1500, MaxWait: time.Minute, MaxBytes: 9000, Isolation: commitlog.ReadCommitted}
			if err := b.Fetch(t.Context(), req, []*FetchPartition{f}); err != nil {
				t.Error(err)
			}
			done <- time.Since(before)
		}()
		time.Sleep(time.Second)
		marker := record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, ProducerID: 7, Timestamp: time.Now().UnixMilli()})
		if _, err := p.Append(marker, AppendOptions{Origin: record.Coordinator, LeaderEpoch: NoEpoch}); err != nil {
			t.Fatal(err)
		}
		if got := <-done; got != time.Second {
			t.Errorf("the fetch ended after %v", got)
		}
		f.Result.Read.Slice.Release()
	})
}

// Records are deleted up to the high watermark at most.
func TestDeleteRecordsLimits(t *testing.T) {
	b := newTestManager(t, nil)
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	p := b.partition("t")
	mustAppend(t, p, "a", "b", "c")
	f := func(offset int64, want error, low int64) {
		t.Helper()
		got, err := p.DeleteRecords(t.Context(), offset, time.Now())
		wantError(t, err, want)
		if err == nil && got != low {
			t.Errorf("offset %d: low watermark %d, want %d", offset, got, low)
		}
	}
	f(-2, commitlog.ErrOffsetOutOfRange, 0)
	f(math.MinInt64, commitlog.ErrOffsetOutOfRange, 0)
	f(4, commitlog.ErrOffsetOutOfRange, 0)
	f(0, nil, 0)
	f(1, nil, 1)
	f(0, nil, 1)
	f(3, nil, 3)
	f(HighWatermark, nil, 3)
}

// Metadata that matches the current state is not reported as a change.
func TestUnchangedMetadata(t *testing.T) {
	b := newTestManager(t, nil)
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	p := b.partition("t")
	mp := b.img.Topic("t").Partitions[0]
	if p.applyMetadata(mp, testNode) {
		t.Error("unchanged metadata was reported as a change")
	}
	later := *mp
	later.PartitionEpoch++
	if !p.applyMetadata(&later, testNode) {
		t.Error("a later partition epoch was not reported as a change")
	}
}

// ReplaceLog keeps the current log if open returns none. A new log accepts appends as the leader's.
func TestReplaceLog(t *testing.T) {
	b := newTestManager(t, nil)
	one := []int32{testNode}
	b.create("t", 1, testNode, one, one)
	b.create("u", 2, testNode, one, one)
	p := b.partition("t")
	before, other := p.log.Load(), b.partition("u").log.Load()
	f := func(give *commitlog.Log, fail error, want *commitlog.Log) {
		t.Helper()
		wantError(t, p.ReplaceLog(func() (*commitlog.Log, error) { return give, fail }), fail)
		if p.log.Load() != want {
			t.Errorf("the partition has the wrong log")
		}
	}
	f(nil, nil, before)
	f(nil, ErrOffline, before)
	f(other, nil, other)
	mustAppend(t, p, "v")
}

// recordFetch reports what a follower's fetch changed. A rejected fetch changes nothing.
func TestRecordFetch(t *testing.T) {
	_, p, _ := led(t, testNode, 2, 3)
	mustAppend(t, p, "a", "b")
	f := func(id int32, offset, logStart int64, wantErr error, low, changed bool) {
		t.Helper()
		log, s, err := p.leading(NoEpoch)
		if err != nil {
			t.Fatal(err)
		}
		fetch := FollowerFetch{ID: id, BrokerEpoch: NoBrokerEpoch, Offset: offset, LogStart: logStart}
		gotLow, gotChanged, _, err := p.recordFetch(log, s, fetch, 2)
		wantError(t, err, wantErr)
		if gotLow != low || gotChanged != changed {
			t.Errorf("broker %d at %d from %d: low %v, changed %v", id, offset, logStart, gotLow, gotChanged)
		}
	}
	f(9, 1, 0, ErrNotLeaderOrFollower, false, false)
	f(2, 1, 0, nil, false, true)
	f(2, 1, 0, nil, false, false)
	f(3, 2, 0, nil, true, true) // now all log start offsets are known to be 0
	f(3, 2, 0, nil, false, false)
	f(2, 2, 0, nil, false, true)
}

// The controller's response resolves the pending change even if the ISR stays the same. Metadata that arrives later
// with the same partition epoch is still applied.
func TestISRResponseInTheSameEpoch(t *testing.T) {
	c := newCluster(3)
	c.change(func(p *metadata.Partition) { p.Leader, p.Replicas, p.ISR = 1, []int32{1, 2, 3}, []int32{1, 2} })
	n := c.nodes[1]
	n.learn()
	s := n.state.propose([]int32{1}, false, n.view())
	f := func(name string, a ISRResponse, taken bool) {
		t.Helper()
		next, again := s.ApplyISRResponse(s.Pending, &a)
		if again || (next.Pending == nil) != taken {
			t.Errorf("%s: pending %v, again %v", name, next.Pending, again)
		}
	}
	leader, partition := s.LeaderEpoch, s.PartitionEpoch
	f("the same", ISRResponse{ISR: []int32{1, 2}, LeaderEpoch: leader, PartitionEpoch: partition}, true)
	f("later", ISRResponse{ISR: []int32{1}, LeaderEpoch: leader, PartitionEpoch: partition + 1}, true)
	f("earlier", ISRResponse{ISR: []int32{1}, LeaderEpoch: leader, PartitionEpoch: partition - 1}, false)
	f("of another leader", ISRResponse{ISR: []int32{1}, LeaderEpoch: leader + 1, PartitionEpoch: partition + 1}, false)

	applied, _ := s.ApplyISRResponse(s.Pending, &ISRResponse{ISR: []int32{1}, LeaderEpoch: leader, PartitionEpoch: partition + 1})
	same := &metadata.Partition{Leader: 1, LeaderEpoch: leader, PartitionEpoch: partition + 1, Replicas: []int32{1, 3}, ISR: []int32{1}}
	if next := applied.Next(same, 1, n.view()); len(next.Replicas()) != 2 {
		t.Errorf("metadata with the same epoch was not applied: replicas %v", next.Replicas())
	}
	before := &metadata.Partition{Leader: 1, LeaderEpoch: leader, PartitionEpoch: partition, Replicas: []int32{1, 3}, ISR: []int32{1}}
	if next := applied.Next(before, 1, n.view()); next != applied {
		t.Error("metadata with an earlier epoch was applied")
	}
}
