package replica

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestMirrorKnowsThatOnlyTheSourceCompacts(t *testing.T) {
	withMirroredLog(t, "last record compacted", "3a 3b", "3a 3 3b", "", func(m *mirroredLog) {
		m.topic.Configs = map[string]string{"cleanup.policy": "compact"}
		m.apply(mirrorstate.Record(mirrorstate.TopicKey(topicID(1)), m.topic))
		m.want(m.fetch(), "[0a 1b 2b]")
	})
}

func TestMirrorSplitsBatch(t *testing.T) {
	whole := record.NewBuilder(record.BuilderOptions{Codec: record.Gzip, Transactional: true, Producer: &record.Producer{ID: 7, BaseSequence: math.MaxInt32}})
	for offset := range int64(3) {
		wantError(t, whole.Append(record.Record{Offset: offset}), nil)
	}
	whole.SetLastOffset(4)
	batch := whole.Build()
	for offset, want := range map[int64]string{2: "2 4 1 7 1 true", 3: "3 4 0 -1 -1 false"} {
		set, err := recordsFrom(offset, batch, nil)
		wantError(t, err, nil)
		b := record.Batch(set)
		if got := fmt.Sprint(b.BaseOffset(), b.LastOffset(), b.Count(), b.ProducerID(), b.BaseSequence(), b.IsTransactional()); got != want {
			t.Errorf("from offset %d: got %s, want %s", offset, got, want)
		}
	}
}

// The source's first leader has compacted the offsets 0 and 2 away, and its next leader has not.
func TestSubstituteMarkerIsNoDifference(t *testing.T) {
	for _, original := range []string{"abort", "commit", "c"} {
		withMirroredLog(t, original, "1a* 1b", "1 1b 1 1c", "compacted late", func(m *mirroredLog) {
			m.want(m.fetch(), "[0a 1b 2marker 3c], repair below 4")
			m.connect("1a* 1b 1" + original + " 1c")
			var got mirroring.Comparison
			source := SourcePartition{m.p, m.source, sourceEpoch}
			wantError(m.t, source.Compare(m.t.Context(), &got, time.Now(), func(int) error { return nil }), nil)
			m.want(fmt.Sprintf("%d equal, %d compacted, difference %q", got.Batches, got.Compacted, got.Difference), `3 equal, 1 compacted, difference ""`)
		})
	}
	withMirroredLog(t, "copied marker", "1a* 1abort", "1a* 1commit", "compacted", func(m *mirroredLog) {
		m.want(m.fetch(), "[0a 1marker], diverged")
	})
}
