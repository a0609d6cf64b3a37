package extension

import (
	"strings"
	"testing"
)

func TestEntriesAreCompleteAndDistinct(t *testing.T) {
	seen := make(map[Entry]bool)
	for _, e := range All() {
		isRequest := e.Kind == TaggedField || e.Kind == PrivateAPI
		if e.In == "" || e.Codec == "" || e.Purpose == "" || isRequest && e.Permission == "" {
			t.Errorf("incomplete entry: %+v", e)
		}
		named := e.Kind == Feature || e.Kind == StoredConfig || e.Kind == RecordHeader
		if named && !strings.HasPrefix(e.Name, "gregor.") || !named && e.Number < 10_000 {
			t.Errorf("entry can collide with one of Kafka's: %+v", e)
		}
		key := Entry{Kind: e.Kind, In: e.In, Number: e.Number, Name: e.Name}
		if e.Kind == PrivateAPI {
			key.In = ""
		}
		if seen[key] {
			t.Errorf("number or name is used twice: %+v", e)
		}
		seen[key] = true
	}
}
