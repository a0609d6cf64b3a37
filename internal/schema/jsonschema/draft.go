package jsonschema

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A draft is a version of JSON Schema.
type draft uint8

const (
	draft4 draft = iota
	draft6
	draft7
	undeclared // draft 7 with the later keywords, because generators use those without writing $schema
	draft2019
	draft2020
)

// draftOf returns the draft that the URI of a metaschema names.
func draftOf(uri string, otherwise draft) draft {
	for d, part := range [...]string{draft4: "/draft-04/", draft6: "/draft-06/", draft7: "/draft-07/", draft2019: "/draft/2019", draft2020: "/draft/20"} {
		if part != "" && strings.Contains(uri, part) {
			return draft(d)
		}
	}
	return otherwise
}

// has reports false for the keywords of other drafts.
func (d draft) has(keyword string) bool {
	switch keyword {
	case "const", "contains", "propertyNames":
		return d >= draft6
	case "if", "then", "else":
		return d >= draft7
	case "$recursiveRef", "dependentRequired", "dependentSchemas", "minContains", "maxContains", "unevaluatedItems", "unevaluatedProperties":
		return d >= undeclared
	case "$dynamicRef", "prefixItems":
		return d == undeclared || d == draft2020
	}
	return true
}

// The keywords by their value: a schema, a list of schemas, schemas by name, a number, a count or a URI.
var (
	singleKeywords    = []string{"additionalItems", "additionalProperties", "contains", "else", "if", "items", "not", "propertyNames", "then", "unevaluatedItems", "unevaluatedProperties"}
	listKeywords      = []string{"allOf", "anyOf", "items", "oneOf", "prefixItems"}
	namedKeywords     = []string{"$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"}
	numberKeywords    = []string{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"}
	countKeywords     = []string{"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains"}
	referenceKeywords = []string{"$ref", "$dynamicRef", "$recursiveRef"}
)

var typeNames = []string{"array", "boolean", "integer", "null", "number", "object", "string"}

// adopt gives the resource the draft and the vocabularies of a metaschema that is among its references.
func (r *resource) adopt(metaschema node) {
	vocabularies := metaschema.Get("$vocabulary")
	if vocabularies.Len() == 0 {
		return
	}
	r.draft, r.lacksValidation = metaschema.draft, true
	for uri := range vocabularies.Members() {
		r.lacksValidation = r.lacksValidation && !strings.HasSuffix(uri, "/vocab/validation")
	}
}

// appliesSubschemas reports whether a keyword remains without the validation vocabulary.
func appliesSubschemas(keyword string) bool {
	return slices.Contains(singleKeywords, keyword) || slices.Contains(listKeywords, keyword) || slices.Contains(namedKeywords, keyword) ||
		slices.Contains(referenceKeywords, keyword)
}

// metaschema returns a schema for the types of the draft's keywords. It stands for the official one, which is never loaded.
func (d draft) metaschema() string {
	var properties []string
	add := func(text string, keywords ...string) { // a later entry replaces an earlier one
		for _, keyword := range keywords {
			if d.has(keyword) {
				properties = append(properties, strconv.Quote(keyword)+":"+text)
			}
		}
	}
	const self, names = `{"$ref":"#"}`, `{"type":"array","items":{"type":"string"},"uniqueItems":true}`
	const list = `{"type":"array","minItems":1,"items":` + self + `}`
	types := `{"enum":` + jsontree.NewStrings(typeNames).String() + `}`
	add(self, singleKeywords...)
	add(list, listKeywords...)
	add(`{"type":"object","additionalProperties":`+self+`}`, namedKeywords...)
	add(`{"type":"number"}`, numberKeywords...)
	add(`{"type":"integer","minimum":0}`, countKeywords...)
	add(`{"type":"string"}`, "$ref", "$schema", "title", "description", "pattern", "format")
	add(`{"type":["number","boolean"]}`, "exclusiveMinimum", "exclusiveMaximum")
	add(`{"type":"boolean"}`, "uniqueItems")
	add(`{"type":"array"}`, "enum")
	add(names, "required")
	add(`{"anyOf":[`+self+`,`+list+`]}`, "items")
	add(`{"type":"object","additionalProperties":{"anyOf":[`+self+`,`+names+`]}}`, "dependencies")
	add(`{"anyOf":[`+types+`,{"type":"array","items":`+types+`}]}`, "type")
	return `{"type":["object","boolean"],"properties":{` + strings.Join(properties, ",") + `}}`
}
