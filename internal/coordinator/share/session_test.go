package share

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
)

func TestSessionEpochs(t *testing.T) {
	run(t, func(h *harness) {
		other := ID{Partition: 1}
		c := h.join("a")
		f := func(member string, epoch int32, add, forget []ID, want error, partitions int) {
			t.Helper()
			if _, err := h.Resume([]byte("g"), []byte(member), epoch, add, forget); !errors.Is(err, want) || c.Len() != partitions {
				t.Errorf("epoch %d: got %v and %d partitions, want %v and %d", epoch, err, c.Len(), want, partitions)
			}
		}
		f("b", 1, nil, nil, ErrSessionNotFound, 1)
		f("b", FinalEpoch, nil, nil, ErrSessionNotFound, 1)
		for _, wrong := range []int32{0, 2, -2, math.MinInt32} {
			f("a", wrong, []ID{other}, nil, ErrSessionEpoch, 1)
		}
		f("a", 1, []ID{other, testID, other}, nil, nil, 2)
		f("a", 1, nil, nil, ErrSessionEpoch, 2)
		f("a", 2, nil, []ID{other, other, {Partition: 9}}, nil, 1)
		var many []ID
		for i := range int32(unknownPartitionsMax) {
			many = append(many, ID{Partition: i})
		}
		f("a", 3, many, nil, ErrSessionLimit, 1)
		f("a", 3, nil, nil, nil, 1)
		c.epoch = math.MaxInt32
		f("a", math.MaxInt32, nil, nil, nil, 1)
		f("a", 1, nil, nil, nil, 1)
	})
}

func TestSessionLimit(t *testing.T) {
	run(t, func(h *harness) {
		var last *consumer
		for i := range h.o.MaxSessions {
			last = h.join(fmt.Sprint(i))
		}
		if _, err := h.Open(h.t.Context(), "other", Member{ID: "x"}, nil); !errors.Is(err, ErrSessionLimit) || len(h.groups) != 1 {
			t.Errorf("got %v and %d groups", err, len(h.groups))
		}
		h.join("0") // replaces a session
		last.disconnect()
		h.join("x")
	})
}

func TestSessionEndReleasesRecords(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(3)
		old, b := h.join("a"), h.join("b")
		old.gets("0-2#1")
		a := h.join("a")
		old.disconnect() // the member's new session has the locks
		b.gets("")
		a.acks(nil, ack(0, 0, Accept))
		a.disconnect()
		b.gets("1-2#2")

		hold := make(chan struct{})
		h.store.with(func() { h.store.hold = hold })
		b.Close()
		c := h.join("c")
		waiting := c.start(Fetch{MaxRecords: 5, MaxWait: time.Hour}) // loads the partition after its last write
		close(hold)
		if got := <-waiting; got != "1-2#3" {
			t.Errorf("got %q", got)
		}
		c.Close()
		synctest.Wait()
		if u := h.Usage(); u.Sessions+u.SessionPartitions+len(h.groups)+len(h.partitions)+h.source.readers.Len() > 0 {
			t.Errorf("left over: %+v", u)
		}
	})
}

// A new error ends a fetch at once. If the client knows it, the fetch waits for the other partitions.
func TestPartitionErrors(t *testing.T) {
	run(t, func(h *harness) {
		s, err := h.Open(h.t.Context(), "g", Member{ID: "a"}, []ID{testID, {}})
		h.must(err)
		for _, want := range []string{"0s 2", "1s 1"} {
			f, began, reported := Fetch{MaxRecords: 1, MaxBytes: 1, MaxWait: time.Second}, time.Now(), 0
			h.must(s.Fetch(h.t.Context(), &f))
			for i := range f.Parts {
				if p := &f.Parts[i]; p.Report() {
					reported++
					if errors.Is(p.Err, replica.ErrUnknownTopicID) == (p.ID == testID) {
						t.Errorf("%v: got %v", p.ID, p.Err)
					}
				}
			}
			if got := fmt.Sprint(time.Since(began), " ", reported); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}
