package filter

import (
	"context"
	"fmt"
	"regexp"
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
	search      *search // optional
	expression  node    // optional
	evaluations sync.Pool
}

// New returns a filter for the records that contain the substring and satisfy the expression. Either may be empty, and
// the filter is nil if both are. The substring is also found in the escaped text and the hexadecimal bytes that the
// console shows. A nil decoder detects formats without schemas.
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
	if substring != "" {
		f.search = newSubstringSearch(substring)
	}
	if expression != "" {
		var err error
		if f.expression, err = compile(expression); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// WithPattern returns a filter like f, which may be nil, that searches for a regular expression instead of a substring.
func (f *Filter) WithPattern(pattern *regexp.Regexp, d *decode.Decoder) *Filter {
	result := &Filter{source: fmt.Sprintf("%s %q", f, pattern), decoder: d, search: newPatternSearch(pattern)}
	if f != nil {
		result.expression = f.expression
	}
	return result
}

// String returns the quoted substring and expression.
func (f *Filter) String() string {
	if f == nil {
		return ""
	}
	return f.source
}

// Match reports whether a record passes the filter. An error means that the filter cannot tell for this record, for
// example because decoding failed, the types of a comparison do not fit, or the expression exceeded a limit. Match does
// not keep the record.
func (f *Filter) Match(ctx context.Context, r *kgo.Record) (bool, error) {
	if f == nil {
		return true, nil
	}
	e, ok := f.evaluations.Get().(*evaluation)
	if !ok {
		e = &evaluation{workspace: new(workspace)}
	}
	defer f.evaluations.Put(e)
	defer e.finish()
	e.ctx, e.decoder, e.record = ctx, f.decoder, r
	var undecided error
	if f.search != nil {
		var found bool
		if found, undecided = f.search.in(e); !found && undecided == nil || f.expression == nil {
			return found, undecided
		}
	}
	matched, err := e.run(f.expression)
	if matched && undecided != nil {
		return false, undecided
	}
	return matched, err
}
