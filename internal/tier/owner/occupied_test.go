package owner

import (
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

func TestTierOfAClusterWithTheSameTopics(t *testing.T) {
	occupy := func(b *broker, history string, records []metadata.Record) {
		f := Facts{Image: metadata.NewImage("c"), LogEnd: current.OffsetAndEpoch}
		f.apply(records...)
		other := backup.Backup{ClusterID: "c", Generation: theirs.Generation, Metadata: backup.MetadataOf(f.Image, false), Time: time.Now()}
		other.History = history
		must(0, other.Save(b.t.Context(), b.Storage))
	}
	run(t, "is unchanged until a claim", func(t *testing.T, b *broker) {
		occupy(b, theirs.History, metatest.TopicRecords(1))
		before := b.store.Keys("")
		b.start()
		b.after(time.Minute, "occupied")
		if got := b.store.Keys(""); !slices.Equal(got, before) {
			t.Errorf("got the objects %q, want %q", got, before)
		}
		b.claim()
		b.after(claimTime, "owner")
	})
	for name, prepare := range map[string]func(*broker){
		"other topics": func(b *broker) { occupy(b, theirs.History, metatest.TopicRecords(2)) },
		"own history":  func(b *broker) { occupy(b, ours.History, metatest.TopicRecords(1)) },
		"already shared": func(b *broker) {
			occupy(b, theirs.History, metatest.TopicRecords(1))
			b.mark(ours.name())
		},
	} {
		run(t, name, func(t *testing.T, b *broker) {
			prepare(b)
			b.start()
			b.after(time.Minute, "owner")
		})
	}
}
