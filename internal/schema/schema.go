// Package schema defines what Avro, Protobuf and JSON Schema have in common in a schema registry: references, limits,
// incompatibilities, and the schema ID in a record. Its subpackages implement the formats, and package formats chooses
// among them.
//
// # Rules
//
//   - Schemas and payloads are untrusted. The time and memory of every operation are limited.
//   - A reference or import is resolved only among the texts that the caller supplies, never from a file or the network.
//   - A Compiled schema is immutable, and safe for concurrent use.
package schema

import (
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

// Limits of a schema. docs/schema-registry.md lists them.
const (
	TextMax       = 1_000_000 // bytes of one schema
	TotalTextMax  = 8 << 20   // bytes of a schema with its direct and indirect references
	ReferencesMax = 1000      // direct and indirect
	NestingMax    = 500       // levels of objects, arrays, messages or references
	StepsMax      = 2_000_000 // of one compatibility check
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
}

// An Import is the text of a reference.
type Import struct{ Name, Text string }

// A Compiled is a valid schema whose references are resolved.
type Compiled interface {
	// Canonical returns the text that a registry stores. With normalize, it also sorts what has no meaningful order.
	Canonical(normalize bool) string

	// Compare adds to c the reasons why this schema cannot read data of writer, which has the same format.
	Compare(writer Compiled, c *Comparison)

	// RecordName returns the full name that the record name strategies use, or "". indexes select a Protobuf message.
	RecordName(indexes []int) string

	// Check returns an error unless payload is exactly one value of the schema.
	Check(indexes []int, payload []byte) error

	// Encode converts a JSON value to a payload. For Protobuf, message names the message or is empty for the first one,
	// and the payload starts with its indexes.
	Encode(message string, json []byte) ([]byte, error)
}

// A Budget limits the steps of an operation. The zero value is exhausted.
type Budget struct {
	left  int
	depth int
}

// NewBudget returns a Budget of so many steps.
func NewBudget(steps int) Budget { return Budget{left: steps} }

// PayloadBudget returns the Budget for checking or encoding a payload of that size.
func PayloadBudget(size int) Budget { return NewBudget(100_000 + 64*size) }

// Spend takes steps, and reports whether they were available.
func (b *Budget) Spend(steps int) bool {
	b.left -= steps
	return b.left >= 0
}

// Enter takes one step and one level of recursion. If it returns true, the caller must call Leave.
func (b *Budget) Enter() bool {
	if b.depth >= 4*NestingMax {
		b.left = -1
	}
	if !b.Spend(1) {
		return false
	}
	b.depth++
	return true
}

// Leave ends a level of recursion.
func (b *Budget) Leave() { b.depth-- }

// Err returns an error that matches ErrLimit if the steps or levels were not sufficient.
func (b *Budget) Err() error {
	if b.left >= 0 {
		return nil
	}
	return fmt.Errorf("%w: it is nested too deeply or needs too many steps", ErrLimit)
}
