package filter

import (
	"slices"

	"github.com/expr-lang/expr/ast"
)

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

// logical returns "and" or "or" in three-valued logic, as in SQL. decides says whether one operand fixes the result, in
// which case a failure of the other does not matter.
func logical(left, right node, decides func(value) bool) node {
	return func(e *evaluation) value {
		a := e.condition(left(e))
		failure := e.takeFailure()
		if failure == nil && decides(a) {
			return a
		}
		switch b := e.condition(right(e)); {
		case e.err == nil && decides(b):
			return b
		case failure != nil:
			_ = e.takeFailure() // the first failure is reported
			return e.fail(failure)
		case a.kind != missing:
			return b
		}
		return value{}
	}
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
