package dump

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// transactionLog writes a partition with one batch for each word. "d1" is a record of producer 1, "c1" and "a1" are its markers,
// "p0" is a plain record, and "/" starts a segment. A batch that ends in "!" is corrupt.
func transactionLog(t *testing.T, script string) *vfs.Mem {
	mem, offset := vfs.NewMem(), int64(0)
	for words := range strings.SplitSeq(script, "/") {
		path, data := "/t-0/"+segment.Name(offset, segment.LogFile, ""), []byte(nil)
		for word := range strings.FieldsSeq(words) {
			o := record.BuilderOptions{BaseOffset: offset}
			if word[0] != 'p' {
				o.Producer, o.Transactional = &record.Producer{ID: int64(word[1] - '0')}, true
			}
			b := record.NewBuilder(o)
			if err := b.Append(record.Record{Offset: offset, Value: []byte(word)}); err != nil {
				t.Fatal(err)
			}
			batch := b.Build()
			if end, ok := map[byte]record.ControlType{'a': record.ControlAbort, 'c': record.ControlCommit}[word[0]]; ok {
				batch = record.EndTxnMarker(record.EndTxn{Type: end, ProducerID: o.Producer.ID, BaseOffset: offset})
			}
			if strings.HasSuffix(word, "!") {
				batch[len(batch)-1] ^= 1
			}
			data, offset = append(data, batch...), offset+1
		}
		offlinetest.MustWrite(t, mem, path, data)
	}
	return mem
}

// marksOf returns "OFFSET:MARK" for each marked record in the JSON output, and the warnings. It checks that the text has as many marks.
func marksOf(t *testing.T, fsys vfs.FS, paths ...string) (marked, warnings string) {
	t.Helper()
	var out, text, warned bytes.Buffer
	jsonErr := Files(t.Context(), &out, paths, Options{FS: fsys, JSON: true, Warnings: &warned})
	textErr := Files(t.Context(), &text, paths, Options{FS: fsys, DeepIteration: true})
	if err := errors.Join(jsonErr, textErr); err != nil && !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
	var list []string
	for _, r := range readJSON(t, &out) {
		if mark := r["transaction"]; mark != nil {
			list = append(list, fmt.Sprintf("%v:%v", r["offset"], mark))
		}
	}
	if n := strings.Count(text.String(), "] transaction: "); n != len(list) {
		t.Errorf("the text marks %d records, and the JSON %v", n, list)
	}
	return strings.Join(list, " "), warned.String()
}

func TestUncommittedRecordsAreMarked(t *testing.T) {
	const first, second = "/t-0/" + offlinetest.Log0, "/t-0/00000000000000000002.log"
	f := func(mem *vfs.Mem, want, wantWarning string, paths ...string) {
		t.Helper()
		got, warnings := marksOf(t, offlinetest.ReadOnly{FS: mem}, paths...)
		warned := strings.Contains(warnings, "unresolved")
		if got != want || !strings.Contains(warnings, wantWarning) || warned != (wantWarning != "") {
			t.Errorf("got %q and %q, want %q and %q", got, warnings, want, wantWarning)
		}
	}
	f(transactionLog(t, "d1 d2 p0 a1 c2 d1 c1 d2 a2"), "0:aborted 7:aborted", "", "/t-0")
	f(transactionLog(t, "d1 d2 c2 d1 p0"), "0:unresolved 3:unresolved", "the first at offset 0: no marker follows", "/t-0")

	spanning := transactionLog(t, "d1 d2 / d1 c2 d2 / p0 / a1 c2")
	f(spanning, "0:aborted 2:aborted", "", "/t-0")
	f(spanning, "0:aborted", "", first)
	f(spanning, "2:aborted 0:aborted 0:aborted", "", second, first, first)

	// The producer's next valid marker belongs to its next transaction.
	corrupt := transactionLog(t, "d2 c2 d1 a1! d1 c1")
	f(corrupt, "2:unresolved", "data that is corrupt", "/t-0")
	for outcome, want := range map[checkpoint.TransactionOutcome][2]string{
		checkpoint.Undecided: {"2:unresolved", "gregor topics decide"}, checkpoint.Abort: {"2:aborted"}, checkpoint.Commit: {},
	} {
		lost := []checkpoint.LostTransaction{{ProducerID: 1, FirstOffset: 2, EndOffset: 4, Outcome: outcome}}
		if err := checkpoint.WriteTransactions(corrupt, "/t-0/"+checkpoint.TransactionsFile, lost); err != nil {
			t.Fatal(err)
		}
		f(corrupt, want[0], want[1], "/t-0")
	}

	indexed, entry := transactionLog(t, "d1 a1! d1 c1"), make([]byte, files.TxnEntrySize)
	entry[9], entry[25], entry[33] = 1, 1, 2 // the producer, the offset of the marker, and the last stable offset
	offlinetest.MustWrite(t, indexed, "/t-0/00000000000000000000.txnindex", entry)
	f(indexed, "0:aborted", "", "/t-0")
}

// The records that are marked as aborted are exactly those that Kafka's transaction indexes cover.
func TestMarksAgreeWithKafkasIndexes(t *testing.T) {
	const dir = "data/txn-0"
	fsys, _ := offlinetest.Unpack(t, "kafka-4.4.0-kraft")
	var indexed []segment.AbortedTxn
	var want []string
	paths := filesOf(t, fsys, []string{dir})
	for _, path := range paths {
		if kind, _ := files.Classify(path); kind == files.TxnIndexFile {
			data, readErr := files.Read(fsys, path)
			list, err := files.DecodeTxns(data)
			if err := errors.Join(readErr, err); err != nil {
				t.Fatal(err)
			}
			indexed = append(indexed, list...)
		}
	}
	for line := range strings.Lines(dump(t, fsys, Options{}, dir)) {
		var first, last, skipped, producer int64
		_, err := fmt.Sscanf(line, "baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d",
			&first, &last, &skipped, &skipped, &skipped, &producer)
		covers := func(a segment.AbortedTxn) bool {
			return a.ProducerID == producer && a.FirstOffset <= first && last < a.LastOffset
		}
		for offset := first; err == nil && offset <= last && slices.ContainsFunc(indexed, covers); offset++ {
			want = append(want, fmt.Sprintf("%d:aborted", offset))
		}
	}
	marked, _ := marksOf(t, fsys, dir)
	got := slices.DeleteFunc(strings.Fields(marked), func(mark string) bool { return strings.HasSuffix(mark, "unresolved") })
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The marker of a remote segment's last transactions is in a later segment, so its manifest has their outcomes.
func TestOutcomesFromAManifest(t *testing.T) {
	a := &lookahead{
		fs: transactionLog(t, "d1 c1 d1 d2 d3"), paths: []string{"/t-0/" + offlinetest.Log0}, markers: map[int64][]marker{}, unended: noRemoteMarker,
		manifest: []remote.Outcome{{ProducerID: 1, FirstOffset: 2, Aborted: true}, {ProducerID: 2, FirstOffset: 3}},
	}
	got := []outcome{a.outcome(t.Context(), 1, 0), a.outcome(t.Context(), 1, 2), a.outcome(t.Context(), 2, 3), a.outcome(t.Context(), 3, 4)}
	if want := []outcome{committed, aborted, committed, noRemoteMarker}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
