package api

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// This file builds error responses for any API by echoing the request: the response names the same topics, partitions or
// other items, each with the error. All lookups by name happen at startup; requests access fields by index.

// A field is the position of a struct field, counted from 1. The zero value means that the field is absent.
type field int

func (f field) present() bool                      { return f != 0 }
func (f field) in(v reflect.Value) reflect.Value   { return v.Field(int(f) - 1) }
func (f field) typeIn(t reflect.Type) reflect.Type { return t.Field(int(f) - 1).Type }

// findField returns the field of the struct t that has the given name and, unless want is nil, the given type.
func findField(t reflect.Type, name string, want reflect.Type) field {
	if t.Kind() != reflect.Struct {
		return 0
	}
	f, ok := t.FieldByName(name)
	if !ok || want != nil && f.Type != want {
		return 0
	}
	return field(f.Index[0] + 1)
}

// findList returns a slice field of the struct t and the type of its elements.
func findList(t reflect.Type, name string) (list field, element reflect.Type, err error) {
	if list = findField(t, name, nil); !list.present() || list.typeIn(t).Kind() != reflect.Slice {
		return 0, nil, fmt.Errorf("%s has no list field %q", t, name)
	}
	return list, list.typeIn(t).Elem(), nil
}

// errorFields are the fields that report an error in a response or in a part of one. Each may be absent.
type errorFields struct {
	code, message field
	lowWatermark  field // DeleteRecords returns -1 together with an error
}

func findErrorFields(t reflect.Type) errorFields {
	return errorFields{
		code:         findField(t, "ErrorCode", reflect.TypeFor[int16]()),
		message:      findField(t, "ErrorMessage", reflect.TypeFor[*string]()),
		lowWatermark: findField(t, "LowWatermark", reflect.TypeFor[int64]()),
	}
}

func (e errorFields) set(v reflect.Value, err error) {
	if e.code.present() {
		e.code.in(v).SetInt(int64(errcode.Of(err)))
	}
	if e.message.present() {
		e.message.in(v).Set(reflect.ValueOf(errcode.Message(err)))
	}
	if e.lowWatermark.present() {
		e.lowWatermark.in(v).SetInt(-1)
	}
}

// failed reports whether v has an error code other than 0.
func (e errorFields) failed(v reflect.Value) bool { return e.code.present() && !e.code.in(v).IsZero() }

// A listEcho maps a list in a request to a list in its response.
type listEcho struct {
	from []field // the path to the request's list; all but the last field are enclosing lists
	to   field
	item *itemEcho
}

// newListEcho resolves a dotted path of lists in the struct request, and the name of a list in the struct response.
func newListEcho(request reflect.Type, path string, response reflect.Type, name string) (l listEcho, err error) {
	item := request
	for step := range strings.SplitSeq(path, ".") {
		var list field
		if list, item, err = findList(item, step); err != nil {
			return l, err
		}
		l.from = append(l.from, list)
	}
	var result reflect.Type
	if l.to, result, err = findList(response, name); err != nil {
		return l, err
	}
	if result.Kind() != reflect.Struct {
		return l, fmt.Errorf("the elements of %s.%s are not structs", response, name)
	}
	l.item = newItemEcho(item, result)
	return l, nil
}

// appendAll appends an element with err to the list in response for each item in request.
func (l listEcho) appendAll(response, request reflect.Value, err error) {
	results := l.to.in(response)
	for _, item := range l.from[0].in(request).Seq2() {
		if len(l.from) > 1 {
			listEcho{l.from[1:], l.to, l.item}.appendAll(response, item, err)
		} else {
			results.Set(reflect.Append(results, l.item.build(item, err)))
		}
	}
}

// An itemEcho builds the response element for one item of a request.
type itemEcho struct {
	result reflect.Type
	errors errorFields
	names  []fieldCopy // the fields that identify the item
	lists  []listEcho  // nested lists, such as the partitions of a topic
}

// A fieldCopy copies one field. If from is absent, the item is a plain string or number and is copied itself.
type fieldCopy struct{ from, to field }

// newItemEcho pairs the identifying fields and nested lists that the types item and result have in common.
func newItemEcho(item, result reflect.Type) *itemEcho {
	e := &itemEcho{result: result, errors: findErrorFields(result)}
	if item.Kind() != reflect.Struct {
		for _, name := range []string{"Partition", "Group", "GroupID", "TransactionalID"} {
			if to := findField(result, name, item); to.present() {
				e.names = append(e.names, fieldCopy{to: to})
			}
		}
		return e
	}
	for _, name := range []string{"Topic", "TopicID", "Partition", "ResourceType", "ResourceName", "ProducerID", "Type", "Name"} {
		if from := findField(item, name, nil); from.present() {
			if to := findField(result, name, from.typeIn(item)); to.present() {
				e.names = append(e.names, fieldCopy{from, to})
			}
		}
	}
	for _, name := range []string{"Topics", "Partitions", "Entity"} {
		if nested, err := newListEcho(item, name, result, name); err == nil {
			e.lists = append(e.lists, nested)
		}
	}
	return e
}

// build returns a response element that identifies item and has err on every level.
func (e *itemEcho) build(item reflect.Value, err error) reflect.Value {
	result := reflect.New(e.result).Elem()
	setDefault(result)
	e.errors.set(result, err)
	for _, c := range e.names {
		if c.from.present() {
			c.to.in(result).Set(c.from.in(item))
		} else {
			c.to.in(result).Set(item)
		}
	}
	for _, nested := range e.lists {
		nested.appendAll(result, item, err)
	}
	return result
}
