package filter

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/expr-lang/expr/ast"
)

// patternSizeMax limits the instructions of a regular expression. Matching takes up to one step for each instruction
// and byte.
const patternSizeMax = 1000

func (c *compiler) unary(n *ast.UnaryNode) node {
	operand := c.node(n.Node)
	if n.Operator == "-" || n.Operator == "+" {
		return strict(constant(integerValue(0)), operand, func(e *evaluation, zero, v value) value { return e.calculate(n.Operator, zero, v) })
	}
	return func(e *evaluation) value {
		v := e.condition(operand(e))
		if v.kind == missing {
			return v
		}
		return booleanValue(v.isFalse())
	}
}

func (c *compiler) binary(n *ast.BinaryNode) node {
	left := c.node(n.Left)
	if bounds, ok := n.Right.(*ast.BinaryNode); ok && n.Operator == "in" && bounds.Operator == ".." {
		return c.inRange(left, c.node(bounds.Left), c.node(bounds.Right))
	}
	if n.Operator == "matches" {
		return c.matches(left, n.Right)
	}
	right := c.node(n.Right)
	switch operator := n.Operator; operator {
	case "and", "&&":
		return logical(left, right, value.isFalse)
	case "or", "||":
		return logical(left, right, value.isTrue)
	case "??":
		return func(e *evaluation) value {
			if v := left(e); !v.isNil() {
				return v
			}
			return right(e)
		}
	case "==", "!=":
		return func(e *evaluation) value {
			a, b := left(e), right(e)
			if (a.kind == missing || b.kind == missing) && a.kind != null && b.kind != null {
				return value{}
			}
			return booleanValue(e.equal(a, b) == (operator == "=="))
		}
	case "<", "<=", ">", ">=":
		return strict(left, right, func(e *evaluation, a, b value) value {
			order := e.compare(a, b)
			return booleanValue(order < 0 && operator[0] == '<' || order > 0 && operator[0] == '>' || order == 0 && len(operator) == 2)
		})
	case "in":
		return func(e *evaluation) value { return e.in(left(e), right(e)) }
	case "contains":
		return strict(left, right, (*evaluation).contains)
	case "startsWith":
		return strict(left, right, (*evaluation).hasPrefix)
	case "endsWith":
		return strict(left, right, (*evaluation).hasSuffix)
	case "+", "-", "*", "/", "%", "**", "^":
		return strict(left, right, func(e *evaluation, a, b value) value {
			if operator == "+" && a.kind == text && b.kind == text && e.allocate(len(a.data)+len(b.data)) {
				return textValue(slices.Concat(a.data, b.data))
			}
			return e.calculate(operator, a, b)
		})
	case "..":
		return c.failf(n, `a range is only supported after "in", as in offset in 100..200`)
	}
	return c.failf(n, "the operator %s is not supported", n.Operator)
}

// strict applies an operation, whose result is missing if either operand is nil.
func strict(left, right node, apply func(e *evaluation, a, b value) value) node {
	return func(e *evaluation) value {
		a, b := left(e), right(e)
		if a.isNil() || b.isNil() || e.err != nil {
			return value{}
		}
		return apply(e, a, b)
	}
}

// logical returns "and" or "or" in three-valued logic, as in SQL. decides says whether one operand fixes the result.
func logical(left, right node, decides func(value) bool) node {
	return func(e *evaluation) value {
		a := e.condition(left(e))
		if decides(a) {
			return a
		}
		if b := e.condition(right(e)); decides(b) || a.kind != missing {
			return b
		}
		return value{}
	}
}

// comparable reports whether a and b are compared as numbers. Two strings never are.
func (e *evaluation) comparable(a, b value) bool {
	return (a.kind == number || b.kind == number) && e.numeric(a) && e.numeric(b)
}

func (e *evaluation) equal(a, b value) bool {
	switch {
	case a.isNil() || b.isNil():
		return a.isNil() && b.isNil()
	case e.comparable(a, b):
		return e.compareNumbers(a, b) == 0
	case a.kind >= object && b.kind >= object:
		e.failf("cannot compare two objects; compare their fields")
	case a.kind != b.kind:
	case a.kind == boolean:
		return a.integer == b.integer
	case a.kind == text:
		return e.work(min(len(a.data), len(b.data))) && bytes.Equal(a.data, b.data)
	case a.kind == array:
		var x, y value
		e.each(a, func(v value) bool { return e.push(&x, v) })
		e.each(b, func(v value) bool { return e.push(&y, v) })
		return e.err == nil && slices.EqualFunc(x.list, y.list, e.equal)
	}
	return false
}

func (e *evaluation) compare(a, b value) int {
	switch {
	case e.comparable(a, b):
		return e.compareNumbers(a, b)
	case a.kind == text && b.kind == text && e.work(min(len(a.data), len(b.data))):
		return bytes.Compare(a.data, b.data)
	}
	e.failf("cannot compare %v with %v", a.kind, b.kind)
	return 0
}

// in reports whether an array has an element, or an object has a member with a name.
func (e *evaluation) in(v, container value) value {
	found := false
	switch {
	case v.kind == missing || container.isNil():
		return value{}
	case container.kind == array:
		e.each(container, func(element value) bool { found = e.equal(v, element); return !found })
	case container.kind >= object:
		found = e.member(container, v).kind != missing
	default:
		return e.failf(`"in" needs an array or an object, not %v; for strings, use "contains"`, container.kind)
	}
	return booleanValue(found)
}

// inRange compiles "v in first..last" without building the range.
func (c *compiler) inRange(operand, first, last node) node {
	return func(e *evaluation) value {
		v, low, high := operand(e), first(e), last(e)
		if v.isNil() || low.isNil() || high.isNil() {
			return value{}
		}
		v = e.numberOf(v)
		return booleanValue((v.exact == nil || v.exact.IsInt()) && e.compare(low, v) <= 0 && e.compare(v, high) <= 0)
	}
}

func (e *evaluation) contains(a, b value) value {
	if a.kind == array { // a search in the array's JSON text would also match parts of elements
		return e.in(b, a)
	}
	data, part := e.textOf(a), e.textOf(b)
	return booleanValue(e.work(len(data)) && bytes.Contains(data, part))
}

func (e *evaluation) hasPrefix(a, b value) value {
	data, part := e.textOf(a), e.textOf(b)
	return booleanValue(e.work(len(part)) && bytes.HasPrefix(data, part))
}

func (e *evaluation) hasSuffix(a, b value) value {
	data, part := e.textOf(a), e.textOf(b)
	return booleanValue(e.work(len(part)) && bytes.HasSuffix(data, part))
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
		data := e.textOf(v)
		return booleanValue(e.work(int(min(int64(size)*int64(len(data)+1), workMax+1))) && pattern.Match(data))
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
