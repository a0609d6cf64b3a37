package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Indented returns the text for people to read. It ends with a line break.
func (s *Schema) Indented() string {
	var b bytes.Buffer
	if s.Type == schema.Protobuf || json.Indent(&b, []byte(s.Text), "", "  ") != nil || b.Len() > 16*schema.TextMax {
		return strings.TrimRight(s.Text, "\n") + "\n"
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// Diff returns the differences in the type, the references and the indented text as a unified diff, or "" if there are none.
func Diff(oldName string, old *Schema, newName string, new *Schema) string {
	lines := func(s *Schema) string {
		var b strings.Builder
		if old.Type != new.Type {
			fmt.Fprintf(&b, "type %s\n", s.Type)
		}
		for _, r := range s.References {
			fmt.Fprintf(&b, "reference %s=%s@%d\n", r.Name, r.Subject, r.Version)
		}
		return b.String() + s.Indented()
	}
	return udiff.Unified(oldName, newName, lines(old), lines(new))
}

// ParseType accepts the name of a type in any case.
func ParseType(name string) (schema.Type, error) {
	switch t := schema.Type(strings.ToUpper(name)); t {
	case schema.Avro, schema.Protobuf, schema.JSON:
		return t, nil
	}
	return "", fmt.Errorf("unknown schema type %q: want avro, protobuf or json", name)
}

// TypeOfFile returns the type that the name of a file implies, or "". A .json file may hold Avro or a JSON Schema, and nearly any
// Avro schema is also a valid JSON Schema, so it implies the latter only if it says so with "$schema".
func TypeOfFile(path, text string) schema.Type {
	var declared struct {
		Dialect string `json:"$schema"`
	}
	switch extension := strings.ToLower(filepath.Ext(path)); {
	case extension == ".avsc":
		return schema.Avro
	case extension == ".proto":
		return schema.Protobuf
	case json.Unmarshal([]byte(text), &declared) == nil && declared.Dialect != "":
		return schema.JSON
	}
	return ""
}
