package schema

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// incompatibilitiesMax limits the list of a Comparison.
const incompatibilitiesMax = 20

// pathMax is enough bytes for the part of a path that Description shows.
const pathMax = 300 * utf8.UTFMax

// An Incompatibility is one reason why a reader cannot read a writer's data.
type Incompatibility struct {
	Type    string // as Confluent's registry names it, such as TYPE_MISMATCH
	Path    string // of the field, or "" for the whole schema
	Problem string
	Remedy  string // a change of the new schema
}

// Description returns a sentence with the path and the problem.
func (i Incompatibility) Description() string {
	if i.Path == "" {
		return "At the top level, " + i.Problem
	}
	return fmt.Sprintf("At %.300s, %s", i.Path, i.Problem)
}

// A Comparison collects the incompatibilities between a new schema and an old one, in one direction. It is not safe for
// concurrent use.
type Comparison struct {
	*Budget

	// Forward is set if the old schema is the reader. Otherwise the new one is.
	Forward bool
	// Lenient is compatibilityPolicy=LENIENT, which lets the properties of a JSON Schema change freely.
	Lenient bool

	Found []Incompatibility

	path    []string
	trials  int
	reports int
}

// Reader names the reading schema for a message.
func (c *Comparison) Reader() string { return c.Either("the new schema", "the old schema") }

// Writer names the writing schema for a message.
func (c *Comparison) Writer() string { return c.Either("the old schema", "the new schema") }

// Either returns the text for the direction of the comparison.
func (c *Comparison) Either(backward, forward string) string {
	if c.Forward {
		return forward
	}
	return backward
}

// Within runs compare for a part of the schemas.
func (c *Comparison) Within(name string, compare func()) {
	c.path = append(c.path, name[:min(len(name), pathMax)])
	compare()
	c.path = c.path[:len(c.path)-1]
}

// Report adds an incompatibility at the current path. In problem, {reader} and {writer} stand for the two schemas.
func (c *Comparison) Report(kind, remedy, problem string, args ...any) {
	c.reports++
	if c.trials > 0 || len(c.Found) >= incompatibilitiesMax {
		return
	}
	c.Spend(100 + len(c.path))
	problem = strings.NewReplacer("{reader}", c.Reader(), "{writer}", c.Writer()).Replace(problem)
	found := Incompatibility{kind, strings.Join(c.path, "."), fmt.Sprintf("%.1000s", fmt.Sprintf(problem, args...)), fmt.Sprintf("%.1000s", remedy)}
	if !slices.Contains(c.Found, found) {
		c.Found = append(c.Found, found)
	}
}

// Try runs compare without listing what it reports, and returns whether it has reported nothing.
func (c *Comparison) Try(compare func()) bool {
	before := c.reports
	c.trials++
	compare()
	c.trials--
	compatible := c.reports == before
	c.reports = before
	return compatible
}

// pairSize is the memory of one pair in a Memo.
const pairSize = 128

// A Memo remembers the pairs of types that have been compared, because types can recur and can be recursive.
type Memo[T comparable] struct {
	failed map[[2]T]bool // for each pair that was compared: whether it is incompatible
	listed map[[2]T]bool // its incompatibilities are in Found
	order  [][2]T        // the compatible pairs and those in progress
}

// Once runs compare unless its result for the pair is known. A pair that is being compared counts as compatible. If it
// turns out not to be, the results that may have relied on it are forgotten.
func (m *Memo[T]) Once(c *Comparison, reader, writer T, compare func()) {
	pair := [2]T{reader, writer}
	failed, known := m.failed[pair]
	if known && (!failed || c.trials > 0 || m.listed[pair]) {
		if failed {
			c.reports++
		}
		return
	}
	if !c.Take(pairSize) || !c.Enter() {
		return
	}
	defer c.Leave()
	if m.failed == nil {
		m.failed, m.listed = map[[2]T]bool{}, map[[2]T]bool{}
	}
	before, mark := c.reports, len(m.order)
	m.failed[pair], m.order = false, append(m.order, pair)
	compare()
	if c.reports == before {
		return
	}
	c.Free(pairSize * len(m.order[mark+1:]))
	for _, assumed := range m.order[mark:] {
		delete(m.failed, assumed)
	}
	m.failed[pair], m.listed[pair], m.order = true, c.trials == 0, m.order[:mark]
}
