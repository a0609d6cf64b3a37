package jsonschema

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Except for the unevaluated keywords, Confluent Schema Registry 8.3.1 has accepted and rejected the same changes.
func TestPolicies(t *testing.T) {
	prefix := `{`
	f := func(old, updated, strict string, lenientAccepts bool) {
		t.Helper()
		for _, lenient := range []bool{false, true} {
			c := &schema.Comparison{Budget: schema.NewBudget(nil, schema.StepsMax), Lenient: lenient}
			mustCompile(t, prefix+updated+`}`).Compare(mustCompile(t, prefix+old+`}`), c)
			got, want := append(c.Found, schema.Incompatibility{})[0].Type, strict
			if lenient && lenientAccepts {
				want = ""
			}
			if got != want || c.Err() != nil {
				t.Errorf("%s -> %s, lenient=%v: got %v (%v), want %q", old, updated, lenient, c.Found, c.Err(), want)
			}
		}
	}
	f(`"type":"object"`, `"additionalProperties":false`, "ADDITIONAL_PROPERTIES_REMOVED", true)
	f(`"type":"object"`, `"additionalProperties":{"type":"null"}`, "ADDITIONAL_PROPERTIES_NARROWED", true)
	f(`"additionalProperties":{"type":"string"}`, `"additionalProperties":{"type":"null"}`, "TYPE_CHANGED", false)
	f(`"additionalProperties":{"type":"string"}`, `"properties":{"a":{"type":"null"}}`, "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", false)
	f(`"properties":{"a":{"type":"null"}}`, `"additionalProperties":{"type":"string"}`, "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", false)
	f(`"type":"object"`, `"properties":{"a":{"type":"null"}},"required":["a"]`, "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", false)
	f(`"type":"object"`, `"properties":{"a":{"type":"string","default":""}},"required":["a"]`, "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", true)
	f(`"patternProperties":{"^x":{}}`, `"patternProperties":{"^x":{}},"properties":{"a":{"type":"null"}}`, "", true)
	f(`"items":{"type":"null"}`, `"items":[{"type":"null"}]`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", false)
	f(`"items":{"type":"null"}`, `"items":[{}]`, "", true)
	f(`"items":[{"type":"null"}],"additionalItems":false`, `"items":{"type":"null"}`, "SCHEMA_ADDED", false)
	f(`"oneOf":[{"maxLength":1},{"maxLength":3}]`, `"oneOf":[{"maxLength":4},{"maxLength":2}]`, "", true)
	f(`"oneOf":[{"type":"integer"},{"type":"number"}]`, `"oneOf":[{"type":"number"},{"type":"number","minimum":1}]`, "COMBINED_TYPE_SUBSCHEMAS_CHANGED", false)
	f(`"anyOf":[{"type":"null"},{"type":"null"}]`, `"anyOf":[{"type":"null"}]`, "", true)
	f(`"type":"string","connect.type":"bytes"`, `"type":"number","connect.type":"bytes"`, "", true)
	f(`"if":{"const":1},"then":true`, `"if":{"const":2},"then":false`, "", true)

	prefix = `{"$schema":"https://json-schema.org/draft/2020-12/schema",`
	f(`"items":{"type":"null"}`, `"prefixItems":[{"type":"null"}],"items":{"type":"null"}`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", false)
	f(`"type":"array"`, `"contains":{"type":"null"}`, "MIN_CONTAINS_ADDED", false)
	f(`"type":"string","enum":["a"]`, `"anyOf":[{"type":"string","enum":["a"]},{"type":"null"}]`, "", true)
	f(`"type":"object"`, `"unevaluatedProperties":false`, "UNEVALUATED_PROPERTIES_REMOVED", true)
	f(`"unevaluatedProperties":false`, `"unevaluatedProperties":false,"properties":{"a":{"type":"null"}}`, "", true)
	f(`"type":"array"`, `"unevaluatedItems":{"type":"null"}`, "UNEVALUATED_ITEMS_NARROWED", false)
}

func TestLargeSchemasCanBeCompared(t *testing.T) {
	text := `{"properties":{` + list(15_000, `"f@":{"oneOf":[{"type":"null"},{"type":"string"}]}`) + `}}`
	c := &schema.Comparison{Budget: schema.NewBudget(&account{limit: 24 << 20}, schema.StepsMax)}
	mustCompile(t, text).Compare(mustCompile(t, text), c)
	if c.Err() != nil || len(c.Found) > 0 {
		t.Errorf("got %v and %v", c.Err(), c.Found)
	}
}
