package schemas

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// An Encoder converts JSON to the keys or values that Confluent's serializers write. It is safe for concurrent use.
type Encoder struct {
	Schema *Schema

	compiled schema.Compiled
	message  string
}

// Encoder returns an Encoder for a version of a subject. message names a Protobuf message, or is empty for the first one.
func (c *Client) Encoder(ctx context.Context, subject string, version int32, message string) (*Encoder, error) {
	s, err := c.Version(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	if message != "" && s.Type != schema.Protobuf {
		return nil, fmt.Errorf("the schema has the type %s, and only Protobuf has messages", s.Type)
	}
	compiled, err := c.Compile(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("version %d of subject %q: %w", s.Version, s.Subject, err)
	}
	return &Encoder{s, compiled, message}, nil
}

// Encode returns the schema ID followed by the encoded value. Null data, as in a tombstone, stays null.
func (e *Encoder) Encode(json []byte) ([]byte, error) {
	if json == nil {
		return nil, nil
	}
	payload, err := e.compiled.Encode(e.message, json)
	if err != nil {
		return nil, fmt.Errorf("does not match version %d of subject %q: %w", e.Schema.Version, e.Schema.Subject, err)
	}
	return append(schema.AppendID(make([]byte, 0, 5+len(payload)), e.Schema.ID), payload...), nil
}

// Sample returns JSON that Encode accepts.
func (e *Encoder) Sample() ([]byte, error) {
	sample, err := e.compiled.Sample(e.message)
	if err != nil {
		return nil, err
	}
	if _, err := e.Encode(sample); err != nil {
		return nil, schema.ErrNoSample
	}
	return sample, nil
}
