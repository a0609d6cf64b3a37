package segment

import (
	"testing"
	"time"
)

func TestTxnMemory(t *testing.T) {
	s, err := Create(newFS(t), testDir, 0, smallConfig(), time.UnixMilli(t0))
	must(t, err)
	defer s.Close()
	if TxnMemory(s) != 0 {
		t.Errorf("got %d bytes without transactions, want 0", TxnMemory(s))
	}
	for i := range int64(100) {
		must(t, s.AppendAborted(AbortedTxn{ProducerID: 1, FirstOffset: 2 * i, LastOffset: 2*i + 1, LastStableOffset: 2*i + 2}))
	}
	got := TxnMemory(s)
	if got < 100*32 || got > 200*32 {
		t.Errorf("got %d bytes for 100 entries of 32 bytes", got)
	}
}
