package owner

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// The image of a new active controller stays in the previous epoch until the next change, unlike those of its followers.
func TestElectionWithoutChangeIsNoRollback(t *testing.T) {
	img, _, err := metadata.NewImage("c").Apply([]metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 9}}, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	facts := &Facts{
		Image: img, LogEnd: metalog.OffsetAndEpoch{Offset: 12, Epoch: 2},
		Ancestry: metalog.Ancestry{{Epoch: 1, Stamp: 1}, {Epoch: 2, Offset: 10, Stamp: 2}},
	}
	f := func(name string, node int32, offset int64, stamp uint32, wantFrozen bool) {
		p := &peer{session: session{node: node, epoch: 9}}
		p.Role, p.Metadata = roleOwner, metalog.Point{OffsetAndEpoch: metalog.OffsetAndEpoch{Offset: offset, Epoch: 2}, Stamp: stamp}
		if err := checkHistory(facts, []*peer{p}, "tier"); (err != nil) != wantFrozen {
			t.Errorf("%s: got %v, want a freeze: %v", name, err, wantFrozen)
		}
	}
	f("same election", 1, 12, 2, false)
	f("past the log", 1, 13, 2, true)
	f("election of a copy", 1, 12, 3, true)
	f("registration not applied", 2, 12, 2, true)
}
