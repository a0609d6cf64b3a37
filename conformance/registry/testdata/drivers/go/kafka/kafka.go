// Package kafka replaces Confluent's package of that name, which needs cgo. The serializers are pure Go, and use only
// these declarations.
package kafka

// A Header is a record header.
type Header struct {
	Key   string
	Value []byte
}

// LibraryVersion returns the version that the registry client sends in an HTTP header.
func LibraryVersion() (int, string) { return 0, "2.14.1" }
