package jsonschema

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A node is a schema or subschema: an object or a boolean. Without a Value it is missing, and accepts everything.
type node struct {
	*jsontree.Value
	*resource
}

// A resource is a document, or a subschema with its own $id.
type resource struct {
	document *index
	top      *jsontree.Value
	base     string // the URI against which references are resolved
	draft    draft

	lacksValidation bool // its metaschema omits that vocabulary
}

// An anchor is the name of a subschema within a resource.
type anchor struct {
	in   *resource
	name string
}

// An index has what one compiler has found out. It is immutable afterward.
type index struct {
	located    map[string]node // by the name of a reference, or by $id
	anchors    map[anchor]node
	embedded   map[*jsontree.Value]*resource
	targets    map[*jsontree.Value]node      // by the value of $ref
	values     map[*jsontree.Value]*valueSet // by the value of enum or const
	unresolved []reference
}

// keyword returns the value of a keyword, or nil if the node or its draft lacks it.
func (n node) keyword(name string) *jsontree.Value {
	if v := n.Get(name); v != nil && n.draft.has(name) {
		return v
	}
	return nil
}

// child returns the node for a subschema that is written within n.
func (n node) child(v *jsontree.Value) node {
	if v == nil {
		return node{}
	}
	return node{v, cmp.Or(n.document.embedded[v], n.resource)}
}

// sub returns the subschema that is the value of a keyword.
func (n node) sub(keyword string) node { return n.child(n.keyword(keyword)) }

func (n node) missing() bool { return n.Value == nil }

// onlyRefers reports whether n has $ref in a draft that ignores the keywords next to it.
func (n node) onlyRefers() bool {
	return n.Get("$ref").Kind() == jsontree.String && n.draft < draft2019
}

// types returns the names in the keyword type.
func (n node) types() []*jsontree.Value {
	v := n.Get("type")
	if v.Kind() == jsontree.String {
		return []*jsontree.Value{v}
	}
	return v.Items()
}

// tuple returns the schemas of the first items of an array, and that of the others.
func (n node) tuple() (first []*jsontree.Value, rest node) {
	if n.Get("items").Kind() == jsontree.Array {
		return n.Get("items").Items(), n.sub("additionalItems")
	}
	return n.keyword("prefixItems").Items(), n.sub("items")
}
