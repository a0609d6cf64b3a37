package txnindex

import (
	"reflect"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

var sampleSummary = &Summary{
	pages:  []segment.TxnPage{{Count: 256, Checksum: 1 << 31, FirstOffset: 3, LastOffset: 900, LastStableOffset: 901}, {Start: 256, Count: 1}},
	open:   []segment.OpenTxn{{ProducerID: 7, FirstOffset: 950}},
	closed: []segment.OpenTxn{{ProducerID: 8, FirstOffset: 3}},
}

func TestSummaryFile(t *testing.T) {
	want := &SummaryFile{uuid.UUID{1}, 2, []SealedSummary{{SegmentID{0, 5, 400, 1e18}, emptySummary}, {SegmentID{5, 1000, 1 << 30, 2e18}, sampleSummary}}}
	b := want.Encode()
	got, err := DecodeSummaryFile(b)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v, want %+v", got, err, want)
	}
	for i := range b {
		_, truncated := DecodeSummaryFile(b[:i])
		b[i] ^= 1
		_, flipped := DecodeSummaryFile(b)
		b[i] ^= 1
		if truncated == nil || flipped == nil {
			t.Errorf("byte %d: got %v after a truncation and %v after a bit flip, want two errors", i, truncated, flipped)
		}
	}
}

func FuzzParseSummary(f *testing.F) {
	f.Add(AppendSummary(nil, sampleSummary))
	f.Add(AppendSummary(nil, nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytereader.New(b)
		want := ReadSummary(&r)
		if r.Failed() {
			return
		}
		r = bytereader.New(AppendSummary(nil, want))
		if got := ReadSummary(&r); r.Failed() || len(r.Rest()) > 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
