package filter

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/expr-lang/expr/ast"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// functionNames lists the supported subset of expr's functions. Those that are left out either make data larger, or are
// of no use in a condition.
const functionNames = "abs all any count date duration filter find first float fromJSON hasPrefix hasSuffix int keys last len lower " +
	"map none now one split string sum trim upper values"

func (c *compiler) call(n ast.Node, name string, arguments []ast.Node) node {
	names := strings.Fields(functionNames)
	if !slices.Contains(names, name) {
		if nearest, ok := human.Nearest(name, names); ok {
			return c.failf(n, "unknown function %s; did you mean %s?", name, nearest)
		}
		return c.failf(n, "the function %s is not available; want one of %s", name, strings.Join(names, ", "))
	}
	one, two, loop := unaryFunction(name), binaryFunction(name), loopFunction(name)
	switch count := len(arguments); {
	case name == "now" && count == 0:
		return constant(millisecondsValue(typed.Timestamp, time.Now().UnixMilli()))
	case one != nil && count == 1:
		return c.apply(name, one, arguments[0])
	case two != nil && count == 2:
		return strict(c.node(arguments[0]), c.node(arguments[1]), two)
	case loop != nil && count == 1:
		return c.loop(loop, arguments[0], &ast.PointerNode{})
	case loop != nil && count == 2:
		return c.loop(loop, arguments[0], arguments[1])
	}
	return c.failf(n, "%s does not take %s", name, human.Count(len(arguments), "argument"))
}

// apply compiles the call of a function with one argument. It evaluates a call with a literal at once, so that an
// invalid date is an error in the expression and not in every record.
func (c *compiler) apply(name string, function func(*evaluation, value) value, argument ast.Node) node {
	if literal, ok := argument.(*ast.StringNode); ok {
		e := new(evaluation)
		v := function(e, textValue([]byte(literal.Value)))
		if e.err != nil {
			return c.failf(argument, "%s: %v", name, e.err)
		}
		return constant(v)
	}
	operand := c.node(argument)
	return func(e *evaluation) value {
		if v := operand(e); !v.isNil() && e.err == nil {
			return function(e, v)
		}
		return value{}
	}
}

func unaryFunction(name string) func(*evaluation, value) value {
	convert := func(change func([]byte) []byte) func(*evaluation, value) value {
		return func(e *evaluation, v value) value {
			if v = e.stringValue(v); e.work(len(v.data)*slowByteCost) && e.allocate(len(v.data)) {
				v.data = change(v.data)
				return v
			}
			return value{}
		}
	}
	switch name {
	case "abs":
		return func(e *evaluation, v value) value {
			if v = e.numberOf(v); e.compareNumbers(v, integerValue(0)) < 0 {
				return e.calculate("-", integerValue(0), v)
			}
			return v
		}
	case "date":
		return (*evaluation).date
	case "duration":
		return (*evaluation).duration
	case "first":
		return func(e *evaluation, v value) value { return e.element(v, 0) }
	case "last":
		return func(e *evaluation, v value) value { return e.element(v, -1) }
	case "float":
		return (*evaluation).numberOf
	case "int":
		return (*evaluation).truncate
	case "fromJSON":
		return (*evaluation).parseJSON
	case "keys", "values":
		return func(e *evaluation, v value) value {
			list := value{kind: array}
			e.eachMember(v, func(key []byte, member value) {
				if name == "keys" {
					member = textValue(key)
				}
				e.push(&list, member)
			})
			return list
		}
	case "len":
		return (*evaluation).length
	case "lower":
		return convert(bytes.ToLower)
	case "upper":
		return convert(bytes.ToUpper)
	case "trim":
		return convert(bytes.TrimSpace)
	case "string":
		return (*evaluation).stringValue
	}
	return nil
}

func binaryFunction(name string) func(e *evaluation, a, b value) value {
	switch name {
	case "hasPrefix":
		return (*evaluation).hasPrefix
	case "hasSuffix":
		return (*evaluation).hasSuffix
	case "split":
		return (*evaluation).split
	}
	return nil
}

func (e *evaluation) length(v value) value {
	n := int64(0)
	switch v.kind {
	case array:
		e.each(v, func(value) bool { n++; return true })
	case object, headers:
		e.eachMember(v, func([]byte, value) { n++ })
	default:
		if data := e.textOf(v); e.work(len(data)) {
			n = int64(utf8.RuneCount(data))
		}
	}
	return integerValue(n)
}

func (e *evaluation) split(v, separator value) value {
	list, data := value{kind: array}, e.textOf(v)
	if e.work(len(data)) {
		for part := range bytes.SplitSeq(data, e.textOf(separator)) {
			if !e.push(&list, textValue(part)) {
				break
			}
		}
	}
	return list
}

func (e *evaluation) parseJSON(v value) value {
	const treeSize = 256 // of a small one
	data := e.textOf(v)
	if !e.work(len(data)*slowByteCost) || !e.allocate(treeSize+len(data)) || !utf8.Valid(data) {
		return e.failf("the string is not JSON")
	}
	parsed, err := new(typed.Builder).ParseJSON(data)
	if err != nil {
		return e.failf("the string is not JSON: %v", err)
	}
	e.allocate(parsed.Count() * typed.NodeSize)
	return e.fromTyped(parsed)
}

// A loop is a function over the elements of an array. It updates state with each element and the predicate's result
// for it, until step returns false.
type loop struct {
	start  value
	step   func(e *evaluation, state, element, result value) (value, bool)
	finish func(state value) value // optional

	// decisive says that an element which ends the loop fixes the result, so the failures of others do not matter.
	decisive bool
}

func loopFunction(name string) *loop {
	count := func(e *evaluation, n, _, result value) (value, bool) {
		return integerValue(n.integer + e.condition(result).integer), true
	}
	switch name {
	case "all":
		return &loop{start: booleanValue(true), decisive: true, step: func(e *evaluation, _, _, result value) (value, bool) {
			holds := e.condition(result).isTrue()
			return booleanValue(holds), holds
		}}
	case "any", "none":
		return &loop{start: booleanValue(name == "none"), decisive: true, step: func(e *evaluation, _, _, result value) (value, bool) {
			holds := e.condition(result).isTrue()
			return booleanValue(holds == (name == "any")), !holds
		}}
	case "count":
		return &loop{start: integerValue(0), step: count}
	case "one":
		return &loop{start: integerValue(0), step: count, finish: func(n value) value { return booleanValue(n.integer == 1) }}
	case "sum":
		return &loop{start: integerValue(0), step: func(e *evaluation, sum, _, result value) (value, bool) {
			if result.isNil() {
				return sum, true
			}
			return e.calculate("+", sum, result), true
		}}
	case "find":
		return &loop{step: func(e *evaluation, none, element, result value) (value, bool) {
			if e.condition(result).isTrue() {
				return element, false
			}
			return none, true
		}}
	case "filter":
		return &loop{start: value{kind: array}, step: func(e *evaluation, list, element, result value) (value, bool) {
			if e.condition(result).isTrue() {
				e.push(&list, element)
			}
			return list, true
		}}
	case "map":
		return &loop{start: value{kind: array}, step: func(e *evaluation, list, _, result value) (value, bool) {
			e.push(&list, result)
			return list, true
		}}
	}
	return nil
}

func (c *compiler) loop(l *loop, list, predicate ast.Node) node {
	operand, slot := c.node(list), len(c.scope)
	body := c.within(predicate, "#index", "#")
	return func(e *evaluation) value {
		v, state := operand(e), l.start
		if v.isNil() {
			return value{}
		}
		e.stack = append(e.stack, integerValue(-1), value{})
		var failure error
		e.each(v, func(element value) (more bool) {
			e.stack[slot].integer++
			e.stack[slot+1] = element
			state, more = l.step(e, state, element, body(e))
			if l.decisive && e.err != nil {
				failure, more = cmp.Or(failure, e.takeFailure()), true
			} else if !more {
				failure = nil
			}
			return more
		})
		if failure != nil {
			e.fail(failure)
		}
		e.stack = e.stack[:slot]
		if l.finish != nil {
			return l.finish(state)
		}
		return state
	}
}
