package check

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
)

func TestCheckSetAsideTail(t *testing.T) {
	const dir = "../orders-0.cfee3120ce5c461781502005ee7f3698-stray/"
	x := newFixture(t)
	tail := slices.Concat[[]byte](
		offlinetest.Batch(40, 3, record.BuilderOptions{Producer: &record.Producer{ID: 7}, Transactional: true}),
		record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, BaseOffset: 42, ProducerID: 7, LeaderEpoch: new(int32(3)), Timestamp: 2000}))
	x.Put(dir+log40, tail)
	x.Put(dir+"partition.metadata", x.Get("partition.metadata"))
	for _, path := range []string{"/data", x.Path(dir)} {
		r := mustCheck(t, offlinetest.ReadOnly{FS: x.Mem}, path)
		if r.Damaged() > 0 {
			t.Errorf("%s: got %v, want only notes", path, r.Findings)
		}
	}
	tail[record.HeaderSize+2] ^= 1
	x.Put(dir+log40, tail)
	x.wantFinding(dir+log40, "corrupt")
}

// A power loss after a move between log directories leaves the old directory with files that were never synced.
func TestCheckSourceOfMoveAfterPowerLoss(t *testing.T) {
	const dir = "../orders-0.cfee3120ce5c461781502005ee7f3698-delete/"
	const snapshot = dir + "00000000000000000040.snapshot"
	x := newFixture(t)
	x.Put(dir+log40, offlinetest.Batch(40, 3, record.BuilderOptions{}))
	x.Put(dir+"partition.metadata", x.Get("partition.metadata"))
	x.Put(snapshot, nil)
	if r := mustCheck(t, offlinetest.ReadOnly{FS: x.Mem}, "/data"); r.Damaged() > 0 {
		t.Errorf("got %v, want only notes", r.Findings)
	}
	x.Put(dir+checkpoint.DeletedNoteFile, nil)
	if r := mustCheck(t, offlinetest.ReadOnly{FS: x.Mem}, "/data"); r.Damaged() == 0 {
		t.Errorf("got %v, want damage in a directory that an undelete may need", r.Findings)
	}
}
