// Package decode turns the keys and values of records into JSON or text, with exact numbers.
//
// A Catalog holds the schemas, and a Decoder applies one format to keys and one to values. Decoding never fails: bytes
// that do not match their format are returned unchanged, with the reason. Records are untrusted, so the time, the
// nesting depth and the output of every decoder are limited.
package decode
