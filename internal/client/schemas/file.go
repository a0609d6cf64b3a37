package schemas

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// FromText returns the schema with a text that a user has written. path names its file, and typeName may be empty if the file
// implies the type.
func FromText(subject, path, text, typeName string) (*Schema, error) {
	s := &Schema{Subject: subject, Text: text, Type: schema.Type(strings.ToUpper(typeName))}
	if typeName == "" {
		s.Type = impliedType(path, text)
	}
	switch {
	case subject == "":
		return nil, fmt.Errorf("%s: the subject is empty", path)
	case strings.TrimSpace(text) == "":
		return nil, fmt.Errorf("%s is empty", path)
	case s.Type == "":
		if _, err := jsontree.Parse(text); err != nil && strings.EqualFold(filepath.Ext(path), ".json") {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return nil, fmt.Errorf("%s: name the type of the schema: avro, protobuf or json", path)
	case s.Type != schema.Avro && s.Type != schema.Protobuf && s.Type != schema.JSON:
		return nil, fmt.Errorf("unknown schema type %q: want avro, protobuf or json", typeName)
	}
	return s, nil
}

// impliedType returns the type that a file's name or text leaves no doubt about, or "". A .json file may hold Avro or a JSON
// Schema, and some texts are valid as both.
func impliedType(path, text string) schema.Type {
	var declared struct {
		Dialect string `json:"$schema"`
		Type    any    `json:"type"`
	}
	_ = json.Unmarshal([]byte(text), &declared) // Protobuf declares neither
	switch extension := strings.ToLower(filepath.Ext(path)); {
	case extension == ".avsc", declared.Type == "record":
		return schema.Avro
	case extension == ".proto":
		return schema.Protobuf
	case declared.Dialect != "", declared.Type == "object":
		return schema.JSON
	}
	return ""
}

// ParseReference parses SUBJECT[@VERSION] as the target of a name.
func ParseReference(name, target string) (schema.Reference, error) {
	subject, version, err := ParseVersion(target)
	if name == "" {
		return schema.Reference{}, fmt.Errorf("the reference to %q has no name", target)
	}
	return schema.Reference{Name: name, Subject: subject, Version: version}, err
}

// PinReferences replaces Latest in the references of s with a number, because not every registry does.
func (c *Client) PinReferences(ctx context.Context, s *Schema) error {
	for i, r := range s.QualifiedReferences() {
		if r.Version != Latest {
			continue
		}
		latest, err := c.Version(ctx, r.Subject, Latest)
		if err != nil {
			return fmt.Errorf("reference %q: %w", r.Name, err)
		}
		s.References[i].Version = latest.Version
	}
	return nil
}
