// Package kafka replaces Confluent's package of that name, which needs cgo. The serializers are pure Go, and use only
// these declarations.
package kafka

// A Header is a record header.
type Header struct {
	Key   string
	Value []byte
}

// LibraryVersion returns the version that the registry client sends in an HTTP header.
func LibraryVersion() (int, string) { return 0, "2.16.1" }

// A ConfigMap holds the properties of a client.
type ConfigMap map[string]any

// SetKey sets a property.
func (m ConfigMap) SetKey(key string, value any) { m[key] = value }

// Serializer and Deserializer are the results of builders for Confluent's client, which the driver does not use.
type (
	Serializer   any
	Deserializer any
)
