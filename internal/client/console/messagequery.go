package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/client/search"
)

// A messageForm holds the parameters that select and decode records, as the user typed them.
type messageForm struct {
	Topic, Substring, Filter string
	Partition, From, To      string
	Offsets                  string // see search.Ranges
	Order, Isolation         string
	Timestamps               string
	Key, Value               formatChoice
	Columns                  string
	Fields                   []filter.Field    // of Columns
	Errors                   map[string]string // by parameter

	query   search.Query
	decoder *decode.Decoder
	err     error // for the first invalid parameter
}

// A formatChoice is the argument of the template "formats".
type formatChoice struct {
	Chosen  string
	Formats []string
}

// messageForm reads the parameters. An invalid value sets the form's err, so that a page can show it with the input.
func (r *request) messageForm() (*messageForm, error) {
	name, err := r.required("topic")
	if err != nil {
		return nil, err
	}
	trimmed := func(name string) string { return strings.TrimSpace(r.param(name)) }
	f := &messageForm{
		Topic: name, Substring: r.param("q"), Filter: trimmed("filter"),
		Partition: trimmed("partition"), From: trimmed("from"), To: trimmed("to"), Offsets: trimmed("offsets"),
		Order: r.param("order"), Isolation: r.param("isolation"), Timestamps: r.param("timestamps"), Columns: trimmed("columns"),
		Errors: map[string]string{},
	}
	if f.Order == "" && f.From != "" { // a link to a position shows the records at that position
		f.Order = "oldest"
	}
	f.query = search.Query{
		Topic: name, Partitions: f.partitions(), From: f.position("from", &f.From), To: f.position("to", &f.To),
		Oldest:        f.choice("order", f.Order, "newest", "oldest"),
		ReadCommitted: !f.choice("isolation", f.Isolation, "read_committed", "read_uncommitted"),
		AssumeOrdered: f.choice("timestamps", f.Timestamps, "unordered", "ordered"),
		ResultBytes:   r.console.resultBytes,
	}
	if q := f.query; q.From != nil && q.To != nil && q.To.Before(*q.From) {
		f.reject("to", errorf(http.StatusBadRequest, "the end of the range, %q, is before its start, %q", f.To, f.From))
	}
	f.query.Ranges, err = search.ParseRanges(f.Offsets)
	f.reject("offsets", err)
	if f.Offsets != "" && f.Partition+f.From+f.To != "" {
		f.reject("offsets", errors.New("clear either Offsets, or Partitions, From and Before"))
	}
	schemas := r.catalog()
	f.Key = formatChoice{cmp.Or(r.param("key-format"), "auto"), schemas.Formats()}
	f.Value = formatChoice{cmp.Or(r.param("value-format"), "auto"), f.Key.Formats}
	if f.decoder, err = schemas.Decoder(f.Key.Chosen, f.Value.Chosen); err != nil {
		f.reject("formats", err)
	} else if f.Filtered() {
		f.query.Filter, err = filter.New(f.Substring, f.Filter, f.decoder)
		f.reject("filter", err)
	}
	f.Fields, err = parseColumns(f.Columns)
	f.reject("columns", err)
	return f, nil
}

// validMessageForm is messageForm for a response that has no form.
func (r *request) validMessageForm() (*messageForm, error) {
	f, err := r.messageForm()
	if err != nil {
		return nil, err
	}
	return f, f.err
}

// reject records an error of a parameter. It does nothing if err is nil.
func (f *messageForm) reject(name string, err error) {
	if err != nil {
		f.Errors[name] = err.Error()
		f.err = cmp.Or[error](f.err, &statusError{err, http.StatusBadRequest})
	}
}

func (f *messageForm) partitions() (list []int32) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(f.Partition, ",", " ")) {
		n, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			f.reject("partition", errorf(http.StatusBadRequest, "invalid partition %q: want numbers, such as 0 or 1,2", shorten(40, word)))
			return nil
		}
		list = append(list, int32(n))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// position parses an offset or a time. A time without a zone is in UTC, but times.js adds the browser's zone. It replaces
// a date with the resolved time, for the form and for links.
func (f *messageForm) position(name string, text *string) *admin.Position {
	if *text == "" {
		return nil
	}
	p, err := admin.ParsePosition(*text, time.Now().UTC())
	if err != nil {
		f.reject(name, err)
		return nil
	}
	*text = cmp.Or(p.Resolved(), *text)
	return &p
}

// choice reports whether a parameter has its other value instead of its default.
func (f *messageForm) choice(name, value, standard, other string) bool {
	if value != "" && value != standard && value != other {
		f.reject(name, errorf(http.StatusBadRequest, "invalid %s %q: want %s or %s", name, value, standard, other))
	}
	return value == other
}

// Filtered reports whether the form has a substring or an expression.
func (f *messageForm) Filtered() bool { return f.Substring != "" || f.Filter != "" }

// HasOptions reports whether an input other than the substring and the expression is set.
func (f *messageForm) HasOptions() bool {
	otherOrderOrIsolation := f.query.Oldest || !f.query.ReadCommitted
	return f.hasRange() || otherOrderOrIsolation || f.layoutPairs() != nil
}

// hasRange reports whether the form selects only a part of the topic's offsets.
func (f *messageForm) hasRange() bool { return f.Partition+f.From+f.To+f.Offsets != "" }

// tabs returns the tabs of the form's topic. The list and the tail keep each other's formats and columns.
func (f *messageForm) tabs(current string) []link {
	return topicTabs(f.Topic, current, f.layoutPairs()...)
}

// url returns the URL of a page for the same records, with further pairs of name and value.
func (f *messageForm) url(path string, more ...any) string {
	pairs := []any{"topic", f.Topic}
	for _, p := range []parameter{{"q", f.Substring}, {"filter", f.Filter}, {"partition", f.Partition}, {"from", f.From}, {"to", f.To},
		{"offsets", f.Offsets}, {"order", f.Order}, {"isolation", f.Isolation}, {"timestamps", f.Timestamps}} {
		if p.Value != "" {
			pairs = append(pairs, p.Name, p.Value)
		}
	}
	return urlOf(path, slices.Concat(pairs, f.layoutPairs(), more)...)
}

// recordURL returns the URL of a page about one record, which keeps the form's formats.
func (f *messageForm) recordURL(partition int32, offset int64, more ...any) string {
	return urlOf("record", slices.Concat([]any{"topic", f.Topic, "partition", partition, "offset", offset}, f.formatPairs(), more)...)
}

// layoutPairs returns the parameters that say how to show records. Only URLs carry them, so that a page looks the same to
// everyone, and an earlier choice cannot change a later search.
func (f *messageForm) layoutPairs() []any {
	if f.Columns == "" {
		return f.formatPairs()
	}
	return append(f.formatPairs(), "columns", f.Columns)
}

func (f *messageForm) formatPairs() (pairs []any) {
	if f.Key.Chosen != "auto" {
		pairs = append(pairs, "key-format", f.Key.Chosen)
	}
	if f.Value.Chosen != "auto" {
		pairs = append(pairs, "value-format", f.Value.Chosen)
	}
	return pairs
}
