package mirror

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func TestPartitionAddedAfterPromotion(t *testing.T) {
	row := func(name string, prepare func(*fixture), topicName string, firstLed int32, want string) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			v, _ := f.view()
			status := mirroring.Topic{Name: topicName, Partitions: []mirroring.Partition{{Partition: firstLed}}}
			got := ""
			if id, found := f.l.addedAfterPromotion(v, status); found {
				got = id.String()
			}
			wantEqual(f.T, got, want)
		})
	}
	grown := func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions = 2 }); f.l.poll() }
	row("added", both(promoted, grown), "t", 0, "t-1")
	row("none added", both(promoted, (*fixture).fetch), "t", 0, "")
	row("another broker reports it", both(promoted, grown), "t", 1, "")
	row("failover", both(grown, failedOver), "t", 0, "")
	row("not promoted yet", both(grown, both(promoted, promoting)), "t", 0, "")
	row("unknown topic", both(promoted, grown), "u", 0, "")
}
