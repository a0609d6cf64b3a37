package console

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The bytes that each part of a record may have in a posted form. Their sum leaves room for the other fields.
const (
	editedValueBytes   = maxFormBytes * 3 / 4
	editedKeyBytes     = maxFormBytes / 16
	editedHeadersBytes = maxFormBytes / 8
)

// A recordEditor turns the key, the value and the headers of a stored record into fields of a form, and back.
//
// A part keeps its bytes if its fields are missing from the input, or are as the form has offered them.
type recordEditor struct {
	source   *kgo.Record
	registry registryAccess // limited in time, so that a registry that hangs does not prevent a replay
	close    func()
}

// editorOf returns a recordEditor, which the caller must close.
func (r *request) editorOf(source *kgo.Record) *recordEditor {
	subjects := r.subjectsOfTopic(source.Topic)
	return &recordEditor{source, subjects.registry, subjects.close}
}

// An editablePart is a key or value as the form offers it.
type editablePart struct {
	name, label    string
	text, encoding string
	codec          *recordCodec // nil unless the encoding is "schema"
	noCodec        error        // why a part with a schema ID is not offered as JSON
}

func (e *recordEditor) offer(p decode.Part) editablePart {
	data := p.Of(e.source)
	part := editablePart{name: p.String(), label: partLabel(p)}
	if decode.HasSchemaID(e.source, p) {
		part.codec, part.noCodec = e.registry.codecOf(e.source, p)
	}
	switch {
	case data == nil:
		part.encoding = "null"
	case part.codec != nil:
		part.text, part.encoding = part.codec.json, "schema"
	case part.noCodec == nil && survivesForm(string(data)):
		part.text, part.encoding = string(data), "text"
	default:
		part.text, part.encoding = base64.StdEncoding.EncodeToString(data), "base64"
	}
	return part
}

// survivesForm reports whether a text area shows text without escapes, and returns it unchanged. A browser would change
// carriage returns, NUL and invalid UTF-8.
func survivesForm(text string) bool { return human.PrintableLines(text) == text }

// postedSize returns the bytes that a browser posts for the text of a text area.
func postedSize(text string) int {
	return len(url.QueryEscape(text)) + len("%0D")*strings.Count(text, "\n") + 2*strings.Count(text, "~")
}

// encodings returns the choices, of which the first is the offered one.
func (p editablePart) encodings() []changeOption {
	options := append(produceEncodings(), changeOption{Value: "null", Label: "Null"})
	if p.codec != nil {
		options = append(options, changeOption{Value: "schema", Label: "JSON, with its schema"})
	}
	i := slices.IndexFunc(options, func(o changeOption) bool { return o.Value == p.encoding })
	return slices.Concat(options[i:i+1], options[:i], options[i+1:])
}

func (p editablePart) hint() string {
	switch {
	case p.codec != nil && p.codec.violation != nil:
		return fmt.Sprintf("It does not match %v: %.300v. If you edit it, it must match.", p.codec, p.codec.violation)
	case p.codec != nil:
		return "It is encoded with " + p.codec.String() + ", like the original."
	case p.noCodec != nil:
		return fmt.Sprintf("It seems to have a schema, but cannot be edited as JSON: %.300v.", p.noCodec)
	case p.encoding == "null":
		return "It is null. To give it contents, also choose another encoding."
	case p.encoding == "base64":
		return "It is in base64, because it is binary or has control characters."
	}
	return ""
}

// addFields adds the fields of all parts that fit into a form.
func (e *recordEditor) addFields(form *changeForm, in changeInput) {
	add := func(field *changeField, text string, fits bool) bool {
		if !fits {
			form.notes = append(form.notes, fmt.Sprintf("The form has no room for the %s of this record, so that part is copied unchanged.", field.Name))
			return false
		}
		if !in.has(field.Name) { // a field that the user has cleared stays empty
			field.Value = text
		}
		form.row(field)
		return true
	}
	var encodings []*changeField
	for _, p := range []struct {
		editablePart
		lines, limit int
	}{{e.offer(decode.Key), 1, editedKeyBytes}, {e.offer(decode.Value), 5, editedValueBytes}} {
		if add(&changeField{Name: p.name, Label: p.label, Lines: p.lines, Hint: p.hint()}, p.text, postedSize(p.text) <= p.limit) {
			encodings = append(encodings, &changeField{Name: p.name + "-encoding", Label: p.label + " encoding", Options: p.encodings()})
		}
	}
	if encodings != nil {
		form.row(encodings...)
	}
	headers := formatHeaderLines(e.source.Headers)
	add(&changeField{Name: "headers", Label: "Headers", Lines: 3,
		Hint: `One name=value per line. A name alone has a null value. In double quotes, \n, \" and \xff stand for bytes.`},
		headers, len(e.source.Headers) <= changeLinesMax && postedSize(headers) <= editedHeadersBytes)
}

// A recordEdit is the record that the fields describe.
type recordEdit struct {
	record   kgo.Record // has only the key, the value and the headers
	parts    []string   // the names of those that differ from the source
	facts    []changeFact
	warnings []string
}

func (e *recordEditor) apply(in changeInput) (*recordEdit, error) {
	edit := &recordEdit{record: kgo.Record{Headers: e.source.Headers}}
	var badKey, badValue, badHeaders error
	edit.record.Key, badKey = e.applyPart(in, decode.Key, edit)
	edit.record.Value, badValue = e.applyPart(in, decode.Value, edit)
	if in.has("headers") {
		edit.record.Headers, badHeaders = parseHeaderLines(in)
	}
	if formatHeaderLines(edit.record.Headers) != formatHeaderLines(e.source.Headers) {
		edit.parts = append(edit.parts, "headers")
	}
	if err := cmp.Or(badKey, badValue, badHeaders); err != nil {
		return nil, err
	}
	edit.facts = append([]changeFact{{Name: "Edited", Value: cmp.Or(strings.Join(edit.parts, ", "), "nothing")}}, e.diffs(edit)...)
	return edit, nil
}

// diffs compares what the bytes of each edited part decode to, before and after the edit.
func (e *recordEditor) diffs(edit *recordEdit) (facts []changeFact) {
	edited := edit.record
	edited.Topic = e.source.Topic // selects the context of the schemas
	for _, p := range []decode.Part{decode.Key, decode.Value} {
		if slices.Contains(edit.parts, p.String()) {
			facts = append(facts, previewDiff(p.String(), e.registry.comparable(e.source, p), e.registry.comparable(&edited, p))...)
		}
	}
	return append(facts, previewDiff("headers", formatHeaderLines(e.source.Headers), formatHeaderLines(edited.Headers))...)
}

// applyPart returns the bytes of a key or value, and describes them in edit.
func (e *recordEditor) applyPart(in changeInput, p decode.Part, edit *recordEdit) (data []byte, err error) {
	name, stored := p.String(), p.Of(e.source)
	if !in.has(name) && !in.has(name+"-encoding") {
		return stored, nil
	}
	part := e.offer(p)
	if part.noCodec != nil && strings.EqualFold(in.text(name+"-encoding"), "schema") {
		return nil, fieldErrorf(name, "cannot encode the %s with its schema: %w", name, part.noCodec)
	}
	encoding, err := in.choice(name+"-encoding", part.encodings())
	if err != nil {
		return nil, err
	}
	text := in.exact(name)
	if !in.has(name) && encoding != "null" {
		text = part.text
	}
	switch {
	case text == part.text && encoding == part.encoding:
		data = stored
	case encoding == "schema":
		if data, err = part.codec.encode(text); err != nil {
			return nil, fieldErrorf(name, "the %s does not match %v: %w", name, part.codec, err)
		}
	default:
		if data, err = produceBytes(name, encoding, text); err != nil {
			return nil, err
		}
		if text == part.text && text != "" {
			edit.warnings = append(edit.warnings, fmt.Sprintf("You have changed the encoding of the %s but not its text, so it gets other bytes than the original.", name))
		}
	}
	if differs := !bytes.Equal(data, stored) || (data == nil) != (stored == nil); differs {
		edit.parts = append(edit.parts, name)
	}
	return data, nil
}
