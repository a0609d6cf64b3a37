package compaction

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// garble overwrites the batch at an offset and reopens the log as if after a crash. Zeros would be taken for a power loss.
func (g *testLog) garble(offset int64) {
	g.t.Helper()
	g.overwrite(offset, 0xff)
}

// overwrite fills the batch at an offset with a byte, and reopens the log as if after a crash.
func (g *testLog) overwrite(offset int64, with byte) {
	g.t.Helper()
	for _, s := range g.log.Offsets().CleanSegments() {
		for l, err := range s.Batches(0, s.Size()) {
			must(g.t, err)
			if l.Batch.BaseOffset() != offset {
				continue
			}
			size := l.Batch.Size()
			must(g.t, g.log.Close())
			f, err := g.fs.OpenFile(s.Path(segment.LogFile), os.O_RDWR, 0)
			must(g.t, err)
			_, err = f.WriteAt(bytes.Repeat([]byte{with}, size), l.Position)
			must(g.t, errors.Join(err, f.Close()))
			g.open(false)
			return
		}
	}
	g.t.Fatalf("no batch at %d", offset)
}

// The records of an undecided transaction are kept and supersede nothing, and later markers and tombstones are kept
// too. Once an operator has decided the transaction, its records are compacted normally.
func TestCleanLeavesUndecided(t *testing.T) {
	const rest = " | 7-7:1 | 8-8:0 9-9:1c 10-12:3 | 13-13:1"
	for outcome, want := range map[string]string{
		"none":   "0-1:1 2-4:3" + rest, // e=1 is not superseded by 4
		"commit": "2-4:2" + rest,       // a=2 is superseded by 11
		"abort":  "0-1:1 2-4:0" + rest,
	} {
		g := newTestLog(t)
		g.put(kind{}, "e=1", "b=1")                              // 0
		g.put(kind{producer: 1, txn: true}, "a=2", "c=1", "e=2") // 2
		g.put(kind{}, "b=2")                                     // 5
		g.roll()
		g.end(1, 0, record.ControlCommit) // 6
		g.put(kind{}, "x=1")              // 7
		g.roll()
		g.put(kind{producer: 2, txn: true}, "d=1") // 8
		g.end(2, 0, record.ControlCommit)          // 9
		g.put(kind{}, "b", "a=3", "d=2")           // 10
		g.roll()
		g.put(kind{}, "y=1") // 13
		g.garble(6)
		list, err := g.log.UndecidedTxns()
		must(t, err)
		if len(list) != 1 || list[0].ProducerID != 1 || list[0].FirstOffset != 2 {
			t.Fatalf("undecided: %+v", list)
		}
		if outcome != "none" {
			must(t, g.log.DecideTxn(1, 2, outcome == "commit"))
		}
		for range 3 { // let tombstones and markers expire
			g.again()
			g.now = g.now.Add(2 * deleteRetentionMs * time.Millisecond)
		}
		if got := g.batches(); got != want {
			t.Errorf("decision %s: batches %s, want %s", outcome, got, want)
		}
	}
}

// A power loss has taken an ABORT marker. The producer's next transaction stays committed after a cleaning has merged the
// segments around the hole.
func TestCleanMergesAroundLostAbort(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{}, "x=1")                       // 0
	g.put(kind{producer: 1, txn: true}, "a=1") // 1
	g.end(1, 0, record.ControlAbort)           // 2
	g.put(kind{producer: 1, txn: true}, "b=1") // 3
	g.end(1, 0, record.ControlCommit)          // 4
	g.overwrite(2, 0)
	must(t, g.log.ContinueAt(0, 0))
	g.roll()
	g.put(kind{}, "y=1") // 5
	g.clean()
	g.wantRecords("0:x=1 3:b=1 5:y=1")
	if n := len(g.log.Offsets().CleanSegments()); n != 2 {
		t.Fatalf("%d segments, want 2", n)
	}
	for from, want := range []string{"0:x=1 3:b=1 5:y=1", "3:b=1 5:y=1", "3:b=1 5:y=1", "3:b=1 5:y=1"} {
		if got := join(consume(t, g.log, int64(from), commitlog.ReadCommitted)); got != want {
			t.Errorf("from %d: read %s, want %s", from, got, want)
		}
	}
}

// After a cleaning has merged the segments of a transaction and its COMMIT marker, the transaction stays committed even
// if the producer aborts a later one.
func TestCleanedCommitStaysCommitted(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{producer: 1, txn: true}, "h=0") // 0
	g.roll()
	g.put(kind{}, "x=1")              // 1
	g.end(1, 0, record.ControlCommit) // 2
	g.roll()
	g.put(kind{}, "y=1") // 3
	g.clean()
	g.put(kind{producer: 1, txn: true}, "h=1") // 4
	g.end(1, 0, record.ControlAbort)           // 5
	g.roll()
	g.put(kind{}, "z=1") // 6
	for range 2 {
		if got := join(consume(t, g.log, 0, commitlog.ReadCommitted)); got != "0:h=0 1:x=1 3:y=1 6:z=1" {
			t.Fatalf("read %s", got)
		}
		g.again()
	}
}
