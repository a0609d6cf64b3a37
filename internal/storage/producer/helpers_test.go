package producer

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

func TestMain(m *testing.M) {
	invariant.Enable()
	m.Run()
}

var testTime = time.UnixMilli(1_700_000_000_000)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A spec describes a batch.
type spec struct {
	records   int
	timestamp int64
	size      int // of each value
	producer  *record.Producer
	txn       bool
	codec     record.Codec
	tag       string
}

func (s spec) build(t testing.TB) []byte {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{Codec: s.codec, Producer: s.producer, Transactional: s.txn})
	if s.timestamp == 0 {
		s.timestamp = testTime.UnixMilli()
	}
	for i := range max(1, s.records) {
		value := append([]byte(fmt.Sprintf("%s%d", s.tag, i)), make([]byte, s.size)...)
		must(t, b.Append(record.Record{Offset: int64(i), Timestamp: s.timestamp, Key: []byte("k"), Value: value}))
	}
	return b.Build()
}

func marker(id int64, epoch int16, abort bool, coordinatorEpoch int32) []byte {
	m := record.EndTxn{Type: record.ControlCommit, ProducerID: id, ProducerEpoch: epoch, CoordinatorEpoch: coordinatorEpoch,
		Timestamp: testTime.UnixMilli()}
	if abort {
		m.Type = record.ControlAbort
	}
	return record.EndTxnMarker(m)
}
