package recoverer

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
)

func TestLossesOfSchemas(t *testing.T) {
	with := func(w extension.RegistryProgress) *metadata.Image {
		img := new(metadata.Image)
		img, _, err := img.Apply(registrystate.Changes(img, w), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		return img
	}
	older, newer := with(extension.RegistryProgress{Sequence: 2, RolledBackAt: 3}), with(extension.RegistryProgress{Sequence: 4})
	if loses, _ := losses(older, []*metadata.Image{newer}); strings.Join(loses, "") != "at least 2 changes of the schema registry" {
		t.Errorf("the older branch loses %q", loses)
	}
	for _, other := range []*metadata.Image{older, new(metadata.Image)} {
		if loses, sets := losses(newer, []*metadata.Image{other}); len(loses)+len(sets) > 0 {
			t.Errorf("the newer branch loses %q and sets %q", loses, sets)
		}
	}
}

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
