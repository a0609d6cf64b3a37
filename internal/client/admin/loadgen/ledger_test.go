package loadgen

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLedger(t *testing.T) {
	// Three records are sent to one partition. a1@5 acknowledges record 1 at offset 5, and r1@5 reads it there.
	f := func(events string, ended bool, want Counts) {
		t.Helper()
		l := newLedger(0, 1, 3, true)
		for range 3 {
			l.add(t.Context(), time.Now())
		}
		for event := range strings.FieldsSeq(events) {
			var index, offset int64
			if _, err := fmt.Sscanf(event[1:], "%d@%d", &index, &offset); err != nil {
				t.Fatal(err)
			}
			if event[0] == 'a' {
				l.acknowledge(index, offset)
			} else {
				l.read(index, offset)
			}
		}
		if got, _ := l.close([]bool{ended}); got != want {
			t.Errorf("%s: got %+v, want %+v", events, got, want)
		}
	}
	f("a0@0 a1@1 a2@2 r0@0 r1@1 r2@2", true, Counts{Verified: 3})
	f("r0@0 r1@1 a0@0 a1@1 r2@2 a2@2", true, Counts{Verified: 3})
	f("a0@0 a1@1 a2@2 r0@0 r2@2", false, Counts{Verified: 2, Missing: 1})
	f("a0@0 a1@1 a2@2 r0@0", true, Counts{Verified: 1, Missing: 2})
	f("a0@0 a1@1 a2@2 r0@0", false, Counts{Verified: 1, Unverified: 2})
	f("a0@0 a1@1 a2@0 r2@0", true, Counts{Verified: 1, Missing: 2}) // a new leader reuses the offsets
	f("a0@0 r0@0 r0@1", true, Counts{Verified: 1, Duplicated: 1})
	f("r0@0 r0@1 a0@1", true, Counts{Verified: 1, Duplicated: 1}) // a retry without idempotence
	f("a0@1 a1@0 r1@0 r0@1", true, Counts{Verified: 2, Reordered: 1})
	f("a0@0 r0@1", true, Counts{Misplaced: 1})
	f("a1@1 r0@0 r1@1", true, Counts{Verified: 1}) // a record without an acknowledgement may arrive or not
	f("r3@0", true, Counts{Corrupt: 1})
}

func TestFullLedgerWaitsForTheConsumer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // add then fails instead of waiting
	l := newLedger(0, 2, 4, true)
	for index := range int64(1000) {
		if index >= 4 {
			if l.add(ctx, time.Now()) {
				t.Fatalf("record %d was added to a full ledger", index)
			}
			l.read(index-4, (index-4)/2)
		}
		if !l.add(ctx, time.Now()) {
			t.Fatalf("no room for record %d", index)
		}
		l.acknowledge(index, index/2)
	}
}

func TestChangedRecordsAreCorrupt(t *testing.T) {
	for _, kind := range []string{"json", "random"} {
		r := &run{payload: newPayload(kind, recordSizeMin, 2), producers: []*sender{{ledger: newLedger(0, 2, 8, true)}}}
		c := &consumer{run: r, meter: new(Meter)}
		r.producers[0].ledger.add(t.Context(), time.Now())
		good := r.payload.value(0, 0)
		bad := []*kgo.Record{{Value: good, Partition: 1}, {Value: good[:len(good)-1]}, {}}
		for i := range good {
			value := r.payload.value(0, 0)
			value[i] ^= 0x80
			bad = append(bad, &kgo.Record{Value: value})
		}
		for _, record := range append(bad, &kgo.Record{Value: good}) {
			c.check(record, time.Now())
		}
		counts, _ := r.producers[0].ledger.close([]bool{true, true})
		counts.add(c.counts)
		if counts != (Counts{Corrupt: int64(len(bad))}) || c.meter.Total().Records != 1 {
			t.Errorf("%s: got %+v, want %d corrupt records and a good one", kind, counts, len(bad))
		}
	}
}

func TestDuplicatesFailOnlyAnIdempotentRun(t *testing.T) {
	for acks, want := range map[string]Status{"all": Failed, "1": Passed, "0": Skipped} {
		if got := newCheck(Options{Acks: acks, Consumers: 1}, Counts{Verified: 2, Duplicated: 1}, 0); got.Status != want {
			t.Errorf("acks=%s: got %+v, want %s", acks, got, want)
		}
	}
}
