// Package render turns the results of package admin into the output of the gregor command.
//
// Each kind of result has a function that returns its text form. Write chooses between that text and an encoding of the
// result itself. The JSON tags of the result define the fields of all encodings.
package render

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Format is an output format. A *Format is a pflag.Value.
type Format int

// The output formats.
const (
	Text      Format = iota
	JSON             // one indented document
	JSONLines        // one line per element of a list, or one line for any other result
	YAML
)

// FormatNames returns the names of the formats, in the order of their constants.
func FormatNames() []string { return []string{"text", "json", "jsonl", "yaml"} }

func (f Format) String() string { return FormatNames()[f] }

// Type returns the word that stands for a format in help texts.
func (Format) Type() string { return "format" }

// Set selects the format with the given name.
func (f *Format) Set(name string) error {
	i := slices.Index(FormatNames(), strings.ToLower(name))
	if i < 0 {
		return fmt.Errorf("want one of %s", strings.Join(FormatNames(), ", "))
	}
	*f = Format(i)
	return nil
}

// Write writes a result to w in the given format. text returns the result's text form. No format contains a control
// character other than line feed and tab, because clients choose many of the values.
func Write[T any](w io.Writer, format Format, result T, text func(T) string) error {
	switch format {
	case JSON:
		return WriteJSON(w, result)
	case JSONLines:
		return writeJSONLines(w, result)
	case YAML:
		return writeYAML(w, result)
	}
	_, err := io.WriteString(w, human.PrintableLines(text(result)))
	return err
}

// WriteJSON writes a result as indented JSON.
func WriteJSON(w io.Writer, result any) error {
	data, err := json.MarshalIndent(emptyIfNil(result), "", "  ")
	if err == nil {
		_, err = w.Write(human.AppendSafeJSON(nil, append(data, '\n')))
	}
	return err
}

func writeJSONLines(w io.Writer, result any) error {
	list := reflect.ValueOf(result)
	if list.Kind() != reflect.Slice {
		list = reflect.ValueOf([]any{result})
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	for i := range list.Len() {
		if err := e.Encode(list.Index(i).Interface()); err != nil {
			return err
		}
	}
	_, err := w.Write(human.AppendSafeJSON(nil, b.Bytes()))
	return err
}

// emptyIfNil replaces a nil slice by an empty one, so that scripts can always iterate over a list.
func emptyIfNil(result any) any {
	if v := reflect.ValueOf(result); v.Kind() == reflect.Slice && v.IsNil() {
		return []struct{}{}
	}
	return result
}
