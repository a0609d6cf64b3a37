package replica

import (
	"fmt"
	"math"
	"testing"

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
