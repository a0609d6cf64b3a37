package schema

import "fmt"

// Names returns Kafka's names for the schemas of a key of a coordinator's topic and of its value, such as
// OffsetCommitKey and OffsetCommitValue. An unknown record type is an error.
func (d Decoder) Names(key []byte) (keyName, valueName string, err error) {
	typ, _, err := cutVersion(key)
	if err != nil {
		return "", "", fmt.Errorf("key: %w", err)
	}
	c, _ := d.coordinator()
	if c.keys[typ] == nil || c.values[typ] == nil {
		return "", "", fmt.Errorf("unknown record type %d", typ)
	}
	return c.keys[typ].Name, c.values[typ].Name, nil
}
