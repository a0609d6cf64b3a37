package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A sizer computes an upper limit on the encoded size of a kmsg value, in any version.
type sizer struct {
	fixed    int
	variable func(reflect.Value) int // nil if the size is fixed
}

// lengthSize is the largest encoded size of a string or array length. tagsSize covers a struct's count of tagged fields
// and the header of one of them.
const lengthSize, tagsSize = 5, 4

func (s sizer) of(v reflect.Value) int {
	if s.variable == nil {
		return s.fixed
	}
	return s.fixed + s.variable(v)
}

func newSizer(t reflect.Type) sizer {
	switch t.Kind() {
	case reflect.String:
		return sizer{lengthSize, reflect.Value.Len}
	case reflect.Pointer:
		target := newSizer(t.Elem())
		return sizer{lengthSize, func(v reflect.Value) int {
			if v.IsNil() {
				return 0
			}
			return target.of(v.Elem())
		}}
	case reflect.Slice:
		element := newSizer(t.Elem())
		return sizer{lengthSize, func(v reflect.Value) int {
			size := v.Len() * element.fixed
			if element.variable != nil {
				for i := range v.Len() {
					size += element.variable(v.Index(i))
				}
			}
			return size
		}}
	case reflect.Struct:
		return newStructSizer(t)
	}
	return sizer{fixed: int(t.Size())}
}

func newStructSizer(t reflect.Type) (s sizer) {
	if t == reflect.TypeFor[kmsg.Tags]() {
		return sizer{fixed: tagsSize}
	}
	var indexes []int
	var sizes []func(reflect.Value) int
	for i := range t.NumField() {
		f := newSizer(t.Field(i).Type)
		s.fixed += f.fixed
		if f.variable != nil {
			indexes, sizes = append(indexes, i), append(sizes, f.variable)
		}
	}
	if len(indexes) > 0 {
		s.variable = func(v reflect.Value) (size int) {
			for n, i := range indexes {
				size += sizes[n](v.Field(i))
			}
			return size
		}
	}
	return s
}
