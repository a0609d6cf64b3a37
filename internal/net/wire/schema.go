package wire

import (
	"bytes"
	"reflect"
)

// A Schema lists the fields of a message body, or of a nested struct, in one version. It allows counting the entries of
// a message before any memory is allocated for them.
type Schema struct {
	fields   []schemaField
	isStruct bool // it ends with tagged fields in flexible versions
}

type schemaField struct {
	kind fieldKind
	size int     // for fixedField and numbersField: the size of one value
	of   *Schema // the schema of a struct or of an array's elements
}

type fieldKind int8

const (
	fixedField fieldKind = iota
	stringField
	bytesField
	structField
	nullableStructField
	entriesField // an array whose elements each cost work and have an entry in the response
	numbersField // an array that is one value, such as a list of replicas
)

// A Message is a request or a response of package kmsg.
type Message interface{ AppendTo([]byte) []byte }

// SchemaOf derives a schema from kmsg's encoder, so that it cannot differ from what kmsg decodes. m must have its version and
// otherwise its default values. SchemaOf modifies it.
func SchemaOf(m Message) *Schema { return prober{m}.schema(reflect.ValueOf(m).Elem()) }

// A prober changes one field of a message at a time and observes how the encoding changes.
type prober struct{ m Message }

// schema describes v, which is a part of the message and has its default value.
func (p prober) schema(v reflect.Value) *Schema {
	l := &Schema{isStruct: v.Kind() == reflect.Struct}
	if !l.isStruct {
		f, _ := p.field(v, "")
		l.fields = []schemaField{f}
		return l
	}
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if name == "UnknownTags" || name == "Version" && v.Addr().Interface() == any(p.m) {
			continue
		}
		saved := reflect.ValueOf(v.Field(i).Interface())
		if f, present := p.field(v.Field(i), name); present {
			l.fields = append(l.fields, f)
		}
		v.Field(i).Set(saved)
	}
	return l
}

// field describes v and changes it. present is false for a field of other versions and for a tagged field, which is
// omitted while it has its default value.
func (p prober) field(v reflect.Value, name string) (f schemaField, present bool) {
	switch t := v.Type(); {
	case t.Kind() == reflect.String:
		return schemaField{kind: stringField}, p.growsEvenly(func(n int) { v.SetString("xx"[:n]) })
	case t == reflect.TypeFor[*string]():
		v.SetZero()
		null := len(p.m.AppendTo(nil))
		v.Set(reflect.ValueOf(new("x")))
		return schemaField{kind: stringField}, len(p.m.AppendTo(nil)) == null+1
	case t == reflect.TypeFor[[]byte]():
		return schemaField{kind: bytesField}, p.growsEvenly(func(n int) { v.SetBytes(make([]byte, n)) })
	case t.Kind() == reflect.Slice:
		return p.array(v, name)
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		setDefault(v.Elem())
		f = schemaField{kind: nullableStructField, of: p.schema(v.Elem())}
		return f, len(f.of.fields) > 0
	case t.Kind() == reflect.Struct:
		f = schemaField{kind: structField, of: p.schema(v)}
		return f, len(f.of.fields) > 0
	}
	before := p.m.AppendTo(nil)
	changeFixed(v)
	after := p.m.AppendTo(nil)
	return schemaField{kind: fixedField, size: int(v.Type().Size())}, len(before) == len(after) && !bytes.Equal(before, after)
}

func (p prober) array(v reflect.Value, name string) (f schemaField, present bool) {
	present = p.growsEvenly(func(n int) {
		v.SetZero() // an empty array that is not nil would count as a tagged field
		v.Grow(n)
		v.SetLen(n)
		for i := range n {
			setDefault(v.Index(i))
		}
	})
	if !present {
		return f, false
	}
	f = schemaField{kind: entriesField, of: p.schema(v.Index(0))}
	if !f.of.isStruct && f.of.fields[0].kind == fixedField && name != "Partitions" {
		f.kind, f.size = numbersField, f.of.fields[0].size
	}
	return f, true
}

// growsEvenly reports whether the first element of a field adds as many bytes to the message as the second.
func (p prober) growsEvenly(setLen func(n int)) bool {
	var sizes [3]int
	for n := range sizes {
		setLen(n)
		sizes[n] = len(p.m.AppendTo(nil))
	}
	return sizes[1] > sizes[0] && sizes[2]-sizes[1] == sizes[1]-sizes[0]
}

func setDefault(v reflect.Value) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
}

// changeFixed gives a number, a bool or a UUID another value.
func changeFixed(v reflect.Value) {
	switch {
	case v.CanInt():
		v.SetInt(v.Int() ^ 1)
	case v.CanUint():
		v.SetUint(v.Uint() ^ 1)
	case v.CanFloat():
		v.SetFloat(v.Float() + 1)
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	default:
		changeFixed(v.Index(0))
	}
}

// Untagged returns the schema without the tagged fields at its end.
func (l *Schema) Untagged() *Schema { return &Schema{fields: l.fields} }

// A Count is the result of Schema.Count.
type Count struct {
	Entries int64 // of arrays, and tagged fields
	Names   int64 // for each array entry, the total length of the strings that precede it in the enclosing structs
}

// Count skips over a value of this schema and counts its entries. It marks d as bad if the value is malformed.
func (l *Schema) Count(d *Decoder, flexible bool) (c Count) {
	l.count(d, flexible, 0, &c)
	return c
}

func (l *Schema) count(d *Decoder, flexible bool, names int, c *Count) {
	for i := range l.fields {
		switch f := &l.fields[i]; f.kind {
		case fixedField:
			d.Take(f.size)
		case stringField:
			names += len(d.String(flexible))
		case bytesField:
			d.Bytes(flexible)
		case numbersField:
			d.Take(f.size * d.ArrayLen(flexible, f.size))
		case structField, nullableStructField:
			if f.kind == structField || d.Int8() != -1 {
				f.of.count(d, flexible, names, c)
			}
		case entriesField:
			for n := d.ArrayLen(flexible, 1); n > 0 && !d.Bad(); n-- {
				c.Entries++
				c.Names += int64(names)
				f.of.count(d, flexible, names, c)
			}
		}
	}
	if flexible && l.isStruct {
		for n := d.Uvarint(); n > 0 && !d.Bad(); n-- {
			d.Tag()
			c.Entries++
		}
	}
}
