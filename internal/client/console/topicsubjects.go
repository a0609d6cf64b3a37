package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// topicSubjectsTimeout limits all requests of a topicSubjects, so that a registry that hangs does not prevent producing.
const topicSubjectsTimeout = 2 * time.Second

// A topicSubjects finds the schemas that the consumers of a topic expect, for a form or a preview.
type topicSubjects struct {
	registry registryAccess
	topic    string
	rows     []subjectRow // all subjects of the topic; nil until they are needed
	failure  error        // the first
	close    func()
}

// subjectsOfTopic returns a topicSubjects, which the caller must close.
func (r *request) subjectsOfTopic(topic string) *topicSubjects {
	limited := *r
	ctx, cancel := context.WithTimeout(r.ctx, topicSubjectsTimeout)
	limited.ctx = ctx
	return &topicSubjects{registry: limited.registry(), topic: topic, close: cancel}
}

// find returns the subjects of the "key" or the "value". That is TOPIC-key or TOPIC-value with its latest version, if it
// exists. Otherwise it is the subjects of that name in other contexts and, for the value, those named after record types.
func (t *topicSubjects) find(part string) (subjects []string, latest *schemas.Schema) {
	subject := schema.SubjectOf(t.topic, part)
	if t.failure == nil {
		t.failure = t.registry.require(subject)
	}
	if t.failure == nil {
		latest, t.failure = t.registry.OfTopic(t.registry.r.ctx, t.topic, part)
	}
	if latest != nil {
		return []string{subject}, latest
	}
	if t.failure == nil && t.rows == nil {
		t.rows, t.failure = t.registry.subjects(t.topic)
	}
	for _, row := range t.rows {
		if !row.Deleted && cmp.Or(schema.Readings(row.Subject)[0].Part, "value") == part {
			subjects = append(subjects, row.Subject)
		}
	}
	return subjects, nil
}

// notes says so if the subjects are unknown. Without any registry, the console knows no schemas at all, and has no note.
func (t *topicSubjects) notes() []string {
	if t.failure == nil || errors.Is(t.failure, schemas.ErrNoRegistry) {
		return nil
	}
	return []string{fmt.Sprintf("It is unknown which schemas this topic uses, because the schema registry could not be read: %.500v", t.failure)}
}

// fields returns the fields that choose the schema of a part. The topic's subject is the default, unless the user has
// cleared the field.
func (t *topicSubjects) fields(in changeInput, part, label string) []*changeField {
	field := &changeField{Name: part + "-schema", Label: label + " schema", Placeholder: "None",
		Hint: fmt.Sprintf("SUBJECT or SUBJECT@VERSION encodes the %s from JSON. Without a schema, it is sent as entered.", part)}
	hasSchema := in.text(field.Name) != ""
	if !in.has(field.Name) {
		subjects, latest := t.find(part)
		hasSchema = subjects != nil
		if latest != nil {
			field.Value = subjects[0]
		} else if subjects != nil {
			field.Hint += " This topic has " + subjectNames(subjects) + "."
		}
	}
	if hasSchema {
		field.Helper = &changeOption{Value: samplePrefix + part, Label: "Fill in a sample " + part}
	}
	return []*changeField{field, {Name: part + "-message", Label: label + " message", Placeholder: "The first", Hint: "Only for Protobuf: the name of the message."}}
}

// warnings describes the parts of a record that lack the topic's schema. It examines the final bytes, so the same rule applies
// to text, base64, encoded JSON and replayed records. Deserializers accept null.
func (t *topicSubjects) warnings(record *kgo.Record) (list []string) {
	for _, part := range []decode.Part{decode.Value, decode.Key} {
		if part.Of(record) == nil {
			continue
		}
		subjects, latest := t.find(part.String())
		switch id, named := decode.SchemaID(record, part); {
		case subjects == nil || named && latest != nil && latest.ID == id.ID:
		case !named:
			list = append(list, fmt.Sprintf("The %v has no schema, but this topic has %s. Consumers that expect a schema will fail on this record.",
				part, subjectNames(subjects)))
		case t.lack(subjects, id):
			list = append(list, fmt.Sprintf("The %v has the schema %v, which is not an active version of %s. Consumers of this topic may fail on this record.",
				part, id, subjectNames(subjects)))
		}
	}
	return append(list, t.notes()...)
}

// lack reports whether the registry confirms that none of the subjects has a schema.
func (t *topicSubjects) lack(subjects []string, id schema.Identifier) bool {
	for _, subject := range subjects {
		s, err := t.registry.Find(t.registry.r.ctx, id, subject)
		if err == nil {
			s.Subject = subject
			_, err = t.registry.Lookup(t.registry.r.ctx, s, false)
		}
		if !schemas.IsNotFound(err) {
			t.failure = cmp.Or(t.failure, err)
			return false
		}
	}
	return true
}

func subjectNames(subjects []string) string {
	noun := "the subject "
	if len(subjects) > 1 {
		noun = "the subjects "
	}
	return noun + shorten(500, strings.Join(subjects, ", "))
}
