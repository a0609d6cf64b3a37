package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// render describes a request or response in a form that does not depend on the broker. It omits zero values, error
// messages, throttle times and the fields in omit, sorts lists, and replaces the target's name and topic ID by "T". It
// distinguishes an empty list from a null one.
func (s *target) render(message any, omit ...string) string {
	omit = slices.Concat(omit, []string{"Version", "UnknownTags", "ThrottleMillis", "ErrorMessage", "AcknowledgeErrorMessage", "StatusDetail"})
	return strings.ReplaceAll(s.renderValue(reflect.ValueOf(message), omit), s.name, "T")
}

func (s *target) renderValue(v reflect.Value, omit []string) string {
	var parts []string
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Struct:
		for f, field := range v.Fields() {
			switch {
			case field.IsZero() || slices.Contains(omit, f.Name):
			case strings.HasSuffix(f.Name, "ErrorCode"):
				parts = append(parts, f.Name+"="+nameOf(int16(field.Int())))
			default:
				parts = append(parts, f.Name+"="+s.renderValue(field, omit))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Slice:
		for _, item := range v.Seq2() {
			parts = append(parts, s.renderValue(item, omit))
		}
		slices.Sort(parts)
		return "[" + strings.Join(parts, " ") + "]"
	case reflect.Array:
		if v.Interface() == s.topicID {
			return "T"
		}
		return "other"
	}
	return fmt.Sprint(v)
}

// maskIdentities replaces the addresses and IDs in a message that are set by one fixed value, and records by their size.
func maskIdentities(message any) { maskValue(reflect.ValueOf(message), "") }

func maskValue(v reflect.Value, name string) {
	v = reflect.Indirect(v)
	switch {
	case !v.IsValid() || v.IsZero() && name != "ProducerID":
	case name == "Port" || name == "ProducerID" || name == "ControllerID":
		v.SetInt(min(v.Int(), 0))
	case name == "ClusterID":
		v.SetString("set")
	case name == "RecordBatches":
		v.SetBytes(fmt.Append(nil, v.Len()))
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() {
				maskValue(field, f.Name)
			}
		}
	case v.Kind() == reflect.Slice:
		for _, item := range v.Seq2() {
			maskValue(item, "")
		}
	}
}
