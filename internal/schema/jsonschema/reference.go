package jsonschema

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A reference is the value of a keyword such as $ref.
type reference struct {
	*jsontree.Value
	// Up to draft 7, an $id next to $ref does not count. Schemas rely on it nevertheless, so it is the second choice.
	first, second *resource
}

// uriMax limits $id, because each subschema's is resolved against it.
const uriMax = 2048

// absolute resolves a URI without a fragment against base. It returns "" for an invalid or excessive one.
func (c *compiler) absolute(base, uri string) string {
	size := len(base) + len(uri)
	if len(uri) > uriMax || !c.budget.Spend(10+size/4+size*strings.Count(uri, "..")/256) {
		return ""
	}
	u, err := url.Parse(base)
	if err == nil {
		u, err = u.Parse(uri)
	}
	if err != nil || len(u.String()) > uriMax {
		return ""
	}
	u.Fragment = ""
	return u.String()
}

func (c *compiler) locate(name string, n node) {
	if name != "" {
		put(c.budget, &c.located, name, n)
	}
}

// identify records the $id and the anchors of a subschema, and returns it with its own resource.
func (c *compiler) identify(n node) node {
	id := n.Get("$id").Str()
	if id == "" && c.plainID {
		id = n.Get("id").Str()
	}
	id, fragment := splitURI(id)
	n = n.child(n.Value)
	base := ""
	if id != "" && (n.Value != n.top || n.document == c.index) { // a shared resource is immutable
		base = c.absolute(n.base, id)
	}
	if base != "" {
		c.budget.Take(entrySize + len(base))
		if n.Value != n.top {
			n.resource = &resource{document: n.document, top: n.Value, draft: draftOf(n.Get("$schema").Str(), n.draft)}
			put(c.budget, &c.embedded, n.Value, n.resource)
		}
		n.base = base
		c.locate(base, n)
	}
	for _, name := range []string{fragment, n.Get("$anchor").Str(), n.Get("$dynamicAnchor").Str()} {
		if name != "" && n.document.anchors[anchor{n.resource, name}] != n {
			put(c.budget, &c.anchors, anchor{n.resource, name}, n)
		}
	}
	return n
}

func splitURI(uri string) (name, fragment string) {
	name, fragment, _ = strings.Cut(uri, "#")
	if decoded, err := url.PathUnescape(fragment); err == nil {
		fragment = decoded
	}
	return name, fragment
}

func (c *compiler) postpone(refs ...reference) {
	if c.budget.Take(entrySize * len(refs)) {
		c.unresolved = append(c.unresolved, refs...)
	}
}

// link ends the compiler's work. It resolves the references whose targets it knows, and leaves the others in unresolved.
func (c *compiler) link() error {
	var rest []reference
	for i := 0; i < len(c.unresolved) && c.budget.Err() == nil; i++ { // a target can add references
		ref := c.unresolved[i]
		if !c.imports.targets[ref.Value].missing() {
			continue
		}
		target, err := c.resolve(ref.first, ref.Str())
		if err == nil && target.missing() && ref.second != ref.first {
			target, err = c.resolve(ref.second, ref.Str())
		}
		switch {
		case err != nil:
			return err
		case target.missing():
			rest = append(rest, ref)
		default:
			put(c.budget, &c.targets, ref.Value, target)
		}
	}
	c.budget.Free(entrySize * (len(c.unresolved) - len(rest) + len(c.visited)))
	c.unresolved = rest
	return c.budget.Err()
}

// resolve returns the target of a reference, which is missing if it is unknown.
func (c *compiler) resolve(from *resource, uri string) (node, error) {
	c.budget.Spend(4 + len(uri)/4)
	name, fragment := splitURI(uri)
	n := node{from.top, from}
	if name != "" {
		full := c.absolute(from.base, name)
		n = cmp.Or(c.located[full], c.imports.located[full], c.located[name], c.imports.located[name])
	}
	switch {
	case n.missing():
		return c.metaschema(name, fragment)
	case fragment == "":
		return n, nil
	case fragment[0] != '/':
		key := anchor{n.resource, fragment}
		return cmp.Or(n.document.anchors[key], c.imports.anchors[key], c.anchors[key]), nil
	}
	for step := range strings.SplitSeq(fragment[1:], "/") {
		if i, err := strconv.Atoi(step); err == nil && 0 <= i && i < len(n.Items()) {
			n = n.child(n.Items()[i])
		} else {
			n = n.child(n.Get(strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")))
		}
		if n.missing() {
			return n, nil
		}
	}
	// A pointer can lead to a place where no keyword has a subschema.
	lenient := c.lenient
	c.lenient = lenient || n.document != c.index && n.Kind() == jsontree.Object
	err := c.visit(n)
	c.lenient = lenient
	return n.child(n.Value), err
}

// metaschema resolves a reference to an official metaschema. A part of one accepts every value.
func (c *compiler) metaschema(name, fragment string) (node, error) {
	if c.alone || !strings.HasPrefix(name, "http://json-schema.org/") && !strings.HasPrefix(name, "https://json-schema.org/") {
		return node{}, nil
	}
	d := draftOf(name, undeclared)
	if fragment != "" || !strings.HasSuffix(name, "/schema") {
		return acceptAll, nil
	}
	if known, ok := c.metaschemas[d]; ok {
		return known, nil
	}
	text := schema.Import{Text: d.metaschema()}
	root, err := sharedDocument(documentKey(text, draft7), text, draft7, c.budget)
	put(c.budget, &c.metaschemas, d, root)
	return root, err
}

var acceptAll = node{jsontree.NewBool(true), &resource{document: &noImports}}
