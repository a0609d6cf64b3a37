package schema

import (
	"bytes"
	"encoding/json"
	"path"
	"slices"
	"strings"
)

// This file relates subjects to topics, for permissions, validation, decoding and the console.

// SubjectOf returns a topic's subject for "key", "value" or a record name.
func SubjectOf(topic, part string) string { return topic + "-" + part }

// A Reading is one way to split a subject into the arguments of SubjectOf.
type Reading struct {
	Topic string // it need not exist
	Part  string // empty if Topic is the subject's whole name
}

// IsKeyOrValue reports whether the reading is that of TopicNameStrategy.
func (r Reading) IsKeyOrValue() bool { return r.Part == "key" || r.Part == "value" }

// NeedsTitle reports whether the reading applies only to a JSON Schema whose title is Part. No other record name has a hyphen, or
// looks like the file name that serializers give the subject of an import.
func (r Reading) NeedsTitle() bool {
	return strings.ContainsAny(r.Part, "-/") || slices.Contains([]string{".proto", ".avsc", ".json"}, path.Ext(r.Part))
}

// topicNameMax is the length of the longest topic name.
const topicNameMax = 249

// Readings returns the topics that a subject may belong to, longest first. There is at least one. A context, as in
// :.staging:orders-value, does not count.
//
//	orders-eu-value    orders-eu
//	orders-eu-Order    orders-eu-Order, orders-eu, and orders for the title eu-Order
func Readings(subject string) []Reading {
	if strings.HasPrefix(subject, ":.") {
		_, subject, _ = strings.Cut(subject[1:], ":")
	}
	list := []Reading{{Topic: subject}}
	for i := strings.LastIndexByte(subject, '-'); i > 0; i = strings.LastIndexByte(subject[:i], '-') {
		r := Reading{subject[:i], subject[i+1:]}
		if r.IsKeyOrValue() {
			return []Reading{r}
		}
		if r.Part != "" && i <= topicNameMax {
			list = append(list, r)
		}
	}
	return list
}

// TitleOf returns the title of a JSON Schema without compiling it, and "" for the other formats. known is false if a JSON Schema
// is not standard JSON.
func TitleOf(t Type, text string) (title string, known bool) {
	if t != JSON {
		return "", true
	}
	d := json.NewDecoder(strings.NewReader(text))
	first, err := d.Token()
	var value json.RawMessage
	for err == nil && first == json.Delim('{') && d.More() {
		var name json.Token
		if name, err = d.Token(); err == nil {
			err = d.Decode(&value)
		}
		if err == nil && name == "title" && bytes.HasPrefix(value, []byte(`"`)) {
			err = json.Unmarshal(value, &title)
		}
	}
	return title, err == nil
}
