package jsonschema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Estimates for a Budget.
const (
	bytesPerStep = 32   // of a text that is scanned or hashed
	entrySize    = 80   // of an element of a map or a list, with its spare room
	indexSize    = 1024 // of an index with a few entries
)

// A compiler validates subschemas, and fills one index.
type compiler struct {
	*index
	imports     *index
	budget      *schema.Budget
	visited     map[*jsontree.Value]bool
	metaschemas map[draft]node

	lenient bool
	alone   bool // other documents may follow, and can be metaschemas
	plainID bool // id means $id
}

var noImports index

func newCompiler(budget *schema.Budget, lenient bool) *compiler {
	budget.Take(indexSize)
	return &compiler{index: &index{}, imports: &noImports, budget: budget, lenient: lenient}
}

// put adds an entry to a map, which it creates if necessary, unless the budget is exhausted.
func put[K comparable, V any](budget *schema.Budget, m *map[K]V, key K, value V) {
	if !budget.Spend(2) || !budget.Take(entrySize) {
		return
	}
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// parse charges a JSON text and its tree.
func parse[T string | []byte](text T, budget *schema.Budget) (*jsontree.Value, error) {
	if !budget.Spend(len(text)/bytesPerStep) || !budget.Take(len(text)) {
		return nil, budget.Err()
	}
	s := string(text)
	if strings.Contains(s, `\`) && !budget.Take(len(s)) { // a string with an escape is copied
		return nil, budget.Err()
	}
	return jsontree.ParseWithin(s, budget)
}

// document compiles a text, except for its references.
func (c *compiler) document(name, text string, inherited draft) (node, error) {
	v, err := parse(text, c.budget)
	if err != nil {
		return node{}, err
	}
	declared := v.Get("$schema").Str()
	c.plainID = draftOf(declared, undeclared) < draft2019
	root := node{v, &resource{document: c.index, top: v, draft: draftOf(declared, inherited)}}
	if name != "" {
		root.base = c.absolute(name, "")
		c.budget.Take(len(name) + len(root.base))
		c.locate(name, root)
		c.locate(root.base, root)
	}
	err = c.visit(root)
	return root, cmp.Or(c.budget.Err(), err)
}

// visit validates a subschema, and records its identifiers and references. n has the resource of its parent.
func (c *compiler) visit(n node) error {
	if !c.budget.Spend(1) || n.Kind() == jsontree.Bool || c.visited[n.Value] {
		return c.budget.Err()
	}
	if n.Kind() != jsontree.Object {
		return c.unlessLenient(fmt.Errorf("a schema must be an object or a boolean, but it is %v", n.Kind()))
	}
	put(c.budget, &c.visited, n.Value, true)
	c.budget.Spend(2 * n.Len())
	outer := n.resource
	n = c.identify(n)
	if !n.onlyRefers() {
		outer = n.resource
	}
	for _, keyword := range referenceKeywords {
		if ref := n.keyword(keyword); ref.Kind() == jsontree.String && n.document.targets[ref].missing() {
			c.postpone(reference{ref, outer, n.resource})
		}
	}
	for keyword, value := range n.Members() {
		if err := c.keyword(n, keyword, value); err != nil {
			return schema.InField(keyword, err)
		}
	}
	return nil
}

func (c *compiler) unlessLenient(err error) error {
	if c.lenient {
		return nil
	}
	return err
}

func (c *compiler) keyword(n node, keyword string, value *jsontree.Value) error {
	switch {
	case slices.Contains(listKeywords, keyword) && value.Kind() == jsontree.Array:
		for i, item := range value.Items() {
			if err := c.visit(node{item, n.resource}); err != nil {
				return schema.InField(strconv.Itoa(i), err)
			}
		}
	case slices.Contains(singleKeywords, keyword):
		return c.visit(node{value, n.resource})
	case slices.Contains(namedKeywords, keyword) && value.Kind() == jsontree.Object:
		for name, member := range value.Members() {
			if keyword == "dependencies" && member.Kind() == jsontree.Array {
				continue
			}
			if err := c.visit(node{member, n.resource}); err != nil {
				return schema.InField(name, err)
			}
		}
	case keyword == "const":
		c.addValues(n, value, value)
	case keyword == "enum" && value.Kind() == jsontree.Array:
		c.addValues(n, value, value.Items()...)
	default:
		return c.unlessLenient(checkConstraint(n, keyword, value))
	}
	return nil
}

func (c *compiler) addValues(n node, key *jsontree.Value, values ...*jsontree.Value) {
	if n.document.values[key] == nil {
		put(c.budget, &c.values, key, newValueSet(values, c.budget))
	}
}

// checkConstraint validates a keyword whose value is not a schema.
func checkConstraint(n node, keyword string, value *jsontree.Value) error {
	want := value.Kind()
	switch keyword {
	case "type":
		unknown := func(name *jsontree.Value) bool { return !slices.Contains(typeNames, name.Str()) }
		if len(n.types()) == 0 || slices.ContainsFunc(n.types(), unknown) {
			return fmt.Errorf("%v is not one of %s, or a list of them", excerpt{value}, strings.Join(typeNames, ", "))
		}
	case "pattern":
		want = jsontree.String
	case "enum", "required", "allOf", "anyOf", "oneOf", "prefixItems":
		want = jsontree.Array
	case "properties", "patternProperties", "dependencies", "dependentRequired", "dependentSchemas":
		want = jsontree.Object
	case "uniqueItems":
		want = jsontree.Bool
	}
	switch {
	case value.Kind() != want:
		return fmt.Errorf("it must be %v, but it is %v", want, value.Kind())
	case !slices.Contains(numberKeywords, keyword) && !slices.Contains(countKeywords, keyword):
	case value.Kind() == jsontree.Bool && strings.HasPrefix(keyword, "exclusive"): // draft 4
	case value.Kind() != jsontree.Number || keyword == "multipleOf" && parseDecimal(value.Digits()).sign <= 0:
		return fmt.Errorf("%v is not a usable number", excerpt{value})
	}
	return nil
}
