package avro

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Text is the JSON of a schema with which records are decoded, from a file or a registry.
//
// It has only the attributes that affect decoding. This makes definitions comparable, and accepts what older Avro libraries
// and registries allowed, such as invalid defaults.
type Text struct {
	origin  string // names the text in errors
	tree    *jsontree.Value
	defines map[fullName]*jsontree.Value // the definitions in tree, each with its namespace
}

// ParseText parses the JSON of a schema. Link validates it.
func ParseText(origin, json string) (*Text, error) {
	if strings.TrimSpace(json) == "" {
		return nil, fmt.Errorf("%s: the Avro schema is empty", origin)
	}
	tree, err := jsontree.ParseDeep(json)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	t := &Text{origin: origin, defines: map[fullName]*jsontree.Value{}}
	t.tree = t.reduce(tree, "")
	return t, nil
}

func (t *Text) invalid(err error) error {
	return fmt.Errorf("%s: invalid Avro schema: %w", t.origin, err)
}

// reduce returns a type with only the attributes that affect decoding, and records the types that it defines. It leaves
// invalid parts for the parser to report.
func (t *Text) reduce(v *jsontree.Value, space string) *jsontree.Value {
	switch v.Kind() {
	case jsontree.Array:
		var branches []*jsontree.Value
		for _, branch := range v.Items() {
			branches = append(branches, t.reduce(branch, space))
		}
		return jsontree.NewArray(branches...)
	case jsontree.Object:
		return t.reduceObject(v, space)
	}
	return v
}

func (t *Text) reduceObject(v *jsontree.Value, space string) *jsontree.Value {
	if v.Get("type") == nil {
		return v
	}
	reduced := jsontree.NewObject().Set("type", v.Get("type"))
	keep := func(attribute string, value *jsontree.Value) {
		if value != nil {
			reduced.Set(attribute, value)
		}
	}
	switch kind := v.Get("type").Str(); kind {
	case "array":
		keep("items", t.reduce(v.Get("items"), space))
	case "map":
		keep("values", t.reduce(v.Get("values"), space))
	case "record", "error", "enum", "fixed":
		if own := v.Get("namespace"); own.Kind() == jsontree.String {
			space = own.Str()
		}
		name := qualify(v.Get("name").Str(), space)
		t.defines[name] = reduced
		keep("name", jsontree.NewString(name.name))
		keep("namespace", jsontree.NewString(name.space))
		if size, ok := parseInteger(v.Get("size")); ok { // also in quotes
			keep("size", jsontree.NewInt(size))
		}
		keep("symbols", v.Get("symbols"))
		keep("fields", t.reduceFields(v.Get("fields"), name.space))
	default:
		if _, ok := primitive(kind); !ok { // a name, or a type that is wrapped in an object, which only Java rejects
			return t.reduce(v.Get("type"), space)
		}
	}
	if meaning, scale := meaningOf(v); meaning != "" {
		keep(meaningKey, jsontree.NewString(meaning))
		keep(meaningScaleKey, jsontree.NewInt(scale))
	}
	return reduced
}

func (t *Text) reduceFields(fields *jsontree.Value, space string) *jsontree.Value {
	if fields.Kind() != jsontree.Array {
		return fields
	}
	var list []*jsontree.Value
	for _, f := range fields.Items() {
		reduced := jsontree.NewObject().Set("name", jsontree.NewString(f.Get("name").Str()))
		if f.Get("type") != nil {
			reduced.Set("type", t.reduce(f.Get("type"), space))
		}
		list = append(list, reduced)
	}
	return jsontree.NewArray(list...)
}

// These attributes of a Text replace all those about the logical type.
const (
	meaningKey      = "gregor.meaning"
	meaningScaleKey = "gregor.scale"
)

// meaningOf returns the logical type of a schema, and the scale of a decimal. The name is "" if the logical type is unknown
// or invalid, because the specification asks readers to use the underlying type then.
func meaningOf(v *jsontree.Value) (name string, scale int64) {
	kind := v.Get("type").Str()
	logical := v.Get("logicalType").Str()
	connectName := v.Get("connect.name").Str()
	for _, name := range []string{logical, connectName} {
		if _, _, stored := TimeType(name); stored != "" && stored == kind {
			return name, 0
		}
	}
	isUUID := logical == "uuid" && kind == "fixed" && integerOf(v.Get("size")) == 16
	isBigDecimal := logical == "big-decimal" && kind == "bytes"
	switch scale, valid := decimalScale(v); {
	case logical == "decimal" && valid:
		return logical, scale
	case isUUID, isBigDecimal:
		return logical, 0
	case connectName == ConnectDecimal && kind == "bytes": // also with a scale that Avro does not allow
		if scale, ok := parseInteger(v.Get("connect.parameters").Get("scale")); ok {
			return connectName, scale
		}
	}
	return "", 0
}

// decimalScale returns the scale of a decimal, and reports whether its attributes are valid.
func decimalScale(v *jsontree.Value) (scale int64, valid bool) {
	precision := integerOf(v.Get("precision"))
	scale, isInteger := parseInteger(v.Get("scale"))
	if v.Get("scale").IsSet() && !isInteger {
		return 0, false
	}
	if precision <= 0 || scale < 0 || scale > precision {
		return 0, false
	}
	if v.Get("type").Str() == "fixed" {
		digitsMax := float64(8*integerOf(v.Get("size"))-1) * math.Log10(2)
		return scale, float64(precision) <= digitsMax
	}
	return scale, v.Get("type").Str() == "bytes"
}

// parseInteger returns an attribute that is an integer of 32 bits, with or without quotes.
func parseInteger(attribute *jsontree.Value) (_ int64, ok bool) {
	return jsontree.NewNumber(cmp.Or(attribute.Digits(), attribute.Str())).Int(32)
}
