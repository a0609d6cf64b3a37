// Package decode turns the keys and values of records into the values of package typed.
//
// A Catalog holds the schemas, and a Decoder applies one format to keys and one to values. Data that names its writer's
// schema is read with that schema, or its result has a warning. Decoding never fails: bytes that do not match their
// format are returned unchanged, with the reason. Records are untrusted, so the time and the memory of every decoder are
// limited.
package decode
