package replicas

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// encode returns compact JSON.
func encode(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic("BUG: " + err.Error())
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// A document reads values of known types from a JSON file. After an error it returns zero values, and keeps the error.
// The messages are those of Kafka's JSON reader.
type document struct {
	root json.RawMessage
	err  error
}

// readJSON reads a file. A syntax error is returned as invalid, with its cause.
func readJSON(env *tool.Env, path string) (_ *document, invalid, err error) {
	text, err := textfile.ReadFile(path)
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, nil, &tool.Exception{Class: "java.io.IOException", Message: "Unable to read file " + path, Cause: err}
	}
	if err != nil {
		return nil, nil, err
	}
	const parseException = "com.fasterxml.jackson.core.JsonParseException"
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, tool.Throw(parseException, "The input string shouldn't be empty"), nil
	}
	d, decoder := new(document), json.NewDecoder(bytes.NewReader(text))
	if err := decoder.Decode(&d.root); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			text = text[:min(syntax.Offset, int64(len(text)))]
		}
		return nil, tool.Throw(parseException, "%s:%d: %v", path, 1+bytes.Count(bytes.TrimSpace(text), []byte("\n")), err), nil
	}
	if len(bytes.TrimSpace(text[decoder.InputOffset():])) > 0 {
		env.Log("WARN", "ignoring the text after the first JSON value in %s", path)
	}
	return d, nil, nil
}

func (d *document) fail(format string, args ...any) {
	if d.err == nil {
		d.err = tool.Throw("com.fasterxml.jackson.databind.JsonMappingException", format, args...)
	}
}

// as decodes a value that must not be null. expected describes the type.
func as[T any](d *document, value json.RawMessage, expected string) (v T) {
	if string(value) == "null" || json.Unmarshal(value, &v) != nil {
		var b bytes.Buffer
		_ = json.Compact(&b, value) // it fails only for the value of a missing field, which has been reported
		d.fail("Expected %s, received %s", expected, &b)
	}
	return v
}

type object = map[string]json.RawMessage

func (d *document) object(value json.RawMessage) object { return as[object](d, value, "JSON object") }
func (d *document) text(value json.RawMessage) string   { return as[string](d, value, "`String` value") }
func (d *document) int(value json.RawMessage) int32     { return as[int32](d, value, "`Integer` value") }

// objects decodes an array of objects. It returns nil for the value of a missing field.
func (d *document) objects(value json.RawMessage) (list []object) {
	if value == nil {
		return nil
	}
	for _, item := range as[[]json.RawMessage](d, value, "JSON array") {
		list = append(list, d.object(item))
	}
	return list
}

// listOf decodes an array of numbers or strings.
func listOf[T any](d *document, value json.RawMessage, decode func(json.RawMessage) T) (list []T) {
	for _, item := range as[[]json.RawMessage](d, value, "`JSON array` value") {
		list = append(list, decode(item))
	}
	return list
}

// field returns a required field.
func (d *document) field(o object, name string) json.RawMessage {
	if o[name] == nil {
		d.fail("No such field exists: `%s`", name)
	}
	return o[name]
}

func (d *document) partition(o object) tool.Partition {
	return tool.Partition{Topic: d.text(d.field(o, "topic")), Number: d.int(d.field(o, "partition"))}
}

// versioned returns the objects in a field of the top-level object, whose version must be 1 or absent.
func (d *document) versioned(field string) []object {
	root := d.object(d.root)
	if root["version"] != nil {
		if version := d.int(root["version"]); version != 1 && d.err == nil {
			d.err = tool.Throw(operationFailed, "Not supported version field value %d", version)
		}
	}
	return d.objects(root[field])
}

// duplicates returns the items that occur more than once, in the order of a Java HashSet.
func duplicates[T comparable](items []T, hash func(T) int32) (repeated []T) {
	counts := map[T]int{}
	for _, item := range items {
		counts[item]++
		if counts[item] == 2 {
			repeated = append(repeated, item)
		}
	}
	return tool.HashOrder(repeated, hash)
}
