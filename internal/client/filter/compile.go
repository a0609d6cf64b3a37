package filter

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/parser/lexer"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	depthMax = 100

	// nodesMax counts a node each time it is used, because the parser shares the middle operand of a < b < c.
	nodesMax = 2000

	variableNames = "key value headers offset partition timestamp topic"
)

// A compiler converts a syntax tree to nodes. It keeps the first error.
type compiler struct {
	numbers      map[int]string // the source of each number, by its position
	scope        []string       // the names of evaluation.stack
	depth, nodes int
	patterns     int // the size of the regular expressions
	err          error
}

func compile(source string) (node, error) {
	c := &compiler{numbers: map[int]string{}}
	tree, err := c.parse(source)
	if err != nil {
		return nil, syntaxError(err)
	}
	root := c.node(tree.Node)
	if c.err == nil && !canBeBoolean(tree.Node) {
		return nil, errors.New(`invalid expression: want a condition, such as value.status == "paid"`)
	}
	return root, c.err
}

// syntaxError puts an error of the parser on one line.
func syntaxError(err error) error {
	if e, ok := errors.AsType[*file.Error](err); ok {
		return errorAt(e.From, "%s", human.Printable(e.Message))
	}
	return err
}

// parse hides the numbers from the parser, which would round or reject those that are not an int or a float64.
func (c *compiler) parse(source string) (*parser.Tree, error) {
	tokens, err := lexer.Lex(file.NewSource(source))
	if err != nil {
		return nil, err
	}
	runes := []rune(source)
	for _, t := range tokens {
		if t.Kind == lexer.Operator && t.Value == "=" && !slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.Is(lexer.Operator, "let") }) {
			return nil, errorAt(t.From, "use == to compare")
		}
		if t.Kind == lexer.Number && t.To <= len(runes) {
			c.numbers[t.From] = t.Value
			for i := t.From; i < t.To; i++ {
				runes[i] = '0'
			}
		}
	}
	return parser.Parse(string(runes))
}

// canBeBoolean rejects the expressions whose result is obviously of another type.
func canBeBoolean(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.StringNode, *ast.BytesNode, *ast.IntegerNode, *ast.ArrayNode, *ast.NilNode:
		return false
	case *ast.IdentifierNode:
		return n.Value == "key" || n.Value == "value"
	case *ast.BinaryNode:
		return !slices.Contains([]string{"+", "-", "*", "/", "%", "**", "^"}, n.Operator)
	}
	return true
}

func errorAt(position int, format string, args ...any) error {
	return fmt.Errorf("invalid expression at character %d: %s", position+1, fmt.Sprintf(format, args...))
}

func (c *compiler) failf(n ast.Node, format string, args ...any) node {
	if c.err == nil {
		c.err = errorAt(n.Location().From, format, args...)
	}
	return constant(value{})
}

func constant(v value) node { return func(*evaluation) value { return v } }

// node compiles n. The result counts its own step, and does nothing once the evaluation has failed.
func (c *compiler) node(n ast.Node) node {
	c.depth++
	defer func() { c.depth-- }()
	c.nodes++
	switch {
	case c.depth > depthMax:
		return c.failf(n, "the expression is nested more than %d levels deep", depthMax)
	case c.nodes > nodesMax:
		return c.failf(n, "the expression has more than %d parts", nodesMax)
	}
	compiled := c.convert(n)
	return func(e *evaluation) value {
		if !e.work(stepCost) {
			return value{}
		}
		return compiled(e)
	}
}

// within compiles n with further variables, which the caller must push on the stack at run time.
func (c *compiler) within(n ast.Node, names ...string) node {
	outer := c.scope
	c.scope = append(c.scope, names...)
	defer func() { c.scope = outer }()
	return c.node(n)
}

func (c *compiler) convert(n ast.Node) node {
	switch n := n.(type) {
	case *ast.NilNode:
		return constant(value{kind: null})
	case *ast.BoolNode:
		return constant(booleanValue(n.Value))
	case *ast.StringNode:
		return constant(textValue([]byte(n.Value)))
	case *ast.BytesNode:
		return constant(textValue(n.Value))
	case *ast.IntegerNode:
		return c.number(n)
	case *ast.IdentifierNode:
		return c.variable(n, n.Value)
	case *ast.PointerNode:
		return c.variable(n, "#"+n.Name)
	case *ast.UnaryNode:
		return c.unary(n)
	case *ast.BinaryNode:
		return c.binary(n)
	case *ast.ChainNode:
		return c.node(n.Node)
	case *ast.PredicateNode:
		return c.node(n.Node)
	case *ast.MemberNode:
		return strict(c.node(n.Node), c.node(n.Property), (*evaluation).member)
	case *ast.ArrayNode:
		return c.array(n)
	case *ast.ConditionalNode:
		return c.conditional(n)
	case *ast.VariableDeclaratorNode:
		return c.let(n)
	case *ast.BuiltinNode:
		return c.call(n, n.Name, n.Arguments)
	case *ast.CallNode:
		if name, ok := n.Callee.(*ast.IdentifierNode); ok {
			return c.call(n, name.Value, n.Arguments)
		}
		return c.failf(n, `methods are not supported; use an operator, as in key startsWith "a"`)
	}
	return c.failf(n, "slices, map literals and sequences are not supported")
}

func (c *compiler) number(n ast.Node) node {
	source := strings.ReplaceAll(c.numbers[n.Location().From], "_", "")
	e, v := new(evaluation), value{kind: number, data: []byte(source)}
	if len(source) > 1 && strings.ContainsRune("xXoObB", rune(source[1])) {
		integer, ok := new(big.Int).SetString(source, 0)
		if !ok {
			return c.failf(n, "%s is not a number", source)
		}
		v.data = integer.Append(nil, 10)
	}
	v = e.parsed(v)
	if e.err != nil {
		return c.failf(n, "%v", e.err)
	}
	return constant(v)
}

func (c *compiler) variable(n ast.Node, name string) node {
	for slot, local := range slices.Backward(c.scope) {
		if local == name {
			return func(e *evaluation) value { return e.stack[slot] }
		}
	}
	switch name {
	case "key":
		return func(e *evaluation) value { return e.part(decode.Key) }
	case "value":
		return func(e *evaluation) value { return e.part(decode.Value) }
	case "headers":
		return constant(value{kind: headers})
	case "offset":
		return func(e *evaluation) value { return integerValue(e.record.Offset) }
	case "partition":
		return func(e *evaluation) value { return integerValue(int64(e.record.Partition)) }
	case "timestamp":
		return func(e *evaluation) value { return millisecondsValue(typed.Timestamp, e.record.Timestamp.UnixMilli()) }
	case "topic":
		return func(e *evaluation) value { return textValue([]byte(e.record.Topic)) }
	case "null":
		return constant(value{kind: null})
	}
	names := strings.Fields(variableNames)
	if nearest, ok := human.Nearest(name, slices.Concat(names, c.scope)); ok {
		return c.failf(n, "unknown variable %s; did you mean %s?", name, nearest)
	}
	return c.failf(n, "unknown variable %s; want %s, a field such as value.%[1]s, or a string such as %[1]q", name, strings.Join(names, ", "))
}

func (c *compiler) array(n *ast.ArrayNode) node {
	var elements []node
	for _, element := range n.Nodes {
		elements = append(elements, c.node(element))
	}
	return func(e *evaluation) value {
		list := value{kind: array, list: make([]value, 0, len(elements))}
		for _, element := range elements {
			e.push(&list, element(e))
		}
		return list
	}
}

func (c *compiler) conditional(n *ast.ConditionalNode) node {
	condition, then, otherwise := c.node(n.Cond), c.node(n.Exp1), c.node(n.Exp2)
	return func(e *evaluation) value {
		if e.condition(condition(e)).isTrue() {
			return then(e)
		}
		return otherwise(e)
	}
}

func (c *compiler) let(n *ast.VariableDeclaratorNode) node {
	definition, body := c.node(n.Value), c.within(n.Expr, n.Name)
	return func(e *evaluation) value {
		v := definition(e)
		e.stack = append(e.stack, v)
		v = body(e)
		e.stack = e.stack[:len(e.stack)-1]
		return v
	}
}
