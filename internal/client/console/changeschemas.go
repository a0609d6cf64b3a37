package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// This file lets the produce form encode JSON with a schema from the registry.

// A recordEncoding describes how the parts of a record were encoded.
type recordEncoding struct {
	facts    []changeFact
	flags    []string // of gregor produce
	warnings []string
}

// encodeRecord replaces the JSON in the key and the value of a record, if the form names their schemas. Null stays null.
func encodeRecord(registry registryAccess, in changeInput, record *kgo.Record) (e recordEncoding, err error) {
	if record.Key, err = e.encode(registry, in, record, decode.Key, "Key"); err != nil {
		return e, err
	}
	record.Value, err = e.encode(registry, in, record, decode.Value, "Value")
	if registry.Stale() {
		e.warnings = append(e.warnings, "A schema may not be the latest version: "+staleReason)
	}
	return e, err
}

func (e *recordEncoding) encode(registry registryAccess, in changeInput, record *kgo.Record, p decode.Part, label string) ([]byte, error) {
	part, data := p.String(), p.Of(record)
	_, named := decode.SchemaID(record, p)
	field, message := part+"-schema", in.text(part+"-message")
	switch {
	case in.text(field) == "" && message != "":
		return nil, fieldErrorf(field, "a Protobuf message needs a schema: enter its subject")
	case in.text(field) == "" || data == nil:
		return data, nil
	case strings.EqualFold(in.text(part+"-encoding"), "base64"):
		return nil, fieldErrorf(part+"-encoding", "a schema encodes JSON text: choose Text, or clear the schema")
	case named:
		return nil, fieldErrorf("headers", "a header already names the schema of the %s: remove the header, or clear the schema", part)
	}
	encoder, err := registry.encoder(field, in.text(field), message)
	if err != nil {
		return nil, err
	}
	encoded, err := encoder.Encode(data)
	if err != nil {
		return nil, fieldErrorf(part, "the %s %w\n%s", part, err, encodingAdvice(encoder.Schema, p, data))
	}
	s := encoder.Schema
	e.facts = append(e.facts, changeFact{Name: label + " schema", Value: fmt.Sprintf("%s, version %d (%s, ID %d)", s.Subject, s.Version, s.Type, s.ID)})
	if s.Type == schema.Protobuf {
		e.facts = append(e.facts, changeFact{Name: label + " message", Value: cmp.Or(message, "the first of the file")})
	}
	if record.Value == nil && s.Version > 1 {
		e.warnings = append(e.warnings, "The schema ID is a part of the key, so this tombstone does not delete records whose keys have another version.")
	}
	e.flags = append(e.flags, "--"+field, fmt.Sprint(s.Subject, "@", s.Version))
	if message != "" {
		e.flags = append(e.flags, "--"+part+"-message", message)
	}
	return encoded, nil
}

// encodingAdvice says what to do about text that does not match a schema.
func encodingAdvice(s *schemas.Schema, part decode.Part, text []byte) string {
	switch word := strings.TrimSpace(string(text)); {
	case part == decode.Value && (word == "" || word == "null"):
		return "For a tombstone, leave the value empty and choose the encoding Null."
	case !json.Valid(text):
		return "Enter JSON, in which a string has double quotes. To send plain text, clear the schema."
	case s.Type == schema.Protobuf:
		return "If it is another message of the file or has another version, name that below."
	}
	return "If it has another version, enter SUBJECT@VERSION as its schema."
}

// encoder returns the encoder for the SUBJECT[@VERSION] in a field.
func (a registryAccess) encoder(field, text, message string) (*schemas.Encoder, error) {
	subject, version, err := schemas.ParseVersion(text)
	if err != nil {
		return nil, blameField(field, err)
	}
	if err := a.require(subject); err != nil {
		return nil, blameField(field, err)
	}
	encoder, err := a.Encoder(a.r.ctx, subject, version, message)
	switch {
	case errors.As(err, new(schemas.UnavailableError)) || schemas.StatusOf(err) >= http.StatusInternalServerError:
		return nil, a.failed("the schema", err)
	case errors.Is(err, schemas.ErrNoRegistry) || schemas.StatusOf(err) == http.StatusForbidden:
		return nil, blameField(field, a.failed("the schema", err))
	case err == nil && encoder.Schema.Subject != subject: // an alias
		err = a.require(encoder.Schema.Subject)
	}
	return encoder, blameField(field, err)
}

// explainInvalidRecord adds the likely reason to INVALID_RECORD, because the client library drops the broker's message. It
// returns other errors, and nil, unchanged.
func explainInvalidRecord(r *request, record *kgo.Record, err error) error {
	if !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	configs, _ := r.client.DescribeConfigs(r.ctx, admin.ConfigResource{Kind: admin.TopicConfigs, Name: record.Topic}, true)
	has := func(key, word string) bool {
		return configs != nil && slices.ContainsFunc(configs.Configs, func(c admin.Config) bool {
			return c.Key == key && c.Value != nil && strings.Contains(strings.ToLower(*c.Value), word)
		})
	}
	const keyless, unregistered = "a compacted topic accepts only records with a key", "accepts only records with a schema of its subjects"
	switch {
	case record.Key == nil && has("cleanup.policy", "compact"):
		return fieldErrorf("key", "%w\n%s", err, keyless)
	case has("confluent.key.schema.validation", "true") || has("confluent.value.schema.validation", "true"):
		return fmt.Errorf("%w\nthe topic validates schemas, so it %s", err, unregistered)
	case configs == nil && record.Key == nil:
		return fieldErrorf("key", "%w\n%s, and a topic that validates schemas %s", err, keyless, unregistered)
	case configs == nil:
		return fmt.Errorf("%w\na topic that validates schemas %s", err, unregistered)
	}
	return err
}
