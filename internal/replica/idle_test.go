package replica

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// fetchInSession serves one request that does not wait, and returns the number of partitions that it has read.
func (b *testManager) fetchInSession(c *Sessions, s *Session, follower *Follower) int {
	req := &FetchRequest{MaxBytes: 1 << 20, Follower: follower}
	if follower != nil {
		req.Isolation = commitlog.ReadLogEnd
	}
	list, _ := b.FetchSession(b.t.Context(), req, s, nil)
	for _, f := range list {
		s.Sent(f)
		f.Result.Read.Slice.Release()
	}
	c.Done(s)
	return len(list)
}

func TestSessionReadsOnlyWhatHasChanged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, c, one := newTestManager(t, nil), NewSessions(SessionOptions{Slots: 1}), []int32{testNode}
		for i, name := range []string{"a", "b", "c"} {
			b.create(name, byte(i+1), testNode, one, one)
		}
		s := c.Open(fetchOf("a", "b", "c"), false, false)
		reads := []int{b.fetchInSession(c, s, nil), b.fetchInSession(c, s, nil)}
		mustAppend(t, b.partition("b"), "v")
		if n := b.partition("b").fetches[commitlog.ReadUncommitted].Len(); n != 0 {
			t.Error("further appends would visit a session that is not fetching")
		}
		time.Sleep(time.Minute)
		reads = append(reads, b.fetchInSession(c, s, nil))
		if !slices.Equal(reads, []int{3, 0, 1}) {
			t.Errorf("the fetches read %v partitions", reads)
		}
		if skipped := b.Stats()[FetchRequests].Load(); skipped != 3 {
			t.Errorf("%d skipped partitions were counted, want the 3 of the second fetch", skipped)
		}
	})
}

// The fetches that skip a partition keep the follower in its ISR, but only while the session has the partition.
func TestIdleFollowerStaysCaughtUp(t *testing.T) {
	for _, forget := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			b, p, _ := led(t, testNode, 2)
			c, follower := NewSessions(SessionOptions{Slots: 1}), &Follower{2, NoBrokerEpoch}
			s := c.Open(fetchOf("t", "unknown"), false, true)
			b.fetchInSession(c, s, follower)
			if forget {
				s.Forget([]byte("t"), uuid.UUID{}, 0)
			}
			time.Sleep(time.Minute)
			if n := b.fetchInSession(c, s, follower); n != 1 {
				t.Errorf("%d partitions were read, want only the unknown one", n)
			}
			mustAppend(t, p, "v")
			if change, _ := p.shrink(); (change != nil) != forget {
				t.Errorf("forgotten: %t: the first record leads to the ISR change %+v", forget, change)
			}
			time.Sleep(time.Minute)
			b.fetchInSession(c, s, follower)
			p.shrink()
			if p.State().Pending == nil {
				t.Error("a follower that fetches without progress stays in the ISR")
			}
		})
	}
}

// A delayed request of a follower, or its repair, must not hold back the high watermark.
func TestIdleFollowerCorrectsItsPosition(t *testing.T) {
	b, p, _ := led(t, testNode, 2)
	mustAppend(t, p, "v")
	c, parts := NewSessions(SessionOptions{Slots: 1}), fetchOf("t")
	parts[0].Offset = 1
	s, follower := c.Open(parts, false, true), &Follower{2, NoBrokerEpoch}
	b.fetchInSession(c, s, follower)
	b.fetchInSession(c, s, follower)
	if len(s.active) != 0 {
		t.Fatal("the partition is not idle")
	}
	b.follow(2, 0, func(*FetchRequest, *FetchPartition) {})
	b.fetchInSession(c, s, follower)
	if end := p.State().follower(2).LogEnd; end != 1 {
		t.Errorf("the follower's log end is %d, want 1", end)
	}
}

func TestSessionOfAConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := NewSessions(SessionOptions{Slots: 1, BytesMax: 500 * sessionPartitionBytes})
		conn, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		s := c.OfConnection(conn, 100, false)
		for _, f := range sessionParts(100) {
			s.Update(&f)
		}
		c.Done(s)
		if c.OfConnection(conn, 100, false) != s || c.Done(s) != 0 || c.Stats() != (SessionStats{}) {
			t.Errorf("the session is not kept, or is visible: %+v", c.Stats())
		}
		if c.OfConnection(t.Context(), 100, false) != nil {
			t.Error("connections take more than half of the memory")
		}
		id := c.Done(c.Open(sessionParts(100), false, false))
		c.Close(id)
		disconnect()
		synctest.Wait()
		if bytes, _ := c.Memory(); id == 0 || bytes != 0 {
			t.Errorf("another client got session %d, and %d bytes are left", id, bytes)
		}
	})
}

func TestSessionPartitionBytes(t *testing.T) {
	const mapAndLists = 48
	if size := unsafe.Sizeof(FetchPartition{}) + mapAndLists; size > sessionPartitionBytes {
		t.Errorf("a partition takes %d bytes", size)
	}
}

// A consumer that reads from a follower must not see a transaction while the follower truncates its marker.
func TestTruncationKeepsATransactionUnstable(t *testing.T) {
	b, p, _ := led(t, testNode, 2)
	coordinator := AppendOptions{Origin: record.Coordinator, LeaderEpoch: NoEpoch}
	coordinator.Guard, _ = p.Guard(record.Producer{ID: 7}, false, statebudget.Creator{})
	for _, batch := range [][]byte{producerSet(t, true, 0, "a"), record.EndTxnMarker(record.EndTxn{ProducerID: 7})} {
		_, err := p.Append(batch, coordinator)
		wantError(t, err, nil)
	}
	b.follow(2, 1, nil)
	wantHighWatermark(t, p, 1)
	log, highest := p.log.Load(), int64(-1)
	op := purgatory.NewCallback(func() { highest = max(highest, log.Offsets().LastStable) })
	p.WatchReads(op)
	defer op.Stop()
	wantError(t, log.TruncateTo(1), nil)
	if highest != 0 {
		t.Errorf("readers saw the last stable offset %d, want 0", highest)
	}
}
