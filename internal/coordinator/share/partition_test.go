package share

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestAcquireModes(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(4, 4, 4, 4, 4, 4, 4, 100, 1)
		c := h.join("a")
		c.expect(Fetch{MaxRecords: 5}, "0-7#1")
		c.expect(Fetch{MaxRecords: 2, RecordLimit: true}, "8-9#1")
		c.expect(Fetch{MaxRecords: 14, BatchSize: 5}, "10-15#1 16-23#1")
		c.expect(Fetch{MaxRecords: 500, MaxBytes: 1}, "24-27#1")
		c.expect(Fetch{MaxRecords: 500, RecordLimit: true}, "28-99#1") // the limit of records in flight
		c.acks(nil, ack(1, 99, Accept))
		c.gets("")
		waiting := c.start(Fetch{MaxRecords: 500, MaxWait: time.Hour})
		c.acks(nil, ack(0, 0, Accept))
		if got := <-waiting; got != "100-128#1" {
			t.Errorf("got %q", got)
		}
	})
}

// Finding the last batch in the index gives the same result as reading all headers, also at the end of a segment.
func TestManySmallBatches(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		run(t, func(h *harness) {
			if compacted {
				h.enableCompaction()
			}
			h.produce(slices.Repeat([]int{2}, 40)...)
			h.must(h.source.log.Roll())
			h.produce(slices.Repeat([]int{2}, 30)...)
			c := h.join("a")
			c.expect(Fetch{MaxRecords: 15, BatchSize: 15}, "0-15#1")
			c.expect(Fetch{MaxRecords: 15, RecordLimit: true}, "16-30#1")
			c.expect(Fetch{MaxRecords: 500, MaxBytes: 10 * len(h.batch(record.BuilderOptions{}, 2))}, "31-49#1")
			c.gets("50-79#1")
			c.gets("80-99#1")
			c.acks(nil, ack(0, 99, Accept))
			c.gets("100-139#1")
		})
	}
}

func TestInvalidAcknowledgementsChangeNothing(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(10, 10)
		a, b := h.join("a"), h.join("b")
		a.acks(replica.ErrUnknownTopicOrPartition, ack(0, 0, Accept))
		a.expect(Fetch{MaxRecords: 1}, "0-9#1")
		b.gets("10-19#1")
		valid := ack(0, 1, Accept)
		for _, bad := range []Ack{
			ack(5, 4, Accept), ack(0, 3, Accept), ack(2, 3), ack(2, 4, Accept, Accept), ack(2, 2, 5), ack(2, 2, 255), ack(2, 20, Accept),
			ack(2, math.MaxInt64, Accept), ack(math.MaxInt64, math.MaxInt64, Accept), ack(2, math.MaxInt64, Accept, Accept), ack(math.MinInt64, 3, Accept),
		} {
			a.acks(ErrInvalidRequest, valid, bad)
		}
		a.acks(ErrInvalidRecordState, valid, ack(1, 2, Accept))
		a.acks(ErrInvalidRecordState, valid, ack(9, 10, Accept))
		if err := CheckAcks([]Ack{ack(0, 0, Renew)}, false); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("renewal without IsRenewAck: %v", err)
		}
		h.configure(func(s *Settings) { s.Renew = false })
		a.acks(ErrInvalidRecordState, valid, ack(2, 2, Renew))
		h.wantStart(0)
		a.acks(nil, ack(0, 9, Accept))
		a.acks(nil, ack(0, 9, Release)) // before the start offset
		b.acks(nil, ack(0, 19, Accept))
		b.acks(ErrInvalidRecordState, ack(0, math.MaxInt64, Accept))
		h.wantStart(20)
	})
}

func TestRedeliveryIsolatesPoisonRecords(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(8)
		c := h.join("a")
		for _, want := range []string{"0-7#1", "0-7#2", "0-7#3", "0-3#4", "0-0#5", "1-1#5"} {
			c.gets(want)
			sleep(lockDuration)
		}
		h.wantStart(2)
		if got := h.Stats().Exhausted.Load(); got != 2 {
			t.Errorf("%d records are counted as exhausted", got)
		}
	})
}

// Acknowledgements are confirmed only after their write, and those that arrive during a write share the next one.
func TestSlowWrites(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(10)
		a, b := h.join("a"), h.join("b")
		a.gets("0-9#1")
		hold, results := make(chan struct{}), make(chan error, 10)
		h.store.with(func() { h.store.hold, h.store.writes = hold, 0 })
		for o := range int64(9) {
			go func() { results <- a.acknowledge(ack(o, o, Accept)) }()
			synctest.Wait()
		}
		a.acks(ErrInvalidRecordState, ack(3, 3, Release))
		sleep(lockDuration)
		b.gets("9-9#2") // the locks of the others last until their writes end
		if len(results) > 0 {
			t.Fatal("an acknowledgement was confirmed before its write")
		}
		close(hold)
		for range 9 {
			h.must(<-results)
		}
		h.wantStart(9)
		if h.store.writes != 2 {
			t.Errorf("got %d writes, want 2", h.store.writes)
		}
	})
}

func TestFailedWriteAfterLockExpiry(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(3)
		c := h.join("a")
		c.gets("0-2#1")
		hold, result := make(chan struct{}), make(chan error)
		h.store.with(func() { h.store.hold, h.store.err = hold, errors.New("network") })
		go func() { result <- c.acknowledge(ack(0, 2, Accept)) }()
		sleep(2 * lockDuration)
		close(hold)
		if err := <-result; !errors.Is(err, sharestate.ErrCoordinatorNotAvailable) {
			t.Errorf("got %v", err)
		}
		c.gets("0-2#2")
	})
}

func TestAutoOffsetReset(t *testing.T) {
	for reset, want := range map[config.OffsetReset]string{
		{}: "6-6#1", {Earliest: true}: "1-6#1",
		{ByDuration: true, Duration: 90 * time.Minute}: "3-6#1", {ByDuration: true}: "6-6#1", {ByDuration: true, Duration: math.MaxInt64}: "1-6#1",
	} {
		run(t, func(h *harness) {
			h.configure(func(s *Settings) { s.Reset = reset })
			for range 2 {
				h.produce(3)
				sleep(time.Hour)
			}
			h.must(h.source.log.IncrementLogStart(1))
			c := h.join("a")
			_, err := c.load(testID)
			h.must(err)
			synctest.Wait()
			h.lead(-1) // the choice survives a leader change
			h.produce(1)
			h.lead(2)
			c.gets(want)
		})
	}
}

func TestIsolationLevels(t *testing.T) {
	for committed, want := range map[bool]string{false: "0-11#1", true: "2-3#1 6-9#1"} {
		run(t, func(h *harness) {
			h.configure(func(s *Settings) { s.ReadCommitted = committed })
			data := func(id int64, sequence int32) {
				h.write(h.batch(record.BuilderOptions{BaseOffset: h.end(), Transactional: true, Producer: &record.Producer{ID: id, BaseSequence: sequence}}, 2))
			}
			end := func(id int64, outcome record.ControlType) {
				h.write(record.EndTxnMarker(record.EndTxn{Type: outcome, ProducerID: id, BaseOffset: h.end()}))
			}
			data(1, 0)
			data(2, 0)
			data(1, 2)
			end(1, record.ControlAbort)
			end(2, record.ControlCommit)
			h.produce(2)
			data(1, 4)
			c := h.join("a")
			c.gets(want)
			if committed {
				c.acks(nil, ack(2, 3, Accept), ack(6, 9, Gap, Gap, Accept, Accept))
				h.wantStart(10)
				end(1, record.ControlCommit)
				c.gets("10-12#1")
			}
		})
	}
}

func TestGapsAndLogStartOffset(t *testing.T) {
	run(t, func(h *harness) {
		const far = 1 << 40
		h.produce(4, 4, 4)
		c := h.join("a")
		c.expect(Fetch{MaxRecords: 4}, "0-3#1")
		c.acks(nil, ack(0, 1, Release))
		h.must(h.source.log.IncrementLogStart(6))
		c.gets("6-11#1")
		c.acks(nil, ack(2, 2, Accept), ack(6, 11, Accept))
		sleep(lockDuration)
		c.gets("") // offset 3 is gone
		h.wantStart(12)
		h.write(h.batch(record.BuilderOptions{BaseOffset: far}, 2))
		c.gets(fmt.Sprintf("%d-%d#1", int64(far), int64(far+1)))
		c.acks(nil, ack(far, far+1, Accept))
		h.produce(5)
		h.must(h.source.log.IncrementLogStart(h.end()))
		c.gets("")
		h.wantStart(h.end())
	})
}

// Records in their last delivery are offered one at a time. If they have been deleted, one fetch passes over all of them.
func TestDeletedSuspectsAreSkippedAtOnce(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(50, 1)
		h.store.start = 0
		for o := range int64(50) {
			h.store.records[o] = sharestate.Batch{First: o, Last: o, DeliveryCount: 4}
		}
		c := h.join("a")
		c.expect(Fetch{MaxRecords: 1}, "0-0#5")
		h.must(h.source.log.IncrementLogStart(50))
		c.expect(Fetch{MaxRecords: 1, MaxWait: -1}, "50-50#1")
	})
}

// librdkafka's consumer stops for good if it acquires a gap of a billion offsets, and Java's waits for the locks to expire.
func TestGapBatchIsNotAcquired(t *testing.T) {
	run(t, func(h *harness) {
		const next = 1_000_000_000
		h.produce(1)
		h.write(record.GapBatch(1, next-1, 0, time.Now().UnixMilli()))
		h.produce(1, 1, 1, 1, 1, 1, 1, 1)
		c := h.join("a")
		got, err := c.try(Fetch{MaxRecords: 500})
		h.must(err)
		if len(got) == 0 || slices.ContainsFunc(got, func(r Range) bool { return r.Last > 0 && r.First < next }) {
			t.Errorf("acquired %q, want records and no offset of the gap", format(got))
		}
	})
}

func TestDeadLetters(t *testing.T) {
	run(t, func(h *harness) {
		h.configure(func(s *Settings) { s.DeadLetterTopic, s.DeliveryCountLimit = "dlq", 2 })
		hold := make(chan struct{})
		h.store.with(func() { h.store.holdLetters = hold })
		h.produce(4)
		c := h.join("a")
		c.gets("0-3#1")
		c.acks(nil, ack(0, 3, Reject, Accept, Release, Release))
		c.gets("2-3#2")
		c.acks(nil, ack(2, 2, Release))
		sleep(lockDuration)
		h.wantStart(0)

		h.lead(2) // the next leader resumes, and finishes although the last session closes
		c.gets("")
		c.Close()
		close(hold)
		h.wantStart(4)
		if want := []string{"0-0#1 rejected=true", "2-3#2 rejected=false"}; !slices.Equal(h.store.letters, want) {
			t.Errorf("got letters %q, want %q", h.store.letters, want)
		}
		if u := h.Usage(); len(u.Partitions) > 0 {
			t.Errorf("still loaded: %+v", u)
		}
	})
}

// A letter that is stuck stops neither the other records nor a new member, and the state after it stays within the limit.
func TestDeliveryContinuesAfterAStuckLetter(t *testing.T) {
	run(t, func(h *harness) {
		h.configure(func(s *Settings) { s.DeadLetterTopic, s.MaxRecordLocks = "dlq", 10 })
		h.store.with(func() { h.store.refused = map[int64]bool{0: true} })
		h.produce(1)
		c := h.join("a")
		c.gets("0-0#1")
		c.acks(nil, ack(0, 0, Reject))
		next := int64(1)
		for ; next < 100; next += 4 {
			h.produce(4)
			c.gets(fmt.Sprintf("%d-%d#1", next, next+3))
			c.acks(nil, ack(next, next+3, Accept))
		}
		c.Close()
		c = h.join("b")
		for i := range 8 { // each of these is another stored batch than its neighbors
			h.produce(1)
			c.gets(fmt.Sprintf("%d-%[1]d#1", next))
			c.acks(nil, ack(next, next, []byte{Reject, Accept}[i%2]))
			sleep(2 * time.Second)
			next++
		}
		h.produce(1)
		c.gets("")
		h.wantStart(0)
		h.store.with(func() { h.store.refused = nil })
		sleep(2 * time.Second)
		h.wantStart(next)
		c.gets(fmt.Sprintf("%d-%[1]d#1", next))
	})
}

func TestLeaderChanges(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(4)
		a, b := h.join("a"), h.join("b")
		a.gets("0-3#1")
		h.lead(1) // the same leader keeps its locks
		h.lead(2)
		b.gets("")
		a.acks(nil, ack(1, 1, Accept))
		waiting := b.start(Fetch{MaxRecords: 1, MaxWait: time.Hour})
		h.lead(-1)
		if got := <-waiting; got != replica.ErrNotLeaderOrFollower.Error() {
			t.Errorf("got %q", got)
		}
		a.acks(replica.ErrNotLeaderOrFollower, ack(0, 0, Accept))
		h.lead(4)
		b.gets("0-0#1 2-3#1")
		a.acks(ErrInvalidRecordState, ack(0, 0, Accept))
	})
}

func TestResetAndDeletedOffsets(t *testing.T) {
	run(t, func(h *harness) {
		reset := func(epoch int32, start int64) { h.store.with(func() { h.store.epoch, h.store.start = epoch, start }) }
		h.produce(4)
		a := h.join("a")
		a.gets("0-3#1")
		reset(1, 1)
		a.acks(replica.ErrNotLeaderOrFollower, ack(0, 3, Accept))
		a.gets("1-3#1")
		a.acks(nil, ack(1, 3, Accept))

		reset(1, 2) // the session of a keeps the partition loaded
		h.join("b").gets("2-3#1")
		reset(2, 2)
		c := h.join("c")
		c.gets("2-3#1")

		h.store.with(func() { h.store.err = sharestate.ErrInvalidRequest })
		c.acks(errNoState, ack(2, 3, Accept))
		if _, err := c.try(Fetch{MaxRecords: 1}); !errors.Is(err, errNoState) {
			t.Errorf("got %v", err)
		}
	})
}

// A write that failed, but was stored, is not taken for a reset, which would end the locks of all members.
func TestAmbiguousWriteIsNoReset(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(4)
		a := h.join("a")
		a.gets("0-3#1")
		h.store.with(func() { h.store.err, h.store.start = errors.New("timed out"), 2 })
		a.acks(sharestate.ErrCoordinatorNotAvailable, ack(0, 1, Accept))
		h.store.with(func() { h.store.err = nil })
		a.acks(nil, ack(3, 3, Accept))
		h.join("b").gets("")
	})
}

func TestInvalidStoredState(t *testing.T) {
	for _, batches := range [][]sharestate.Batch{
		{{First: 5, Last: 4}}, {{First: 0, Last: 5}, {First: 5, Last: 6}}, {{State: 9}}, {{Last: math.MaxInt64}},
	} {
		if _, err := newWindow(sharestate.State{Batches: batches}, 5); err == nil {
			t.Errorf("%v is accepted", batches)
		}
	}
}

// An append wakes the oldest fetches, and only as many as get records.
func TestWaitingFetches(t *testing.T) {
	run(t, func(h *harness) {
		var results []<-chan string
		large := h.join("large").start(Fetch{MaxRecords: 1, MinBytes: 1 << 20, MaxWait: time.Minute})
		for i := range 100 {
			results = append(results, h.join(fmt.Sprint(i)).start(Fetch{MaxRecords: 1, RecordLimit: true, MaxWait: 10 * time.Second}))
		}
		h.source.calls.Store(0)
		h.produce(3)
		synctest.Wait()
		if calls := h.source.calls.Load(); calls > 50 {
			t.Errorf("three records caused %d looks at the log", calls)
		}
		for i, result := range results {
			want := ""
			if i < 3 {
				want = fmt.Sprintf("%d-%d#1", i, i)
			}
			if got := <-result; got != want {
				t.Errorf("fetch %d got %q, want %q", i, got, want)
			}
		}
		sleep(lockDuration)
		if len(large) > 0 {
			t.Error("a fetch returned before it had MinBytes")
		}
		if got := <-large; got != "0-2#2" {
			t.Errorf("at its deadline the fetch got %q", got)
		}
	})
}

func TestGiveBackIsNoDelivery(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(3)
		a, f := h.join("a"), Fetch{MaxRecords: 5, MaxBytes: 1000, MaxWait: time.Second}
		h.must(a.Fetch(h.t.Context(), &f))
		f.Parts[0].Records.Release()
		waiting := h.join("b").start(Fetch{MaxRecords: 5, MaxWait: time.Hour})
		a.GiveBack(&f.Parts[0])
		if got := <-waiting; got != "0-2#1" {
			t.Errorf("got %q", got)
		}
	})
}

func TestExplain(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(4)
		c := h.join("a")
		c.gets("0-3#1")
		c.acks(nil, ack(0, 2, Accept, Release, Accept))
		c.gets("1-1#2")
		e := h.Explain("g")
		var got []string
		for _, r := range slices.Concat(e.Partitions[0].InFlight, e.Partitions[0].Redelivered) {
			got = append(got, fmt.Sprint(r.First, r.Last, " ", r.State, r.DeliveryCount, r.Member, r.ClientID, r.ClientHost, r.LockExpires.Sub(e.Now)))
		}
		if p, want := e.Partitions[0], "1 1 acquired2aclient/host30s,3 3 acquired1aclient/host30s,1 1 acquired2aclient/host30s"; strings.Join(got, ",") != want ||
			p.StartOffset != 1 || p.EndOffset != 4 || p.HighWatermark != 4 || p.Full {
			t.Errorf("got %q in %+v", got, p)
		}
	})
}
