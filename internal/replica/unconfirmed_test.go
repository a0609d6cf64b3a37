package replica

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// Producer 7 has an open transaction when the broker restarts.
func TestUnconfirmedTransaction(t *testing.T) {
	data := func(id int64, sequence int32) []byte {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: id, BaseSequence: sequence}, Transactional: true})
		wantError(t, b.Append(record.Record{Value: []byte("v")}), nil)
		return b.Build()
	}
	marker := func(kind record.ControlType, epoch int16) []byte {
		return record.EndTxnMarker(record.EndTxn{Type: kind, ProducerID: 7, ProducerEpoch: epoch})
	}
	f := func(name string, before func(UnconfirmedTransaction), batch []byte, o AppendOptions, want error, left int) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newReplicaHarness(t, 1, func(o *Options) { o.ConfirmTransactions = true })
				h.create("t", 1, 1)
				n := h.nodes[1]
				_, err := n.partition(0).Append(data(7, 0), client)
				wantError(t, err, nil)
				n.stop(t)
				n.start()
				time.Sleep(time.Minute)
				list := n.current().UnconfirmedTransactions()
				if len(list) != 1 || list[0].Gap || list[0].Idle != time.Minute {
					t.Fatalf("unconfirmed: %+v", list)
				}
				before(list[0])
				_, err = n.partition(0).Append(batch, o)
				wantError(t, err, want)
				if list = n.current().UnconfirmedTransactions(); len(list) != left {
					t.Errorf("%d transactions stay unconfirmed, want %d", len(list), left)
				}
			})
		})
	}
	held, admitted, released := func(UnconfirmedTransaction) {}, UnconfirmedTransaction.Admit, UnconfirmedTransaction.Release
	v1 := client
	v1.Origin = record.Coordinator
	v2, resolver := v1, v1
	v2.TransactionVersion, resolver.IfUnconfirmed = 2, true

	f("more records", held, data(7, 1), client, ErrTransactionUnconfirmed, 1)
	f("more records once admitted", admitted, data(7, 1), client, nil, 0)
	f("another producer", held, data(8, 0), client, nil, 1)
	f("abort", held, marker(record.ControlAbort, 0), v1, nil, 0)
	f("commit in version 1", held, marker(record.ControlCommit, 0), v1, ErrTransactionUnconfirmed, 1)
	f("its own commit", held, marker(record.ControlCommit, 1), v2, nil, 0)
	f("the next commit", held, marker(record.ControlCommit, 2), v2, ErrTransactionUnconfirmed, 1)
	f("resolved as committed", held, marker(record.ControlCommit, 0), resolver, nil, 0)
	f("resolved as committed once admitted", admitted, marker(record.ControlCommit, 0), resolver, ErrTransactionResolved, 1)
	f("resolved as aborted once admitted", admitted, marker(record.ControlAbort, 0), resolver, nil, 0)
	f("resolved once released", released, marker(record.ControlAbort, 0), resolver, ErrTransactionResolved, 0)
}
