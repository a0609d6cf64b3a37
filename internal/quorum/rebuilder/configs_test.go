package rebuilder

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestLossesOfConfigs(t *testing.T) {
	f := func(key, value, wantLoses, wantSets string) {
		t.Helper()
		other := new(metadata.Image)
		kept, _, err := other.Apply([]metadata.Record{&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: "1", Name: key, Value: &value}}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		loses, sets := losses(kept, []*metadata.Image{other})
		if strings.Join(loses, "") != wantLoses || strings.Join(sets, "") != wantSets {
			t.Errorf("got %q and %q, want %q and %q", loses, sets, wantLoses, wantSets)
		}
	}
	f("log.retention.ms", "5", `broker 1: log.retention.ms is "5" instead of the default, which can delete records`, "")
	f("log.retention.ms", "-1", "", `broker 1: log.retention.ms is "-1" instead of the default`)
	for _, key := range []string{"ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "unknown"} {
		f(key, "secret", "", "broker 1: "+key+" is a hidden value instead of the default")
	}
}
