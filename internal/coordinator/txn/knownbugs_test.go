package txn

import (
	"errors"
	"testing"
)

// confirmation is the summary of the record that precedes a rejection.
const confirmation = "Dead -1/-1"

// A coordinator that has been replaced, and does not know that yet, has stale state and cannot commit a write. It must
// not return an error that ends the producer or its transaction.
func TestKAFKA21181(t *testing.T) {
	withHarness(t, func(h *harness) {
		p, errReplaced := h.begin(5), errors.New("another broker leads the partition")
		f := func(want error, request func() any) {
			h.t.Helper()
			h.failAppends(errReplaced)
			if err, _ := request().(error); !errors.Is(err, errReplaced) {
				h.t.Errorf("a replaced coordinator returned %v", err)
			}
			h.failAppends()
			h.want(request(), want)
		}
		f(ErrInvalidState, func() any { return h.end(p, true, 2) }) // the successor has begun the transaction
		f(ErrFenced, func() any { return h.add(Producer{p.ID, p.Epoch + 1}) })
		f(ErrFenced, func() any { return h.init(Producer{p.ID, p.Epoch + 1}) })
		f(ErrOtherProducer, func() any { return h.end(Producer{p.ID + 1, 0}, true, 2) })
		f(ErrNotAdded, func() any {
			return h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, VerifyOnly: true})[0]
		})

		h.failover()
		list, err := h.List(h.t.Context(), func(*Transaction) bool { return true })
		h.want([]any{len(list), summary(list[0]), err}, []any{1, "Empty 100/5", nil})
	})
}

// Before transaction version 2, the state of a replaced coordinator can look as if a new request had already been
// executed. It must not report the commit of a transaction that it has never seen.
func TestReplacedCoordinatorAcknowledgesNothingOfVersion1(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(5)
		h.want(h.add(p), nil)
		h.failAppends(errNotEnoughReplicas)
		h.wantAppendError(h.add(p))
		h.want([]any{h.end(p, true, 0), h.end(p, true, 0)}, []any{p, p})
		h.failAppends(errNotEnoughReplicas)
		h.wantAppendError(h.end(p, true, 0))
	})
}
