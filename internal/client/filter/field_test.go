package filter

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

func fieldTexts(t *testing.T, list string, r *kgo.Record) string {
	fields, err := ParseFields(list)
	if err != nil {
		return err.Error()
	}
	key, value := (*decode.Decoder)(nil).Record(t.Context(), r)
	var texts []string
	for _, field := range fields {
		switch text, found, err := field.Text(r, key, value); {
		case err != nil:
			texts = append(texts, "failed")
		case !found:
			texts = append(texts, "missing")
		default:
			texts = append(texts, string(text))
		}
	}
	return strings.Join(texts, "|")
}

func TestFields(t *testing.T) {
	for list, want := range map[string]string{
		"": "", ` value.name,value.total , value.note,`: `Zoë "Z"|19.90|null`,
		`value.items[-1], value.tags[0], value?.none.x, value["ë,"], value.items.n`: `{"n":3}|new|missing|missing|failed`,
		`headers["trace-id"], headers.empty, headers.none`:                          "abc|null|missing",
	} {
		if got := fieldTexts(t, list, order()); got != want {
			t.Errorf("%s: got %s, want %s", list, got, want)
		}
	}
	for _, list := range []string{"status", "value", "value.n + 1", "value[key]", "topic.x", "value.a value.b", "value[1e999]"} {
		if got := fieldTexts(t, list, order()); !strings.HasPrefix(got, fmt.Sprintf("%q is not a field", list)) {
			t.Errorf("%s: got %s", list, got)
		}
	}
}

func TestFieldNamesAreFields(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"a": {"b": {"c": {"d": 1}}, "in": 2, "if": 3, "nil": 4}, "é \"\n\u202e😀,": [5], "": 6, "7": 7}`)}
	_, value := (*decode.Decoder)(nil).Record(t.Context(), r)
	list := strings.Join(slices.Collect(FieldNames(decode.Value, value.Value)), ", ")
	if got := fieldTexts(t, list, r); got != `{"d":1}|2|3|4|[5]|6|7` {
		t.Errorf("%s: got %s", list, got)
	}
}
