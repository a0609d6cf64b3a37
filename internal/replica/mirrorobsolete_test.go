package replica

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// obsolete compares in the smallest possible steps, and returns the offsets to remove.
func (m *mirroredLog) obsolete() string {
	log, reference := m.p.log.Load(), Reference{Leader: m.source, Charge: func(int) error { return nil }}
	var offsets []int64
	for next, end := int64(0), log.Offsets().End; next < end; {
		o, err := m.p.FindObsolete(m.t.Context(), log, reference, next, end, time.Time{})
		if err != nil {
			_, differs := errors.AsType[*MirrorFailure](err)
			return fmt.Sprint("error, differs: ", differs)
		}
		removal, _ := o.Removal()
		for b := range record.Batches(logBytes(m.t, log, end)) {
			var r record.Reader
			for r.Open(b); r.Next(); {
				if removal.First <= r.Offset && r.Offset < removal.End && removal.Obsolete(&r) {
					offsets = append(offsets, r.Offset)
				}
			}
			r.Close()
		}
		next = o.Next()
	}
	return fmt.Sprint(offsets)
}

func TestFindObsolete(t *testing.T) {
	f := func(name, copied, source, want string) {
		withMirroredLog(t, name, copied, source, "compacted", func(m *mirroredLog) { m.want(m.obsolete(), want) })
	}
	f("deleted", "1a 1b 1 1c", "1 1b 1 1c", "[0]")
	f("compacted only here", "1b 1 1a", "1b 1a 1a", "[]")
	f("tombstone", "1a- 1b", "1 1b", "[]")
	f("below the source's start", "1a 1b 1c", "_ 1 1c", "[1]")
	f("a new leader still has the tombstone", "1a 1b 1 1a", "1a 1b 1a- 1a", "[0]")
	f("other record", "1a 1b", "1 1x", "error, differs: true")
	f("truncated source", "1a 1b", "1a", "error, differs: false")
}

func TestInsertAborts(t *testing.T) {
	f := func(set []byte, want string, ids ...int64) {
		t.Helper()
		var producers []commitlog.ProducerInfo
		for _, id := range ids {
			producers = append(producers, commitlog.ProducerInfo{ProducerID: id})
		}
		out, err := insertAborts(set, 0, producers)
		got := ""
		for b := range record.Batches(out) {
			if kind, ok := b.ControlType(); ok && kind == record.ControlAbort {
				got += fmt.Sprintf("%d@%d ", b.ProducerID(), b.BaseOffset())
			}
		}
		if got != want || (err != nil) != (want == "") {
			t.Errorf("got %q and the error %v, want %q", got, err, want)
		}
	}
	_, set := servedFrom(t, "1 1a* 1 1commit") // of producer 1
	f(set, "1@0 2@2 ", 2, 1)
	f(set, "", 1, 2, 3)
	f(record.EmptyBatch(keyedBatch(t, "commit")), "1@0 ", 1)
}
