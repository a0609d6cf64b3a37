package accessstate

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestRestoredBrokersInheritWhatAllHad(t *testing.T) {
	imageOf := func(features ...[]metadata.BrokerFeature) *metadata.Image {
		var records []metadata.Record
		for i, list := range features {
			records = append(records, &metadata.RegisterBrokerRecord{BrokerID: int32(i + 1), BrokerEpoch: 1, Features: list})
		}
		img, _, err := metadata.NewImage("").Apply(records, int64(len(records)), 1)
		if err != nil {
			t.Fatal(err)
		}
		return img
	}
	running := func(p Protection) []metadata.BrokerFeature { return []metadata.BrokerFeature{p.Announce()} }
	lost := imageOf(running(Authorizer|Login|SomeLogins|AllLogins|AcceptsOpen), running(Authorizer|SomeLogins|AcceptsOpen))
	restored := imageOf(OfAll(lost).RestoredFeatures())
	for _, node := range []int32{1, 9} {
		if got := Inherited(restored, node); got != Authorizer|SomeLogins {
			t.Errorf("node %d inherits %b", node, got)
		}
		if got := Inherited(lost, node); got != 0 {
			t.Errorf("without a restore, node %d inherits %b", node, got)
		}
	}
	if !HasEarlierBroker(restored) {
		t.Error("a restored broker counts as one that has run this release")
	}
}
