package api

import "reflect"

// textOf returns the value of a nullable string, or "" for null.
func textOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// successText is the error message of a success where Kafka sends the name of the error code.
const successText = "NONE"

// setEmptyMessages gives each successful part of a response an empty error message instead of a null one.
func (f *codeFields) setEmptyMessages(v reflect.Value) {
	if f.message.present() && f.message.in(v).IsNil() && v.Field(f.code).IsZero() {
		f.message.in(v).Set(reflect.ValueOf(new("")))
	}
	for _, s := range f.slices {
		list := v.Field(s.index)
		for i := range list.Len() {
			s.fields.setEmptyMessages(list.Index(i))
		}
	}
}
