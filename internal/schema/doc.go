// Package schema defines what Avro, Protobuf and JSON Schema have in common in a schema registry: references, limits,
// incompatibilities, and the schema ID in a record. Its subpackages implement the formats, and package formats chooses
// among them.
//
// # Rules
//
//   - Schemas and payloads are untrusted. The time and memory of every operation are limited.
//   - A reference or import is resolved only among the texts that the caller supplies, never from a file or the network.
//   - A Compiled schema is immutable, and safe for concurrent use.
//
// # Subpackages
//
//	avro, protobuf, jsonschema  parse, print and compare schemas, and check and encode payloads
//	formats                     chooses among them
//	jsontree                    JSON that keeps its order and digits
package schema
