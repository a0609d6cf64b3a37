package extension_test

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
)

func TestEntriesAreCompleteAndDistinct(t *testing.T) {
	seen := make(map[extension.Entry]bool)
	for _, e := range extension.All() {
		isRequest := e.Kind == extension.TaggedField || e.Kind == extension.PrivateAPI
		if e.In == "" || e.Codec == "" || e.Purpose == "" || isRequest && e.Permission == "" {
			t.Errorf("incomplete entry: %+v", e)
		}
		named := e.Kind == extension.Feature || e.Kind == extension.StoredConfig || e.Kind == extension.RecordHeader
		if named && !strings.HasPrefix(e.Name, "gregor.") || !named && e.Number < 10_000 {
			t.Errorf("entry can collide with one of Kafka's: %+v", e)
		}
		key := extension.Entry{Kind: e.Kind, In: e.In, Number: e.Number, Name: e.Name}
		if e.Kind == extension.PrivateAPI {
			key.In = ""
		}
		if seen[key] {
			t.Errorf("number or name is used twice: %+v", e)
		}
		seen[key] = true
	}
}
