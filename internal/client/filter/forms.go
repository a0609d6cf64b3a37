package filter

import (
	"bytes"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// A textMatcher tests one form of a value. isJSON says that the form is JSON without white space, which a page may show
// indented. The matcher must not keep data.
type textMatcher func(data []byte, isJSON bool) bool

// anyForm reports whether match accepts one of the texts that stand for v anywhere: in the record, on a page, or in the
// output of a command. It is the only place that lists them, so that the search text, the pattern of --grep and the
// string operators find the same records. asJSON says that v is shown as JSON, as arrays and objects always are.
func (w *workspace) anyForm(v typed.Value, asJSON bool, match textMatcher) bool {
	matchText := func(v typed.Value) bool {
		w.buffer = v.AppendText(w.buffer[:0])
		return match(w.buffer, false)
	}
	matchJSON := func(form typed.Form) bool {
		w.buffer = v.AppendJSON(w.buffer[:0], form)
		return match(w.buffer, form != typed.Unescaped)
	}
	switch stored := v.Stored(); {
	case v.Source() != nil && match(v.Source(), false):
		return true
	case !asJSON:
		return matchText(v) || stored.Kind() != v.Kind() && matchText(stored) || stored.Kind() == typed.Bytes && match(stored.Data(), false)
	case matchJSON(typed.Readable):
		return true
	}
	hasEscapes := bytes.IndexByte(w.buffer, '\\') >= 0
	return hasEscapes && matchJSON(typed.Unescaped) || v.HasTwoForms() && matchJSON(typed.Plain)
}
