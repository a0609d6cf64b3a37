package filter

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

// LengthMax limits the bytes of a substring and of an expression.
const LengthMax = 4096

// A Filter is safe for concurrent use. A nil *Filter matches every record.
type Filter struct {
	source      string
	decoder     *decode.Decoder
	substring   *substring // optional
	expression  node       // optional
	evaluations sync.Pool
}

// New returns a filter for the records that contain the substring and satisfy the expression. Either may be empty, and
// the filter is nil if both are. A nil decoder detects formats without schemas.
func New(substring, expression string, d *decode.Decoder) (*Filter, error) {
	switch {
	case substring == "" && expression == "":
		return nil, nil
	case len(substring) > LengthMax:
		return nil, fmt.Errorf("the search text has %d bytes; the limit is %d", len(substring), LengthMax)
	case len(expression) > LengthMax:
		return nil, fmt.Errorf("the expression has %d bytes; the limit is %d", len(expression), LengthMax)
	}
	f := &Filter{source: fmt.Sprintf("%q %q", substring, expression), decoder: d}
	f.evaluations.New = func() any { return new(evaluation) }
	if substring != "" {
		f.substring = newSubstring(substring)
	}
	if expression != "" {
		var err error
		if f.expression, err = compile(expression); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// String returns the quoted substring and expression.
func (f *Filter) String() string {
	if f == nil {
		return ""
	}
	return f.source
}

// Match reports whether a record passes the filter. An error means that the filter cannot tell for this record, for
// example because decoding failed or the expression exceeded a limit. Match does not keep the record.
func (f *Filter) Match(ctx context.Context, r *kgo.Record) (bool, error) {
	if f == nil {
		return true, nil
	}
	if f.substring != nil {
		if found, err := f.substring.in(ctx, f.decoder, r); !found || f.expression == nil {
			return found, err
		}
	}
	e := f.evaluations.Get().(*evaluation)
	defer f.evaluations.Put(e)
	return e.run(ctx, f.decoder, r, f.expression)
}
