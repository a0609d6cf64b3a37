package txnindex

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestLastMarker(t *testing.T) {
	data := func(id int64) record.Batch {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: id}, Transactional: true})
		if err := b.Append(record.Record{}); err != nil {
			t.Fatal(err)
		}
		return b.Build()
	}
	marker := func(id int64, kind record.ControlType) record.Batch {
		return record.EndTxnMarker(record.EndTxn{Type: kind, ProducerID: id})
	}
	var segments []*segment.Segment
	fsys, offset := vfs.NewMem(), int64(0)
	for _, batches := range [][]record.Batch{
		{data(1), marker(1, record.ControlAbort), data(2), data(1)},                // 0 to 3
		{data(1), marker(1, record.ControlCommit), marker(2, record.ControlAbort)}, // 4 to 6
	} {
		s, err := segment.Create(fsys, ".", offset, segment.Config{}, time.Time{})
		for _, b := range batches {
			b.SetBaseOffset(offset)
			if err == nil {
				err = s.Append(b)
			}
			offset++
		}
		if err != nil {
			t.Fatal(err)
		}
		defer s.Abandon()
		segments = append(segments, s)
	}
	f := func(producerID, from, to int64, want *Marker) {
		t.Helper()
		got, err := lastMarker(segments, producerID, from, to)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("producer %d in [%d,%d): %v (-want +got)\n%s", producerID, from, to, err, diff)
		}
		if found, err := hasControlBatch(segments, producerID, from, to); err != nil || found != (want != nil) {
			t.Errorf("producer %d in [%d,%d): hasControlBatch returned %v, %v", producerID, from, to, found, err)
		}
	}
	f(1, 0, 0, nil)
	f(1, 0, 1, nil)
	f(1, 0, 2, &Marker{1, true, -1})
	f(1, 1, 2, &Marker{1, true, -1})
	f(1, 2, 3, nil)
	f(1, 0, 4, &Marker{1, true, 3})
	f(1, 3, 4, nil)
	f(1, 0, 5, &Marker{1, true, 3})
	f(1, 4, 5, nil)
	f(1, 0, 6, &Marker{5, false, -1})
	f(2, 0, 7, &Marker{6, true, -1})
	f(2, 0, 6, nil)
}
