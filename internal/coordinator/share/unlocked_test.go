package share

import "testing"

func TestRequestsOfAnOpenSessionDoNotLockTheManager(t *testing.T) {
	run(t, func(h *harness) {
		h.produce(8)
		c := h.join("a")
		c.gets("0-7#1")
		h.Manager.mu.Lock() // a call that takes it never returns
		defer h.Manager.mu.Unlock()
		_, err := h.Resume([]byte("g"), []byte("a"), 1, []ID{testID}, nil)
		h.must(err)
		c.acks(nil, ack(0, 4, Accept), ack(5, 7, Release))
		c.gets("5-7#2")
		want := RecordCounts{Acquired: 11, Redelivered: 3, Acknowledged: [numTypes]int64{Accept: 5, Release: 3}}
		if got := h.Stats().Records(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
