package backup

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
)

func TestUnencryptedBackupKeepsTheRegistryProgress(t *testing.T) {
	img, stored := metadata.NewImage("cluster"), extension.RegistryProgress{Sequence: 3, HighestID: 2}
	unknown := &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "plugin.token", Value: new("secret")}
	img, _, err := img.Apply(append(registrystate.Changes(img, stored), unknown), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	m := MetadataOf(img, false)
	if want := []string{"the broker config plugin.token"}; !slices.Equal(m.Omitted, want) {
		t.Errorf("omitted %q, want %q", m.Omitted, want)
	}
	if img, err = m.Image("cluster"); err != nil {
		t.Fatal(err)
	}
	if got := registrystate.Of(img); got != stored {
		t.Errorf("the backup has the progress %+v, want %+v", got, stored)
	}
}
