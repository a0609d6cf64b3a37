package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestStampEpochs(t *testing.T) {
	f := func(previous int32, source, want []int32) {
		t.Helper()
		var set []byte
		for i := range source {
			set = append(set, record.EndTxnMarker(record.EndTxn{BaseOffset: int64(i), LeaderEpoch: &source[i]})...)
		}
		stampEpochs(set, previous)
		var got []int32
		for b := range record.Batches(set) {
			if err := b.Verify(); err != nil {
				t.Error(err)
			}
			got = append(got, b.LeaderEpoch())
		}
		if !slices.Equal(got, want) {
			t.Errorf("epochs %v after %d: got %v, want %v", source, previous, got, want)
		}
	}
	f(2, []int32{2, 3, 7}, []int32{2, 3, 7})
	f(-1, []int32{-1, -1}, []int32{0, 0})
	f(4, []int32{0, 5, 1}, []int32{4, 5, 5})
}

// The test uses real time, because a wait for a mutex stops the clock of a bubble.
func TestIdleMirrorStaysReadOnly(t *testing.T) {
	f := func(name string, next any) {
		t.Run(name, func(t *testing.T) {
			b := newTestManager(t, nil)
			defer b.Close()
			key := mirrorstate.TopicKey(topicID(1))
			b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
			b.apply(mirrorstate.Record(key, mirrorstate.Topic{Mirror: "m", State: mirroring.Promoting}))
			p := b.partition("t")
			img, delta, err := b.img.Apply([]metadata.Record{mirrorstate.Record(key, next)}, b.img.Offset+1, 1)
			wantError(t, err, nil)

			applied := make(chan error, 1)
			err = p.asIdleMirror(NoEpoch, func(*commitlog.Log, *PartitionState) error {
				go func() { applied <- b.Apply(delta) }()
				for b.Image() != img { // the mirrors are the next step of Apply
					time.Sleep(time.Millisecond)
				}
				time.Sleep(50 * time.Millisecond)
				if got := p.topic.mirror.Load(); !got.ReadOnly() {
					t.Errorf("the topic's state has become %+v during the callback", got)
				}
				return nil
			})
			wantError(t, err, nil)
			wantError(t, <-applied, nil)
			_, err = p.Append(set(t, "x"), client)
			wantError(t, err, nil)
		})
	}
	f("promoted", mirrorstate.Topic{Mirror: "m", State: mirroring.Promoted})
	f("promoted, and the mirror is deleted", nil)
}
