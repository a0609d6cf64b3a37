package replica

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A scriptedLog also knows the leader epoch of each offset.
type scriptedLog struct {
	servedLog
	epochs []int
}

// epochEnd returns the offset at which the log continues with a later leader epoch, or -1.
func (l *scriptedLog) epochEnd(epoch int32) int64 {
	return int64(slices.IndexFunc(l.epochs, func(e int) bool { return e > int(epoch) }))
}

// servedFrom builds a log with one word for each offset: a leader epoch, followed by a word for keyedBatch. An epoch alone is a
// gap, and _ is an offset below the log start. The partition is in epoch 3.
func servedFrom(t *testing.T, text string) (l *scriptedLog, data []byte) {
	words := strings.Fields(text)
	l = new(scriptedLog)
	l.servedLog = servedLog{partition: &metadata.Partition{LeaderEpoch: 3}, start: int64(strings.Count(text, "_")), end: int64(len(words))}
	for offset, word := range words {
		epoch, _ := strconv.Atoi(word[:1])
		l.epochs = append(l.epochs, epoch)
		if len(word) > 1 {
			b := keyedBatch(t, word[1:])
			b.SetBaseOffset(int64(offset))
			b.SetLeaderEpoch(int32(epoch))
			data = append(data, b...)
		}
	}
	l.read = func(offset int64) (record.Batch, error) {
		for b := range record.Batches(data) {
			if b.LastOffset() >= offset {
				return b, nil
			}
		}
		return nil, nil
	}
	return l, data
}

// keyedBatch builds "commit", "abort", "placeholder", or a record of the key word[0], which is a tombstone if word ends in - and
// transactional if it ends in *.
func keyedBatch(t *testing.T, word string) record.Batch {
	switch word {
	case "placeholder":
		return record.GapBatch(0, 0, 0, -1)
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

func TestRedundantCopies(t *testing.T) {
	f := func(name, copied, served, facts string, want bool) {
		t.Helper()
		const dir = "/t-0.0123456789abcdef0123456789abcdef-stray"
		fsys := vfs.NewMem()
		_, data := servedFrom(t, copied)
		wantError(t, fsys.Mkdir(dir, 0o755), nil)
		wantError(t, vfs.WriteFileAtomic(fsys, dir+"/00000000000000000000.log", data), nil)
		e := discard.ReadEntry(fsys, dir, discard.ReadNote(fsys, dir, topic.Partition{Topic: "t"}))
		l, _ := servedFrom(t, served)
		l.compacted = strings.Contains(facts, "compacted")
		if !strings.Contains(facts, "unclean") {
			l.partition.CleanEpochs = l.partition.LeaderEpoch
		}
		if got := l.has(t.Context(), e, !strings.Contains(facts, "foreign")); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	f("prefix", "1a 1b", "1a 1b 2c", "unclean foreign", true)
	f("one equal batch", "1a", "1a", "unclean foreign", true)
	f("other records in the same epoch", "1a 1b", "1a 1c", "", false)
	f("gap", "1a 1b", "1a 1 2c", "", false)

	f("expired", "1a 1b", "_ _ 2c", "", true)
	f("expired in another topic", "1a 1b", "_ 1b", "foreign", false)
	f("expired before an equal batch", "1a 1b", "_ 1b", "unclean", true)
	f("expired or replaced", "1a 1b", "_ _ 2c", "unclean", false)

	f("uncommitted tail", "1a 1b", "1a", "", true)
	f("replaced tail", "1a 1b", "1a 2c", "", true)
	f("lost tail", "1a 1b", "1a", "unclean", false)
	f("lost and replaced tail", "1a 1b", "1a 2c", "unclean", false)

	f("superseded key", "1a 1b", "1 1b 1a", "compacted", true)
	f("another key in the same epoch", "1a 1b", "1a 1c", "compacted", false)
	f("replaced tail of a compacted log", "1a 1b", "1a 2c", "compacted", true)
	f("key of a batch that an unclean election has replaced", "1a 2b", "2c 2b 2a", "compacted unclean", false)
	f("gap after clean elections", "1a 1b", "1 1b 1c", "compacted", true)
	f("gap at the end of its epoch after clean elections", "1a 1b", "1a 1 2c", "compacted", true)
	f("gap before an equal batch", "1a 1b", "1 1b 2c", "compacted unclean", true)
	f("offsets that were given up", "1a 1b", "1a 1placeholder 2c", "compacted", false)
	f("tail replaced by compacted records", "1a 1b", "1a 2 2c", "compacted", true)
	f("whole log replaced by compacted records", "1a", "2 2c", "compacted", true)
	f("lost tail replaced by compacted records", "1a 1b", "1a 2 2c", "compacted unclean", false)
}

func TestMirrorAgreesOnHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		if h.Earlier.BaseOffset() != h.Later.BaseOffset() { // the records are equal, and a source may choose other boundaries
			h.Want = logmatch.Same
		}
		if got := compareBatches(&logmatch.Mirrored{Compacted: h.Compacted}, h.Earlier, h.Later, 1); got != h.Want {
			t.Errorf("%s: got %d, want %d", h.Name, got, h.Want)
		}
	}
}

func TestFollowerAgreesOnHistories(t *testing.T) {
	for _, history := range logtest.Histories() {
		withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
			h.config.Compact = history.Compacted
			h.create("t", 1, 1)
			h.setEpoch(metadata.NoLeader, 2)
			for i, b := range []record.Batch{history.Later, history.Earlier} {
				_, err := h.nodes[int32(i+1)].log(0).AppendAsFollower(b, 2)
				wantError(t, err, nil)
			}
			h.setEpoch(1, metadata.RecoveryEpoch(2))
			time.Sleep(5 * time.Second)
			if kept := h.nodes[2].logs.SetAsideEntries(); (len(kept) > 0) != (history.Want == logmatch.Different) {
				t.Errorf("%s: the follower has set aside %d directories", history.Name, len(kept))
			}
		})
	}
}
