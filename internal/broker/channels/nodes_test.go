package channels

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// The connections of a broker are exempt from the memory limit, so no application may pass for one by accident.
func TestClientIDsOfBrokers(t *testing.T) {
	img, _, err := metadata.NewImage("").Apply([]metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: 1}}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]bool{
		"broker-2-fetcher-0": true, "gregor-liveness": true,
		"2": false, "broker-2": false, "broker-7-fetcher-0": false, "broker-service-2": false, "": false,
	} {
		if got := isOfBroker(id, func() *metadata.Image { return img }); got != want {
			t.Errorf("%q: got %v, want %v", id, got, want)
		}
	}
}
