package decode

import "strings"

// ConvertsKey reports whether Key may return text that is not in the key itself, as it does for Avro. It parses nothing,
// so that a substring search need not decode JSON and text.
func (d *Decoder) ConvertsKey(topicName string, key []byte) bool {
	return d != nil && d.key != nil || d.autoConverts(topicName, key)
}

// ConvertsValue is ConvertsKey for a value.
func (d *Decoder) ConvertsValue(topicName string, value []byte) bool {
	return d != nil && d.value != nil || d.autoConverts(topicName, value)
}

func (d *Decoder) autoConverts(topicName string, data []byte) bool {
	_, _, framed := cutSchemaID(data)
	return framed && d != nil && d.registry != nil || strings.HasPrefix(topicName, "__") // as all internal topics do
}
