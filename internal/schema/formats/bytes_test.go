package formats

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestTopLevelAvroBytesHaveNoLength(t *testing.T) {
	s, err := Compile(schema.Avro, schema.Source{Text: `"bytes"`})
	if err != nil {
		t.Fatal(err)
	}
	payload, err := s.Encode("", []byte(`"YWJj"`))
	if err != nil || string(payload) != "abc" {
		t.Fatalf("got %q, %v, want abc", payload, err)
	}
	if err := s.Check(nil, payload, schema.NewBudget(nil, 100)); err != nil {
		t.Error(err)
	}
}
