package decode

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
)

// An avroLinker makes a schema self-contained: it replaces the first use of each type from another source by the type's
// definition. Sources may be in any order and may refer to each other.
type avroLinker struct {
	root    *avroSource
	others  []*avroSource
	defined map[string]map[string]any
	lenient bool // an unknown type is replaced by a placeholder
	err     error
}

// link returns the JSON of tree, which is l.root.tree or a part of it, with all the types that it uses.
func (l *avroLinker) link(tree any) ([]byte, error) {
	l.defined = map[string]map[string]any{}
	linked := l.expand(tree, l.root)
	if l.err != nil {
		return nil, l.err
	}
	return json.Marshal(linked)
}

// expand returns a copy of node, which is a part of source.
func (l *avroLinker) expand(node any, source *avroSource) any {
	switch node := node.(type) {
	case avroReference:
		return l.resolve(node, source)
	case []any:
		list := make([]any, len(node))
		for i, item := range node {
			list[i] = l.expand(item, source)
		}
		return list
	case map[string]any:
		if name, ok := node["name"].(string); ok && isAvroNamed(node["type"]) {
			if previous, ok := l.defined[name]; ok {
				if !reflect.DeepEqual(previous, node) && l.err == nil {
					l.err = source.errorAtName(name, fmt.Errorf("the type %q has two different definitions", name))
				}
				return name
			}
			l.defined[name] = node
		}
		object := maps.Clone(node)
		for _, key := range []string{"type", "items", "values", "fields"} {
			if child, ok := node[key]; ok {
				object[key] = l.expand(child, source)
			}
		}
		return object
	}
	return node
}

// resolve returns the full name of a type that is already defined, and otherwise its definition. As in Java, a short
// name that the current namespace lacks may be in the null namespace.
func (l *avroLinker) resolve(ref avroReference, source *avroSource) any {
	for _, name := range []string{avroFullName(ref.name, ref.namespace), ref.name} {
		if l.err != nil || l.defined[name] != nil {
			return name
		}
		if owner := l.owner(name, source); owner != nil {
			return l.expand(owner.defines[name], owner)
		}
	}
	if l.lenient {
		name := avroFullName(ref.name, ref.namespace)
		return l.expand(map[string]any{"type": "fixed", "name": name, "size": 1}, source)
	}
	if l.err == nil {
		l.err = source.errorAtName(ref.name, fmt.Errorf("unknown type %q", avroFullName(ref.name, ref.namespace)))
	}
	return nil
}

// owner returns the source whose definition of name applies in user, or nil.
func (l *avroLinker) owner(name string, user *avroSource) (owner *avroSource) {
	for _, s := range []*avroSource{user, l.root} {
		if s.defines[name] != nil {
			return s
		}
	}
	for _, s := range l.others {
		switch {
		case s.defines[name] == nil:
		case owner == nil:
			owner = s
		case !reflect.DeepEqual(owner.defines[name], s.defines[name]):
			l.err = user.errorAtName(name, fmt.Errorf("the type %q is ambiguous: %s and %s define it differently", name, owner.origin, s.origin))
			return nil
		}
	}
	return owner
}
