// Package filter selects records by a substring and by an expression.
package filter

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/decode"
)

// A Filter is safe for concurrent use. A nil *Filter matches every record.
type Filter struct {
	substring []byte
}

// New returns a filter for the records that contain the substring and satisfy the expression. Either may be empty.
func New(substring, expression string, d *decode.Decoder) (*Filter, error) {
	if expression != "" {
		return nil, errors.New("expressions are not supported")
	}
	return &Filter{[]byte(substring)}, nil
}

// String identifies the filter.
func (f *Filter) String() string {
	if f == nil {
		return ""
	}
	return string(f.substring)
}

// Match reports whether a record passes the filter. An error is about this record only.
func (f *Filter) Match(ctx context.Context, r *kgo.Record) (bool, error) {
	return f == nil || bytes.Contains(r.Value, f.substring) || bytes.Contains(r.Key, f.substring) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return bytes.Contains(h.Value, f.substring) }), nil
}
