package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/filter"
)

const (
	fixedColumns = 5  // that the list always has
	maxColumns   = 12 // of fields
	cellBytes    = 80

	// A page suggests the fields of its first records as columns.
	suggestingRecords   = 10
	maxSuggestedColumns = 40
)

// parseColumns parses the parameter columns.
func parseColumns(list string) ([]filter.Field, error) {
	fields, err := filter.ParseFields(list)
	if len(fields) > maxColumns {
		return nil, fmt.Errorf("%d columns are too many; the limit is %d", len(fields), maxColumns)
	}
	return fields, err
}

// A shownCell is a field of a record in the list. It is empty if the record lacks the field.
type shownCell struct {
	Column, Text string
	Found        bool
	Error        string // why the field cannot be read
}

func (f *messageForm) showCells(r *kgo.Record, key, value decode.Result) (cells []shownCell) {
	for _, field := range f.Fields {
		text, found, err := field.Text(r, key, value)
		cell := shownCell{Column: field.Name, Text: previewText(text, cellBytes), Found: found}
		if err != nil {
			cell.Error = err.Error()
		}
		cells = append(cells, cell)
	}
	return cells
}

// A columnChoice is a link that adds or removes a column.
type columnChoice struct {
	Name, URL string
	Shown     bool
}

// columnChoices returns links for the columns of a page, and for further fields of its records.
func (r *request) columnChoices(f *messageForm, list []*kgo.Record) (choices []columnChoice) {
	var shown []string
	for _, field := range f.Fields {
		shown = append(shown, field.Name)
	}
	add := func(name string, columns []string) {
		url := r.urlWith("columns", strings.Join(columns, ", "))
		choices = append(choices, columnChoice{name, url, len(columns) < len(shown)})
	}
	for i, name := range shown {
		add(name, slices.Concat(shown[:i], shown[i+1:]))
	}
	for _, record := range list[:min(len(list), suggestingRecords)] {
		key, value := f.decoder.Record(r.ctx, record)
		for part, result := range []decode.Result{decode.Key: key, decode.Value: value} {
			for name := range filter.FieldNames(decode.Part(part), result.Value) {
				if len(choices) >= maxSuggestedColumns || len(shown) >= maxColumns {
					return choices
				}
				if !slices.ContainsFunc(choices, func(c columnChoice) bool { return c.Name == name }) {
					add(name, append(slices.Clip(shown), name))
				}
			}
		}
	}
	return choices
}
