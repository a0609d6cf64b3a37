package console

import (
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// This file writes any headers as lines that a person can edit, and reads them back without loss:
//
//	source=checkout
//	a-null-value
//	partition="\x00\x00\x00\x02"
//	"a=b"="two\nlines"

func formatHeaderLines(headers []kgo.RecordHeader) string {
	lines := make([]string, len(headers))
	for i, h := range headers {
		lines[i] = quoteIfNeeded(h.Key)
		if h.Key == "" || strings.Contains(h.Key, "=") {
			lines[i] = strconv.Quote(h.Key)
		}
		if h.Value != nil {
			lines[i] += "=" + quoteIfNeeded(string(h.Value))
		}
	}
	return strings.Join(lines, "\n")
}

func quoteIfNeeded(text string) string {
	if plain := human.Printable(text) == text && strings.TrimSpace(text) == text && !strings.HasPrefix(text, `"`); plain {
		return text
	}
	return strconv.Quote(text)
}

// parseHeaderLines reads the field headers.
func parseHeaderLines(in changeInput) (headers []kgo.RecordHeader, _ error) {
	lines, err := in.lines("headers")
	for i, line := range lines {
		h, err := parseHeaderLine(line)
		if err != nil {
			return nil, fieldErrorf("headers", `header %d: %v: want name=value, where a name or value that starts with " also ends with it, and has only valid escapes`, i+1, err)
		}
		headers = append(headers, h)
	}
	return headers, err
}

func parseHeaderLine(line string) (h kgo.RecordHeader, err error) {
	name, _, _ := strings.Cut(line, "=")
	if strings.HasPrefix(line, `"`) {
		if name, err = strconv.QuotedPrefix(line); err != nil {
			return h, err
		}
	}
	value, hasValue := strings.CutPrefix(line[len(name):], "=")
	if !hasValue && value != "" {
		return h, errors.New("text follows the name")
	}
	if h.Key, err = unquoteIfQuoted(name); err != nil || !hasValue {
		return h, err
	}
	value, err = unquoteIfQuoted(value)
	h.Value = append([]byte{}, value...)
	return h, err
}

func unquoteIfQuoted(text string) (string, error) {
	if !strings.HasPrefix(text, `"`) {
		return text, nil
	}
	return strconv.Unquote(text)
}
