package decode

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// avroMeaningKey is the attribute of a normalized schema that replaces all attributes about its logical type. The Avro
// library does not know it, and therefore does not reject a schema because of an invalid logical type.
const avroMeaningKey = "gregor.meaning"

// avroMeaning returns the name of a schema's logical type, followed by a space and the scale for a decimal. It returns ""
// if the logical type is unknown or invalid, because the specification asks readers to use the underlying type then.
func avroMeaning(schema map[string]any) string {
	kind, _ := schema["type"].(string)
	logical, _ := schema["logicalType"].(string)
	connectName, _ := schema["connect.name"].(string)
	for _, name := range []string{logical, connectName} {
		if _, stored := timeType(name); stored != "" && stored == kind {
			return name
		}
	}
	size, _ := avroInteger(schema["size"])
	parameters, _ := schema["connect.parameters"].(map[string]any)
	switch scale, valid := avroDecimalScale(schema); {
	case logical == "decimal" && valid:
		return fmt.Sprint(logical, " ", scale)
	case logical == "uuid" && kind == "fixed" && size == 16, logical == "big-decimal" && kind == "bytes":
		return logical
	case connectName == connectDecimal && kind == "bytes": // also with a scale that Avro does not allow
		if scale, ok := avroInteger(parameters["scale"]); ok {
			return fmt.Sprint(connectName, " ", scale)
		}
	}
	return ""
}

// avroDecimalScale returns the scale of a decimal, and reports whether its attributes are valid.
func avroDecimalScale(schema map[string]any) (scale int64, valid bool) {
	precision, _ := avroInteger(schema["precision"])
	scale, valid = avroInteger(schema["scale"])
	valid = (valid || schema["scale"] == nil) && precision > 0 && 0 <= scale && scale <= precision
	if schema["type"] == "fixed" {
		size, _ := avroInteger(schema["size"])
		return scale, valid && float64(precision) <= float64(8*size-1)*math.Log10(2)
	}
	return scale, valid && schema["type"] == "bytes"
}

// avroInteger returns an attribute that is an integer of 32 bits, with or without quotes.
func avroInteger(attribute any) (_ int64, ok bool) {
	n, err := strconv.ParseInt(fmt.Sprint(attribute), 10, 32)
	if err != nil {
		return 0, false
	}
	return n, true
}

// setMeaning applies a result of avroMeaning.
func (t *avroType) setMeaning(meaning string) {
	name, scale, _ := strings.Cut(meaning, " ")
	t.logical = name
	t.scale, _ = avroInteger(scale)
	t.time, _ = timeType(name)
}

// shape returns the type of JSON that a value of t has in the readable form.
func (t *avroType) shape() string {
	switch {
	case t.logical == "decimal" || t.logical == connectDecimal || t.logical == "big-decimal":
		return "number"
	case t.time.Unit != 0 || t.kind == avroBytes || t.kind == avroFixed || t.kind == avroEnum:
		return "string"
	case t.kind == avroInt || t.kind == avroLong || t.kind == avroFloat || t.kind == avroDouble:
		return "number"
	case t.kind == avroRecord || t.kind == avroMap:
		return "object"
	}
	return t.kind.String()
}

// branchLabels returns, for each branch of a union, the name that its values need in order to differ from those of the
// other branches, or "". A map needs none, because the records that it could be mistaken for have one.
func branchLabels(branches []*avroType) []string {
	count := map[string]int{}
	for _, t := range branches {
		count[t.shape()]++
	}
	labels := make([]string, len(branches))
	for i, t := range branches {
		if count[t.shape()] > 1 && t.kind != avroMap {
			labels[i] = cmp.Or(t.name, t.kind.String())
		}
	}
	return labels
}
