package filter

import (
	"fmt"
	"iter"
	"regexp"
	"strconv"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser/lexer"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// A Field is a path into a record, in the syntax of expressions, such as value.items[0].sku or headers.source.
type Field struct {
	Name string
	read node
}

// ParseFields parses fields that commas separate.
func ParseFields(list string) (fields []Field, _ error) {
	if len(list) > LengthMax {
		return nil, fmt.Errorf("the list of fields has %d bytes; the limit is %d", len(list), LengthMax)
	}
	tokens, err := lexer.Lex(file.NewSource(list))
	if err != nil {
		return nil, syntaxError(err)
	}
	runes, start := []rune(list), 0
	for _, t := range tokens {
		end := min(t.From, len(runes))
		if t.Kind == lexer.EOF {
			end = len(runes)
		} else if !t.Is(lexer.Operator, ",") {
			continue
		}
		if name := strings.TrimSpace(string(runes[start:end])); name != "" {
			field, err := parseField(name)
			if err != nil {
				return nil, err
			}
			fields = append(fields, field)
		}
		start = min(end+1, len(runes))
	}
	return fields, nil
}

func parseField(name string) (Field, error) {
	c := &compiler{numbers: map[int]string{}}
	if tree, err := c.parse(name); err == nil && isPath(tree.Node) {
		read := c.node(tree.Node)
		if c.err == nil {
			return Field{name, read}, nil
		}
	}
	return Field{}, fmt.Errorf(`%.100q is not a field; want paths such as value.status, value.items[0].sku or headers["trace-id"]`, name)
}

// isPath reports whether n selects a member of the key, the value or the headers by literal names and indexes.
func isPath(n ast.Node) bool {
	if chain, ok := n.(*ast.ChainNode); ok {
		n = chain.Node
	}
	member, ok := n.(*ast.MemberNode)
	if !ok {
		return false
	}
	property := member.Property
	if sign, ok := property.(*ast.UnaryNode); ok && sign.Operator == "-" {
		property = sign.Node
	}
	switch property.(type) {
	case *ast.StringNode, *ast.IntegerNode:
		root, ok := member.Node.(*ast.IdentifierNode)
		return ok && (root.Value == "key" || root.Value == "value" || root.Value == "headers") || isPath(member.Node)
	}
	return false
}

// Text returns the readable text of the field in a record that the caller has decoded. found is false if the field is
// missing. An error means that it may exist but cannot be read.
func (f Field) Text(r *kgo.Record, key, value decode.Result) (text []byte, found bool, _ error) {
	e := &evaluation{record: r, parts: [2]decode.Result{key, value}, size: key.Value.Size() + value.Value.Size()}
	switch v := f.read(e); {
	case e.err != nil || v.kind == missing:
		return nil, false, e.err
	case v.isField():
		return v.field.AppendText(nil), true, nil
	case v.binary:
		return strconv.AppendInt(nil, v.integer, 10), true, nil
	case v.kind == null:
		return []byte("null"), true, nil
	default:
		return v.data, true, nil
	}
}

// FieldNames yields the names of the fields of a key or value that are no objects, down to a few levels.
func FieldNames(part decode.Part, v typed.Value) iter.Seq[string] {
	const levels, nameMax = 3, 100
	plainName := regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	var walk func(path string, v typed.Value, level int, yield func(string) bool) bool
	walk = func(path string, v typed.Value, level int, yield func(string) bool) bool {
		if v.Kind() != typed.Object || level == levels {
			return level == 0 || yield(path)
		}
		for name, child := range v.Children() {
			if len(name) > nameMax {
				continue
			}
			step := "[" + strconv.Quote(string(name)) + "]"
			if plainName.Match(name) {
				step = "." + string(name)
			}
			if !walk(path+step, child, level+1, yield) {
				return false
			}
		}
		return true
	}
	return func(yield func(string) bool) { walk(part.String(), v, 0, yield) }
}
