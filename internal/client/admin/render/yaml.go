package render

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// writeYAML writes a result as YAML. It converts the result's JSON, so both have the same fields in the same order.
func writeYAML(w io.Writer, result any) error {
	data, err := json.Marshal(emptyIfNil(result))
	if err != nil {
		return err
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	tokens.UseNumber()
	node, err := yamlNode(tokens)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(node); err != nil {
		return err
	}
	if err := e.Close(); err != nil {
		return err
	}
	_, err = w.Write(human.AppendSafeJSON(nil, b.Bytes())) // unsafe characters occur only in double quotes, where YAML has JSON's escapes
	return err
}

// yamlNode converts the next JSON value.
func yamlNode(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	if err != nil {
		return nil, err
	}
	switch v := token.(type) {
	case json.Delim:
		node := &yaml.Node{Kind: yaml.SequenceNode}
		if v == '{' {
			node.Kind = yaml.MappingNode
		}
		for tokens.More() {
			child, err := yamlNode(tokens)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err := tokens.Token()
		return node, err
	case string:
		node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v}
		if needsQuotes(v) {
			node.Style = yaml.DoubleQuotedStyle
		}
		return node, nil
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}, nil
}

// needsQuotes reports whether a string needs double quotes that the encoder would not add. The encoder follows YAML 1.2,
// but many readers follow 1.1, where "on" is a boolean and "1:30" is a number.
func needsQuotes(s string) bool {
	lower := strings.ToLower(s)
	return s == "" || (lower[0] < 'a' || lower[0] > 'z') && s[0] != '/' || strings.ContainsFunc(s, human.Unsafe) ||
		slices.Contains([]string{"y", "n", "yes", "no", "on", "off"}, lower)
}
