package problems

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
)

func TestUnreadableStateIsAProblem(t *testing.T) {
	var s StoredState
	img := metadata.NewImage("c")
	f := func(broker, key, value string, want int) {
		t.Helper()
		next, d, err := img.Apply([]metadata.Record{&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: broker, Name: key, Value: &value}}, img.Offset+1, 1)
		if err != nil {
			t.Fatal(err)
		}
		img = next
		s.Apply(d)
		if len(s.Problems()) != want {
			t.Errorf("%s=%s: got %v, want %d problems", key, value, s.Problems(), want)
		}
	}
	for key, broker := range map[string]string{
		extension.MirrorTopicKey + "x": extension.MirrorBroker, extension.UndeleteTopicKey + "x": extension.UndeleteBroker,
		extension.HistoryIDKey: extension.HistoryIDBroker, extension.RegistryProgressKey: registrystate.Table.Resource.Name,
	} {
		f(broker, key, `{"field of a later release":1}`, 0)
		f(broker, key, `[1]`, 1)
		f(broker, "another key", key, 1)
		f(broker, key, `{}`, 0)
	}
}
