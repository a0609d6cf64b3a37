package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// keyedBatch builds "commit", "abort", or a record of the key word[0], which is a tombstone if word ends in - and
// transactional if it ends in *.
func keyedBatch(t *testing.T, word string) record.Batch {
	switch word {
	case "commit":
		return record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, ProducerID: 1})
	case "abort":
		return record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 1})
	}
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 1}, Transactional: strings.HasSuffix(word, "*")})
	r := record.Record{Key: []byte(word[:1]), Value: []byte("value")}
	if strings.HasSuffix(word, "-") {
		r.Value = nil
	}
	wantError(t, b.Append(r), nil)
	return b.Build()
}

// The served log lacks the batches in parentheses, and the copy lacks those with a +.
func TestCompactionExplainsMissingRecords(t *testing.T) {
	f := func(batches string, want bool) {
		t.Helper()
		var copied, served, lacked []record.Batch
		words := strings.Fields(batches)
		for offset, word := range words {
			b := keyedBatch(t, strings.Trim(word, "()+"))
			b.SetBaseOffset(int64(offset))
			if word[0] != '+' {
				copied = append(copied, b)
			}
			if word[0] == '(' {
				lacked = append(lacked, b)
			} else {
				served = append(served, b)
			}
		}
		log := &servedLog{end: int64(len(words)), read: func(offset int64) (record.Batch, error) {
			for _, b := range served {
				if b.LastOffset() >= offset {
					return b, nil
				}
			}
			return nil, nil
		}}
		outcomes := txnOutcomes{served: log, copy: func(yield func(record.Batch, error) bool) {
			for _, b := range slices.Backward(copied) {
				if !yield(b, nil) {
					return
				}
			}
		}}
		missing := newMissingRecords(func(b record.Batch) bool { return outcomes.aborted(t.Context(), b) })
		for _, b := range lacked {
			if !missing.add(b) {
				t.Fatalf("%s: cannot add offset %d", batches, b.BaseOffset())
			}
		}
		got := missing.compactedIn(t.Context(), log)
		if got != want {
			t.Errorf("%s: got %t, want %t", batches, got, want)
		}
	}
	f("(a) b", false)
	f("(a) b a", true)
	f("a- (a-) b", true)
	f("a- (a) b", false)
	f("a- a (a-) b", false)
	f("(a) a (a) b", false)
	f("(a) (a-) b", true)
	f("a (a-) b", false)
	f("(a) a* commit", true)
	f("(a) a* abort", false)
	f("(a) a*", false)
	f("(a*) (commit) a", true)
	f("a* (commit) b* abort", false)
	f("a* (commit) b", false)
	f("(a*) abort b", true)
	f("(a*) (abort) b* commit", true)
	f("(a*) (commit) (b*) abort", false)
	f("abort (a*) b", false)
	f("(a*) (b*) +c +abort", true)
	f("(a*) +commit +abort", false)
	f("(a) (a*) +abort", false)
}
