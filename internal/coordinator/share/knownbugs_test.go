package share

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The partitions of a session take turns, also if each fetch is followed by an acknowledgement, which uses an epoch too.
func TestKAFKA21344(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(1, 1, 1, 1)
		h.o.Source = func(ID) (Source, error) { return &h.source, nil }
		s, err := h.Open(h.t.Context(), "g", Member{ID: "a"}, []ID{testID, {TopicID: uuid.UUID{2}}})
		h.must(err)
		served := map[ID]int{}
		for epoch := int32(1); len(served) < 2; epoch++ {
			if epoch > 8 {
				h.t.Fatalf("only one partition was served: %v", served)
			}
			_, err = h.Resume([]byte("g"), []byte("a"), epoch, nil, nil)
			h.must(err)
			if epoch%2 == 0 {
				continue
			}
			f := Fetch{MaxRecords: 1, MaxBytes: 1 << 20}
			h.must(s.Fetch(h.t.Context(), &f))
			for _, p := range f.Parts {
				p.Records.Release()
				if len(p.Acquired) > 0 {
					served[p.ID]++
				}
			}
			synctest.Wait() // for the partitions to load
		}
	})
}

// The log start offset moves into a batch while the write of its acknowledgement is pending. The write succeeds, or fails
// after the lock has expired. Delivery continues at the new start.
func TestKAFKA21315(t *testing.T) {
	for outcome, writeErr := range map[byte]error{Release: nil, Accept: errors.New("network")} {
		run(t, func(h *harness) {
			h.produce(4)
			c := h.join("a")
			c.gets("0-3#1")
			hold, result := make(chan struct{}), make(chan error)
			h.store.with(func() { h.store.hold, h.store.err = hold, writeErr })
			go func() { result <- c.acknowledge(ack(0, 3, outcome)) }()
			synctest.Wait()
			h.must(h.source.log.IncrementLogStart(2))
			c.gets("")
			sleep(2 * lockDuration)
			close(hold)
			if err := <-result; (err == nil) != (writeErr == nil) {
				h.t.Errorf("the acknowledgement returned %v", err)
			}
			h.store.with(func() { h.store.err = nil })
			synctest.Wait()
			h.produce(1)
			c.gets("2-3#2 4-4#1")
			c.acks(nil, ack(2, 4, Accept))
			h.wantStart(5)
		})
	}
}

// The limit of records in flight is reached at a gap that compaction has left.
func TestKAFKA21314(t *testing.T) {
	run(t, func(h *harness) {
		h.enableCompaction()
		h.produce(100)
		h.write(h.batch(record.BuilderOptions{BaseOffset: 500}, 2))
		c := h.join("a")
		c.gets("0-99#1")
		c.acks(nil, ack(99, 99, Release))
		c.gets("99-99#2")
		c.acks(nil, ack(0, 99, Accept))
		c.gets("500-501#1")
	})
}

// With read_committed, the start offset is inside a batch of an aborted transaction.
func TestKAFKA21319(t *testing.T) {
	run(t, func(h *harness) {
		h.configure(func(s *Settings) { s.ReadCommitted = true })
		h.write(h.batch(record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: 1}}, 4))
		h.write(record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 1, BaseOffset: h.end()}))
		h.produce(2)
		h.store.start = 2
		h.join("a").gets("4-6#1") // from the marker on
	})
}

// A member opens a new session and acquires records while its old session is being closed. It keeps those records.
func TestKAFKA21184(t *testing.T) {
	run(t, func(h *harness) {
		old, other := h.join("a"), h.join("b")
		old.gets("")
		h.produce(2)
		var current *consumer
		h.o.Metadata = func() *metadata.Image { // Close reads the settings before it releases records
			h.o.Metadata = h.image.Load
			current = h.join("a")
			current.gets("0-1#1")
			return h.image.Load()
		}
		old.Close()
		other.gets("")
		current.acks(nil, ack(0, 1, Accept))
	})
}

// Records are released at an offset below the one at which a fetch with MinBytes has begun to wait.
func TestReleasedRecordsCountForMinBytes(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(20)
		a := h.join("a")
		a.gets("0-19#1")
		waiting := h.join("b").start(Fetch{MaxRecords: 50, MinBytes: 100, MaxWait: time.Hour})
		began := time.Now()
		a.acks(nil, ack(0, 19, Release))
		if got := <-waiting; got != "0-19#2" || time.Since(began) > 0 {
			t.Errorf("got %q after %v", got, time.Since(began))
		}
	})
}
