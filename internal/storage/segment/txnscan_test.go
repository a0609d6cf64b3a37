package segment

import (
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// A txnLog appends batches of transactional and other producers to a segment.
type txnLog struct {
	t      *testing.T
	s      *Segment
	next   int64
	starts []int64 // positions
}

func newTxnLog(t *testing.T, m vfs.FS, base int64) *txnLog {
	t.Helper()
	return &txnLog{t: t, s: create(t, m, base, smallConfig()), next: base}
}

func (l *txnLog) append(b []byte) {
	l.t.Helper()
	l.starts = append(l.starts, l.s.Size())
	must(l.t, l.s.Append(b))
	l.next = record.Batch(b).NextOffset()
}

// data returns a batch of two records whose values have the given size.
func (l *txnLog) data(producerID int64, transactional bool, size int) []byte {
	l.t.Helper()
	o := record.BuilderOptions{BaseOffset: l.next, Transactional: transactional}
	if producerID >= 0 {
		o.Producer = &record.Producer{ID: producerID}
	}
	b := record.NewBuilder(o)
	for i := range int64(2) {
		must(l.t, b.Append(record.Record{Offset: l.next + i, Timestamp: t0, Value: make([]byte, size)}))
	}
	return b.Build()
}

func (l *txnLog) plain()              { l.append(l.data(-1, false, 9)) }
func (l *txnLog) idempotent(id int64) { l.append(l.data(id, false, 9)) }
func (l *txnLog) transacted(id int64) { l.append(l.data(id, true, 9)) }
func (l *txnLog) compacted(id int64)  { l.append(record.EmptyBatch(l.data(id, true, 9))) }
func (l *txnLog) skip(offsets int64)  { l.next += offsets }
func (l *txnLog) abort(id int64)      { l.marker(id, record.ControlAbort) }
func (l *txnLog) commit(id int64)     { l.marker(id, record.ControlCommit) }
func (l *txnLog) reopen(bound int64)  { l.reopenWith(bound, smallConfig()) }
func (l *txnLog) flip(i int, bit int64) {
	flip(l.t, l.s.files.fs, l.s.Path(LogFile), l.starts[i]*8+bit)
}

func (l *txnLog) marker(id int64, kind record.ControlType) {
	l.append(record.EndTxnMarker(record.EndTxn{Type: kind, ProducerID: id, Timestamp: t0, BaseOffset: l.next}))
}

// reopenWith reopens the segment, so that all its bytes are unverified. A bound of 0 leaves quarantine off.
func (l *txnLog) reopenWith(bound int64, cfg Config) {
	l.t.Helper()
	must(l.t, l.s.Close())
	s, err := Open(l.s.files.fs, testDir, l.s.BaseOffset(), cfg)
	must(l.t, err)
	l.s = s
	if bound > 0 {
		s.EnableQuarantine(bound)
	}
}

func (l *txnLog) want(name string, want TxnScan) {
	l.t.Helper()
	got, err := l.s.ScanTxns(l.s.Size())
	if err != nil {
		l.t.Errorf("%s: %v", name, err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		l.t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

func TestScanTxns(t *testing.T) {
	l := newTxnLog(t, newFS(t), 100)
	l.plain()       // 100, 101
	l.idempotent(1) // 102, 103
	l.transacted(1) // 104, 105
	l.transacted(2) // 106, 107
	l.transacted(1) // 108, 109
	l.commit(2)     // 110
	l.abort(1)      // 111
	l.abort(1)      // 112: the transaction has no records in this segment
	l.transacted(4) // 113, 114
	l.transacted(3) // 115, 116
	l.compacted(5)  // 117, 118
	l.abort(9)      // 119
	l.abort(2)      // 120
	want := TxnScan{
		Aborted: []ScannedTxn{{1, 104, 111, -1, 112}, {1, -1, 112, 112, 113}, {9, -1, 119, -1, 113}, {2, -1, 120, 111, 113}},
		Open:    []OpenTxn{{4, 113}, {3, 115}},
		End:     121, Intact: true,
	}
	l.want("as written", want)
	l.reopen(121)
	l.want("opened", want)
	l.reopen(0)
	l.want("with quarantine off", want)

	got, err := l.s.ScanTxns(l.starts[6])
	must(t, err)
	if diff := cmp.Diff(TxnScan{Open: []OpenTxn{{1, 104}}, End: 111, Intact: true}, got); diff != "" {
		t.Errorf("up to the marker (-want +got):\n%s", diff)
	}
}

// A non-transactional batch from a producer with an open transaction is accepted if its checksum is correct.
func TestScanTxnsEndedElsewhere(t *testing.T) {
	l := newTxnLog(t, newFS(t), 0)
	l.transacted(1)
	l.idempotent(1) // no marker was seen, so the scan still lists the transaction as open
	l.want("ended", TxnScan{Open: []OpenTxn{{1, 0}}, End: 4, Intact: true})
}

// A control batch that is not a transaction marker does not end a transaction.
func TestScanTxnsOtherControls(t *testing.T) {
	l := newTxnLog(t, newFS(t), 0)
	l.transacted(1)
	o := record.BuilderOptions{BaseOffset: l.next, Producer: &record.Producer{ID: 1}}
	l.append(record.ControlBatch(o, t0, record.ControlType(2), []byte("leader change")))
	l.want("leader change", TxnScan{Open: []OpenTxn{{1, 0}}, End: 3, Intact: true})
}

// An offset gap left by compaction is not corruption. If the segment is unverified, a gap makes the scan verify it.
func TestScanTxnsGaps(t *testing.T) {
	l := newTxnLog(t, newFS(t), 0)
	l.transacted(1)
	l.skip(5)
	l.abort(1)
	l.skip(3)
	l.transacted(2)
	want := TxnScan{Aborted: []ScannedTxn{{1, 0, 7, -1, 8}}, Open: []OpenTxn{{2, 11}}, End: 13, Intact: true}
	l.want("as written", want)
	l.reopen(20)
	l.want("unverified", want)
	if l.s.health.progress.Load() != nil || len(l.s.CorruptRanges()) > 0 {
		t.Error("the gap was not verified, or was quarantined")
	}
	l.want("once more", want)
	l.reopen(0)
	l.want("with quarantine off", want)
}

// A scan that finds corruption is not Intact, and quarantines the corrupt range.
func TestScanTxnsCorruption(t *testing.T) {
	const body, size, magic = 70 * 8, 8 * 8, 16 * 8
	f := func(name string, i int, bit int64) {
		t.Helper()
		l := newTxnLog(t, newFS(t), 0)
		l.transacted(1)
		l.transacted(2)
		l.abort(1)
		l.commit(2)
		l.transacted(3)
		l.idempotent(3)
		l.plain()
		l.flip(i, bit)
		l.reopen(l.next)
		l.want(name, TxnScan{})
		if len(l.s.CorruptRanges()) != 1 {
			t.Errorf("%s: corrupt ranges %v", name, l.s.CorruptRanges())
		}
		l.want(name+", once more", TxnScan{})
		if bit < size {
			return // with quarantine off, a wrong base offset is not detected
		}
		l.reopen(0)
		l.want(name+", with quarantine off", TxnScan{})
	}
	f("first of a transaction", 0, body)
	f("marker", 2, body)
	f("length of a marker", 2, size+14)
	f("length of a batch", 1, size+31)
	f("not of the transaction any more", 5, body)
	f("offset of a marker", 3, 7*8+4)
	f("magic", 1, magic+6)

	l := newTxnLog(t, newFS(t), 0)
	l.transacted(1)
	l.transacted(1)
	l.plain()
	l.flip(1, body) // not detected, because the scan reads only this batch's header
	l.reopen(6)
	l.want("second of a transaction", TxnScan{Open: []OpenTxn{{1, 0}}, End: 6, Intact: true})
}

// The scan also handles batches that are larger than its read buffer.
func TestScanTxnsLarge(t *testing.T) {
	l := newTxnLog(t, newFS(t), 0)
	l.append(l.data(1, true, 100<<10))
	l.append(l.data(1, true, 100<<10))
	l.abort(1)
	l.append(l.data(2, true, blockSize/2))
	l.commit(2)
	want := TxnScan{Aborted: []ScannedTxn{{1, 0, 4, -1, 5}}, End: 8, Intact: true}
	l.want("as written", want)
	l.reopen(8)
	l.want("opened", want)
}

func TestHeaders(t *testing.T) {
	l := newTxnLog(t, newFS(t), 10)
	l.plain()
	l.transacted(7)
	l.abort(7)
	l.idempotent(8)
	all := []Header{
		{10, 11, l.starts[0], -1, 2, false, false},
		{12, 13, l.starts[1], 7, 2, true, false},
		{14, 14, l.starts[2], 7, 2, true, true},
		{15, 16, l.starts[3], 8, 2, false, false},
	}
	f := func(name string, from, to int64, atMost int, want []Header) {
		t.Helper()
		var got []Header
		err := l.s.Headers(from, to, func(h Header) bool {
			got = append(got, h)
			return len(got) < atMost
		})
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
	f("all", 0, l.s.Size(), 9, all)
	f("the first two", 0, l.s.Size(), 2, all[:2])
	f("one", l.starts[1], l.starts[2], 9, all[1:2])
	f("none", l.starts[1], l.starts[1], 9, nil)
	f("range ends inside a batch", l.starts[1], l.starts[1]+1, 9, all[1:2])
	f("beyond the end", l.starts[3], l.s.Size()+1000, 9, all[3:])

	l.flip(1, 70*8)
	l.reopen(17)
	_, err := l.s.Scrub(nil)
	must(t, err)
	f("corruption", 0, l.s.Size(), 9, slices.Delete(slices.Clone(all), 1, 2))

	// With quarantine off, an invalid header is an error and an incomplete batch ends the scan.
	l.flip(1, 16*8+6)
	l.reopen(0)
	if err := l.s.Headers(0, l.s.Size(), func(Header) bool { return true }); !isCorruption(err) {
		t.Errorf("bad magic: got %v", err)
	}
	l.flip(1, 16*8+6)
	file, err := l.s.files.fs.OpenFile(l.s.Path(LogFile), os.O_RDWR, 0)
	must(t, err)
	must(t, file.Truncate(l.starts[3]+70))
	must(t, file.Close())
	l.reopen(0)
	f("truncated", 0, l.s.Size()+1000, 9, all[:3])
}
