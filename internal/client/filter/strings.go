package filter

import (
	"bytes"
	"regexp"
	"regexp/syntax"

	"github.com/expr-lang/expr/ast"
)

// patternSizeMax limits the instructions of a regular expression. Matching takes up to one step for each instruction
// and byte.
const patternSizeMax = 1000

// anyText reports whether match accepts a string, or one of the forms of another value.
func (e *evaluation) anyText(v value, match textMatcher) bool {
	if v.kind == text || !v.isField() {
		data := e.textOf(v)
		return e.err == nil && match(data, v.isJSON)
	}
	return e.anyForm(v.field, v.kind >= array, func(data []byte, isJSON bool) bool {
		return e.work(len(data)*slowByteCost) && match(data, isJSON)
	})
}

func (e *evaluation) contains(v, part value) value {
	if v.kind == array {
		return e.arrayContains(v, part)
	}
	s := newSubstring(e.textOf(part))
	match := func(data []byte, isJSON bool) bool { return e.work(len(data)) && s.in(data, isJSON) }
	return booleanValue(e.work(len(s.text)*slowByteCost) && (e.anyText(v, match) || v.kind == text && match(v.field.Source(), false)))
}

// arrayContains compares whole elements, because a search in the array's text would also match parts of them. It searches
// only those arrays and objects among them that cannot be compared with part.
func (e *evaluation) arrayContains(v, part value) value {
	return e.anyElement(v, func(element value) bool {
		if element.kind >= array && part.kind < array {
			return e.contains(element, part).isTrue()
		}
		return e.equal(part, element)
	})
}

func (e *evaluation) hasPrefix(v, part value) value { return e.hasAffix(v, part, bytes.HasPrefix) }
func (e *evaluation) hasSuffix(v, part value) value { return e.hasAffix(v, part, bytes.HasSuffix) }

func (e *evaluation) hasAffix(v, part value, has func(data, affix []byte) bool) value {
	affix := e.textOf(part)
	return booleanValue(e.anyText(v, func(data []byte, _ bool) bool { return e.work(len(affix)) && has(data, affix) }))
}

func (c *compiler) matches(operand node, right ast.Node) node {
	literal, ok := right.(*ast.StringNode)
	if !ok {
		return c.failf(right, `the pattern after "matches" must be a string in quotes`)
	}
	tree, err := syntax.Parse(literal.Value, syntax.Perl)
	if err != nil {
		return c.failf(right, "%v", err)
	}
	size := patternSize(tree)
	if c.patterns += size; c.patterns > patternSizeMax {
		return c.failf(right, "the regular expressions are too large; reduce counted repetitions such as {100}")
	}
	pattern, err := regexp.Compile(literal.Value)
	if err != nil {
		return c.failf(right, "%v", err)
	}
	return func(e *evaluation) value {
		v := operand(e)
		if v.isNil() {
			return value{}
		}
		return booleanValue(e.anyText(v, func(data []byte, _ bool) bool {
			return e.work(int(min(int64(size)*int64(len(data)+1), workMax+1))) && pattern.Match(data)
		}))
	}
}

// patternSize estimates the instructions of a regular expression without compiling it.
func patternSize(r *syntax.Regexp) int {
	size := 1
	if r.Op == syntax.OpLiteral {
		size = len(r.Rune)
	}
	for _, sub := range r.Sub {
		size += patternSize(sub)
	}
	if r.Op == syntax.OpRepeat {
		size *= max(r.Min+1, r.Max)
	}
	return min(size, patternSizeMax+1)
}
