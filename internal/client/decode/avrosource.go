package decode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// An avroSource is the JSON of an Avro schema, from a file or a registry.
//
// Its tree has only full names, and lacks the attributes that do not affect decoding. This makes definitions comparable,
// and accepts the invalid defaults that older Avro libraries and registries allowed.
type avroSource struct {
	origin  string // names the source in errors
	text    []byte
	tree    any
	defines map[string]map[string]any // the named types, by full name
}

func parseAvroSource(origin string, text []byte) (*avroSource, error) {
	s := &avroSource{origin: origin, text: blankComments(text), defines: map[string]map[string]any{}}
	d := json.NewDecoder(bytes.NewReader(s.text))
	d.UseNumber()
	var syntax *json.SyntaxError
	switch err := d.Decode(&s.tree); {
	case errors.As(err, &syntax):
		position := max(0, int(syntax.Offset)-1)
		if r, size := utf8.DecodeRune(s.text[position:]); size > 1 { // encoding/json quotes only the first byte
			err = fmt.Errorf("invalid character %#U", r)
		}
		return nil, s.errorAt(position, fmt.Errorf("invalid JSON: %w", err))
	case err == io.EOF:
		return nil, s.errorAt(0, errors.New("the Avro schema is empty"))
	case err != nil:
		return nil, s.errorAt(len(bytes.TrimRight(s.text, " \t\r\n")), fmt.Errorf("invalid JSON: %w", err))
	}
	if rest := bytes.TrimLeft(s.text[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, s.errorAt(len(s.text)-len(rest), errors.New("unexpected text after the Avro schema"))
	}
	s.tree = s.normalize(s.tree, "")
	return s, nil
}

// blankComments replaces the comments that Java's Avro library allows by spaces, and keeps all positions.
func blankComments(text []byte) []byte {
	text = bytes.Clone(text)
	inString := false
	for i := 0; i < len(text); i++ {
		size := 0
		switch rest := text[i:]; {
		case inString && rest[0] == '\\':
			i++
		case rest[0] == '"':
			inString = !inString
		case inString:
		case bytes.HasPrefix(rest, []byte("//")):
			line, _, _ := bytes.Cut(rest, []byte("\n"))
			size = len(line)
		case bytes.HasPrefix(rest, []byte("/*")):
			body, _, closed := bytes.Cut(rest[2:], []byte("*/"))
			if !closed {
				return text
			}
			size = len(body) + 4
		}
		for j := i; j < i+size; j++ {
			if text[j] != '\n' {
				text[j] = ' '
			}
		}
	}
	return text
}

func isAvroPrimitive(name string) bool {
	return slices.Contains(avroKindNames()[:avroFixed], name)
}

func isAvroNamed(kind any) bool {
	return kind == "record" || kind == "error" || kind == "enum" || kind == "fixed"
}

func avroFullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

// An avroReference is the use of a named type.
type avroReference struct{ name, namespace string }

// normalize returns a schema with only the attributes that affect decoding, and records the types that it defines. It
// leaves invalid parts for avro.Parse to report.
func (s *avroSource) normalize(node any, namespace string) any {
	switch node := node.(type) {
	case string:
		if !isAvroPrimitive(node) {
			return avroReference{node, namespace}
		}
	case []any:
		for i, branch := range node {
			node[i] = s.normalize(branch, namespace)
		}
	case map[string]any:
		return s.normalizeObject(node, namespace)
	}
	return node
}

func (s *avroSource) normalizeObject(node map[string]any, namespace string) any {
	kind, _ := node["type"].(string)
	keep, meaning := []string{"type"}, avroMeaning(node)
	switch {
	case kind == "array", kind == "map":
		keep = []string{"type", "items", "values"}
	case isAvroNamed(kind):
		keep = append(keep, "name", "namespace", "fields", "symbols", "size")
		if name, ok := node["name"].(string); ok {
			if own, ok := node["namespace"].(string); ok {
				namespace = own
			}
			name = avroFullName(name, namespace)
			namespace = name[:max(0, strings.LastIndexByte(name, '.'))]
			node["name"], node["namespace"], s.defines[name] = name, namespace, node
		}
	case node["type"] != nil && !isAvroPrimitive(kind):
		return s.normalize(node["type"], namespace)
	}
	maps.DeleteFunc(node, func(key string, _ any) bool { return !slices.Contains(keep, key) })
	if meaning != "" {
		node[avroMeaningKey] = meaning
	}
	for _, key := range []string{"items", "values"} {
		if child, ok := node[key]; ok {
			node[key] = s.normalize(child, namespace)
		}
	}
	fields, _ := node["fields"].([]any)
	for i, field := range fields {
		if field, ok := field.(map[string]any); ok {
			fields[i] = map[string]any{"name": field["name"], "type": s.normalize(field["type"], namespace)}
		}
	}
	return node
}
