package schema

import (
	"crypto/sha256"
	"errors"
	"fmt"
)

// A Type is a format, as the registry's API names it.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Limits of a schema. docs/schema-formats.md lists them.
const (
	TextMax       = 1_000_000 // bytes of one schema
	TotalTextMax  = 8 << 20   // bytes of a schema with its direct and indirect references
	ReferencesMax = 1000      // direct and indirect
	NestingMax    = 500       // levels of objects, arrays, messages or references
	StepsMax      = 2_000_000 // of one compatibility check

	RequestStepsMax = 50_000_000 // of all work for one request
	CompileStepsMax = RequestStepsMax
)

// ErrLimit matches the errors of operations that exceed a limit.
var ErrLimit = errors.New("limit exceeded")

// A Reference gives a name in a schema's text to a version of a subject.
type Reference struct {
	Name    string `json:"name"` // an Avro full name, a Protobuf import path or a JSON Schema $ref
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// A Source is the text of a schema together with the texts that it refers to.
type Source struct {
	Text    string
	Imports []Import // direct and indirect; each comes after its own imports

	// Lenient accepts the invalid names and default values that older registries have stored.
	Lenient bool

	// Account pays for the compilation, and may be nil. The memory that stays charged is the size of the result.
	Account Account
}

// An Import is the text of a reference.
type Import struct{ Name, Text string }

// A Compiled is a valid schema whose references are resolved.
type Compiled interface {
	// Canonical returns the text that a registry stores. With normalize, it also sorts what has no meaningful order.
	Canonical(normalize bool) string

	// Meanings identifies the schema without its spelling. With normalize, the order that Canonical sorts does not count either,
	// and the result is that of the normalized text. The first digest is the schema's own. Any others are those of schemas that a
	// registry may have stored for it, the closest first.
	Meanings(normalize bool) []Digest

	// Compare adds to c the reasons why this schema cannot read data of writer, which has the same format.
	Compare(writer Compiled, c *Comparison)

	// RecordName returns the full name that the record name strategies use, or "". indexes select a Protobuf message.
	RecordName(indexes []int) string

	// Check returns an error unless payload is exactly one value of the schema.
	Check(indexes []int, payload []byte, budget *Budget) error

	// Encode converts a JSON value to a payload. For Protobuf, message names the message or is empty for the first one,
	// and the payload starts with its indexes.
	Encode(message string, json []byte) ([]byte, error)

	// Sample returns a JSON value for a person to edit and pass to Encode. It shows optional fields too, except for recursive ones.
	Sample(message string) ([]byte, error)
}

// A Digest stands for a sequence of texts.
type Digest [sha256.Size]byte

// DigestOf returns the Digest of texts.
func DigestOf(texts ...string) Digest {
	h := sha256.New()
	for _, text := range texts {
		fmt.Fprintf(h, "%d:%s", len(text), text)
	}
	return Digest(h.Sum(nil))
}
