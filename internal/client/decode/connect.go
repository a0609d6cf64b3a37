package decode

import (
	"bytes"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// mayBeConnectEnvelope reports whether JSON starts like the envelope of Kafka Connect's JsonConverter, which is an
// object of "schema" and "payload".
func mayBeConnectEnvelope(data []byte) bool {
	const space = " \t\r\n"
	rest, object := bytes.CutPrefix(bytes.TrimLeft(data, space), []byte("{"))
	rest = bytes.TrimLeft(rest, space)
	return object && (bytes.HasPrefix(rest, []byte(`"schema"`)) || bytes.HasPrefix(rest, []byte(`"payload"`)))
}

// markConnectEnvelope annotates the times and decimals in the payload of an envelope. It ignores other JSON.
func markConnectEnvelope(b *typed.Builder, root typed.Value) {
	if mayBeConnectEnvelope(root.Source()) {
		schema, _ := root.Member("schema")
		payload, _ := root.Member("payload")
		newConnectType(schema).mark(b, payload)
	}
}

// A connectType is the part of a Kafka Connect schema that annotations need. A nil *connectType has none.
type connectType struct {
	name     string
	scale    string                  // of connectDecimal
	fields   map[string]*connectType // of a struct
	elements *connectType            // of an array, or the values of a map
}

func newConnectType(schema typed.Value) *connectType {
	var t connectType
	var pairs bool
	for name, v := range schema.Children() {
		switch string(name) {
		case "name":
			t.name = string(v.Data())
		case "parameters":
			scale, _ := v.Member("scale")
			t.scale = string(scale.Data())
		case "items", "values":
			t.elements = newConnectType(v)
		case "keys": // a map with other keys than strings is an array of pairs
			keyType, _ := v.Member("type")
			pairs = string(keyType.Data()) != "string"
		case "fields":
			t.fields = map[string]*connectType{}
			for _, field := range v.Children() {
				fieldName, _ := field.Member("field")
				if fieldType := newConnectType(field); fieldType != nil {
					t.fields[string(fieldName.Data())] = fieldType
				}
			}
		}
	}
	if pairs || t.name == "" && len(t.fields) == 0 && t.elements == nil {
		return nil
	}
	return new(t)
}

func (t *connectType) mark(b *typed.Builder, v typed.Value) {
	if t == nil {
		return
	}
	switch unit, avroType := timeType(t.name); {
	case avroType != "":
		markTime(b, v, unit)
	case t.name == variableScaleDecimal:
		markVariableScaleDecimal(b, v)
	case t.name == connectDecimal:
		if scale, err := strconv.ParseInt(t.scale, 10, 32); err == nil {
			markDecimal(b, v, v, scale)
		}
	default:
		for name, child := range v.Children() {
			if t.elements != nil {
				t.elements.mark(b, child)
			} else {
				t.fields[string(name)].mark(b, child)
			}
		}
	}
}
