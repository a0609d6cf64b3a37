package console

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// changeNameBytes limits a name or a config, as the Kafka protocol does.
const changeNameBytes = 1<<15 - 1

// changeLinesMax limits the configs, headers or topics in one field.
const changeLinesMax = 1000

// textAreaLinesMax limits the height to which a text area grows with its value.
const textAreaLinesMax = 16

// exactPrefix starts the name of a hidden field that has the value of another field in base64. A form has one for each
// value that it can show only with escapes. The exact value applies unless the user edits the field.
const exactPrefix = "exact-"

// A changeInput holds the values of a form's fields.
type changeInput url.Values

// changeInputOf returns the posted fields, and the query's parameters for the fields that were not posted.
func changeInputOf(r *request) changeInput {
	in := changeInput(maps.Clone(r.query))
	for name, values := range r.http.PostForm {
		if strings.HasPrefix(name, exactPrefix) {
			continue
		}
		in[name] = slices.Clone(values)
		in[name][0] = strings.ReplaceAll(values[0], "\r\n", "\n") // browsers send all line ends as CRLF
		if encoded := r.http.PostForm.Get(exactPrefix + name); encoded != "" {
			exact, err := base64.RawURLEncoding.DecodeString(encoded)
			if shown := in[name][0]; err == nil && (shown == human.Printable(string(exact)) || shown == human.PrintableLines(string(exact))) {
				in[name][0] = string(exact)
			}
		}
	}
	return in
}

func (in changeInput) size() (n int) {
	for name, values := range in {
		for _, value := range values {
			n += len(name) + len(value) + 64
		}
	}
	return n
}

// has reports whether the input has a field, even an empty one.
func (in changeInput) has(name string) bool { return url.Values(in).Has(name) }

// exact returns a field unchanged.
func (in changeInput) exact(name string) string { return url.Values(in).Get(name) }

// text returns a field without the white space around it.
func (in changeInput) text(name string) string { return strings.TrimSpace(in.exact(name)) }

// lines returns the lines of a field that are not blank.
func (in changeInput) lines(name string) (list []string, _ error) {
	for line := range strings.SplitSeq(in.exact(name), "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if list = append(list, line); len(list) > changeLinesMax {
			return nil, fieldErrorf(name, "more than %d lines", changeLinesMax)
		}
	}
	return list, nil
}

// number returns a field that is a number from low to high, or ifEmpty.
func (in changeInput) number(name string, low, high, ifEmpty int64) (int64, error) {
	if in.text(name) == "" {
		return ifEmpty, nil
	}
	n, err := strconv.ParseInt(in.text(name), 10, 64)
	if err != nil || n < low || n > high {
		return 0, fieldErrorf(name, "invalid number %.100q: want %d to %d", in.text(name), low, high)
	}
	return n, nil
}

// choice returns a field that has one of the options' values. The first is the default.
func (in changeInput) choice(name string, options []changeOption) (string, error) {
	var values []string
	for _, o := range options {
		if in.text(name) == "" || strings.EqualFold(in.text(name), o.Value) {
			return o.Value, nil
		}
		values = append(values, o.Value)
	}
	return "", fieldErrorf(name, "invalid value %.100q: want one of %s", in.text(name), strings.Join(values, ", "))
}

// A fieldError is shown next to a field of the form.
type fieldError struct {
	error
	field string
}

func (e *fieldError) Unwrap() error { return e.error }

func fieldErrorf(field, format string, args ...any) error {
	return &fieldError{fmt.Errorf(format, args...), field}
}

// blameField attributes an error to a field if it matches one of the causes, or if there are no causes and the cluster has
// responded. It returns other errors, and nil, unchanged.
func blameField(field string, err error, causes ...error) error {
	matches := len(causes) == 0 || slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
	if err == nil || !matches || admin.Unanswered(err) {
		return err
	}
	return &fieldError{err, field}
}

// A changeForm is the data of the page with a form.
type changeForm struct {
	Error  string           `json:"error,omitempty"`
	Field  string           `json:"field,omitempty"` // that Error is about
	Advice string           `json:"advice,omitempty"`
	Rows   [][]*changeField `json:"fields"`

	Intro        string `json:"-"`
	Aside        string `json:"-"` // introduces AsideCommand, which does what the form cannot
	AsideCommand string `json:"-"`

	notes []string // say which defaults are unknown
}

// A changeField is a line of text, unless it has Lines or Options.
type changeField struct {
	Name     string         `json:"name"`
	Label    string         `json:"label"`
	Hint     string         `json:"hint,omitempty"`
	Value    string         `json:"value,omitempty"` // the default, until fill replaces it
	Options  []changeOption `json:"options,omitempty"`
	Multiple bool           `json:"multiple,omitempty"` // the options are check boxes
	Secret   bool           `json:"secret,omitempty"`   // a password, which is never sent back to the browser

	Lines       int    `json:"-"` // the height of a text area
	Placeholder string `json:"-"`
	Required    bool   `json:"-"`
	Numeric     bool   `json:"-"`
	Time        bool   `json:"-"` // may be a time, so that it has a date picker
	Exact       string `json:"-"` // see exactPrefix
	Error       string `json:"-"`

	Suggestions []suggestion  `json:"-"`
	Helper      *changeOption `json:"-"` // a button below the field, which calls changeAction.help
}

type changeOption struct {
	Value    string `json:"value"`
	Label    string `json:"label"`
	Selected bool   `json:"-"`
}

// changeOptions returns options from pairs of value and label.
func changeOptions(pairs ...string) (list []changeOption) {
	for pair := range slices.Chunk(pairs, 2) {
		list = append(list, changeOption{Value: pair[0], Label: pair[1]})
	}
	return list
}

// row adds fields that are shown side by side.
func (f *changeForm) row(fields ...*changeField) *changeForm {
	f.Rows = append(f.Rows, fields)
	return f
}

// fill sets the values of the fields, and the error if rejection is not nil.
func (f *changeForm) fill(in changeInput, rejection error) {
	blamed, _ := errors.AsType[*fieldError](rejection)
	if rejection != nil {
		f.Error, f.Advice = shorten(2000, rejection.Error()), admin.Advice(rejection)
	}
	for _, field := range slices.Concat(f.Rows...) {
		if blamed != nil && blamed.field == field.Name {
			f.Field, field.Error = field.Name, f.Error
		}
		chosen := in[field.Name]
		if chosen == nil && field.Value != "" {
			chosen = []string{field.Value}
		}
		for i, o := range field.Options {
			field.Options[i].Selected = slices.ContainsFunc(chosen, func(value string) bool { return strings.EqualFold(value, o.Value) })
		}
		if field.Secret {
			continue
		}
		value := cmp.Or(in.exact(field.Name), field.Value)
		field.Value = human.Printable(value)
		if field.Lines > 0 {
			field.Value = human.PrintableLines(value)
		}
		if field.Lines > 0 {
			field.Lines = max(field.Lines, min(strings.Count(value, "\n")+1, textAreaLinesMax))
		}
		if field.Value != value {
			field.Exact = base64.RawURLEncoding.EncodeToString([]byte(value))
		}
	}
}
