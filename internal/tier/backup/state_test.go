package backup

import (
	"maps"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/security/scram"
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

func TestBackupKeepsRemovedUsersAndGuardKeys(t *testing.T) {
	img := metadata.NewImage("cluster")
	existing := []string{applied.UserItem("alice"), applied.CredentialItem("alice", scram.SHA512)}
	removed := []string{applied.UserItem("eve"), applied.CredentialItem("alice", scram.SHA256)}
	first := []string{applied.FirstUserItem("alice", scram.SHA512), applied.FirstUserItem("eve", scram.SHA512)}
	records := []metadata.Record{
		&metadata.UserScramCredentialRecord{Name: "alice", Mechanism: int8(scram.SHA512)},
		&metadata.RegisterBrokerRecord{
			BrokerID: 1, EndPoints: []metadata.BrokerEndpoint{{Name: "CLIENTS"}},
			Features: accessstate.ListenerKeys{"CLIENTS": 3, "CONTROLLER": 1}.RestoredFeatures(),
		},
	}
	records = slices.Concat(records, applied.Replace(img, 1, slices.Concat(existing, removed)), applied.AddFirstUsers(img, first))
	img, _, err := img.Apply(records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	f := func(withSecrets bool, ofNodes, ofFlag []string) {
		t.Helper()
		m := MetadataOf(img, withSecrets)
		if want := (accessstate.ListenerKeys{"CLIENTS": 3}); !maps.Equal(m.GuardKeys, want) {
			t.Errorf("got the keys %v, want %v", m.GuardKeys, want)
		}
		restored, err := m.Image("cluster")
		if err != nil {
			t.Fatal(err)
		}
		if got := applied.OfNodes(restored); !slices.Equal(got, slices.Sorted(slices.Values(ofNodes))) {
			t.Errorf("the nodes have applied %v, want %v", got, ofNodes)
		}
		if got := applied.FirstUsers(restored); !slices.Equal(got, slices.Sorted(slices.Values(ofFlag))) {
			t.Errorf("--add-scram has applied %v, want %v", got, ofFlag)
		}
	}
	f(true, slices.Concat(existing, removed), first)
	f(false, removed, first[1:])
}
