package manifest

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// With aliases, a small file can describe a huge or an endless tree.
const (
	nodesMax      = 5_000_000
	mergeDepthMax = 16
)

// A reader reads YAML nodes. Its methods record a mistake and return a zero value if a node has the wrong form. It does not
// decode into structs, because it needs the lines, and the text of numbers as it was written.
type reader struct {
	mistakes
	nodes int // that have been read
}

// An entry is a key of a mapping with its value.
type entry struct {
	key   string
	line  int
	value *yaml.Node // never an alias
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// count reports whether the children of a node may be read.
func (r *reader) count(n *yaml.Node) bool {
	before := r.nodes
	if r.nodes += 1 + len(n.Content); r.nodes > nodesMax && before <= nodesMax {
		r.addf(n.Line, "the aliases expand to more than %d values", nodesMax)
	}
	return r.nodes <= nodesMax && !r.full()
}

// entries returns the entries of a mapping, including those that "<<" merges into it. An empty value counts as a mapping.
func (r *reader) entries(of entry) []entry { return r.merged(of, 0) }

func (r *reader) merged(of entry, depth int) (list []entry) {
	n := of.value
	switch {
	case isNull(n) || !r.count(n):
		return nil
	case n.Kind != yaml.MappingNode:
		r.addf(of.line, `%s: want a mapping, with lines such as "name: value"`, of.key)
		return nil
	case depth > mergeDepthMax:
		r.addf(of.line, "merges are nested more than %d deep", mergeDepthMax)
		return nil
	}
	var inherited []entry
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := resolved(pair[0])
		e := entry{key.Value, pair[0].Line, resolved(pair[1])}
		switch first, repeated := lines[e.key]; {
		case key.Tag == "!!merge":
			for _, source := range r.items(e) {
				inherited = append(inherited, r.merged(source, depth+1)...)
			}
		case key.Kind != yaml.ScalarNode:
			r.addf(e.line, "%s: a key must be a name", of.key)
		case repeated:
			r.addf(e.line, "%q is already on line %d", e.key, first)
		default:
			lines[e.key], list = e.line, append(list, e)
		}
	}
	for _, e := range inherited {
		if _, overridden := lines[e.key]; !overridden {
			lines[e.key], list = e.line, append(list, e)
		}
	}
	return list
}

// fields returns the entries of a mapping by key, and rejects the keys that are not known.
func (r *reader) fields(of entry, known ...string) map[string]entry {
	fields := map[string]entry{}
	for _, e := range r.entries(of) {
		if slices.Contains(known, e.key) {
			fields[e.key] = e
		} else {
			r.unknown(e, known)
		}
	}
	return fields
}

func (r *reader) unknown(e entry, known []string) {
	if near, ok := human.Nearest(e.key, known); ok {
		r.addf(e.line, "unknown key %.100q; did you mean %s?", e.key, near)
	} else {
		r.addf(e.line, "unknown key %.100q; want %s", e.key, strings.Join(known, ", "))
	}
}

// items returns the items of a list, with its key. Any other value that is not empty counts as a list of itself.
func (r *reader) items(of entry) (list []entry) {
	switch {
	case isNull(of.value) || !r.count(of.value):
		return nil
	case of.value.Kind != yaml.SequenceNode:
		return []entry{of}
	}
	for _, n := range of.value.Content {
		list = append(list, entry{of.key, n.Line, resolved(n)})
	}
	return list
}

// text returns a single value as it was written.
func (r *reader) text(e entry) (_ string, ok bool) {
	if e.value.Kind != yaml.ScalarNode || isNull(e.value) {
		r.addf(e.line, "%s: want a single value", e.key)
		return "", false
	}
	return e.value.Value, true
}

// joined returns a single value, or the items of a list with commas between them.
func (r *reader) joined(e entry) (_ string, ok bool) {
	if e.value.Kind != yaml.SequenceNode {
		return r.text(e)
	}
	var texts []string
	for _, item := range r.items(e) {
		text, ok := r.text(item)
		if !ok {
			return "", false
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ","), true
}

// number returns a decimal integer within limits, or 0.
func (r *reader) number(e entry, lowest, highest int) int {
	text, ok := r.text(e)
	n, err := strconv.Atoi(text)
	if ok && (err != nil || n < lowest || n > highest) {
		r.addf(e.line, "%s: %.100q: want a number from %d to %d", e.key, text, lowest, highest)
		return 0
	}
	return n
}

func (r *reader) boolean(e entry) bool {
	text, ok := r.text(e)
	if ok && !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") {
		r.addf(e.line, "%s: %.100q: want true or false", e.key, text)
	}
	return strings.EqualFold(text, "true")
}
