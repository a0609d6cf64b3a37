package decode

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// internalSizeMax limits the keys and values of internal topics, whose JSON is built without a limit of its own. It is
// twice Kafka's default for the size of a record batch.
const internalSizeMax = 2 << 20

// internalKey decodes a key of a coordinator's topic. It returns false for other topics.
func internalKey(topicName string, key []byte) (Value, bool) {
	d := schema.DecoderOf(topicName)
	if !d.Keyed() {
		return Value{}, false
	}
	return decodeInternal(key, func() (string, []byte, error) {
		name, _, err := d.Names(key)
		if err != nil {
			return "", nil, err
		}
		out, err := d.Key(nil, &record.Record{Key: key})
		return name, out, err
	}), true
}

// internalValue decodes a value of a coordinator's topic or of __remote_log_metadata. It returns false for other topics.
func internalValue(topicName string, key, value []byte) (Value, bool) {
	if topicName == topic.RemoteLogMetadata {
		return decodeInternal(value, func() (string, []byte, error) { return schema.RemoteLogJSON(value) }), true
	}
	d := schema.DecoderOf(topicName)
	if !d.Keyed() {
		return Value{}, false
	}
	return decodeInternal(value, func() (string, []byte, error) {
		_, name, err := d.Names(key)
		if err != nil {
			return "", nil, err
		}
		out, err := d.Value(nil, &record.Record{Key: key, Value: value})
		return name, out, err
	}), true
}

// decodeInternal calls decode, which returns the name of the schema and the JSON, unless data is too large.
func decodeInternal(data []byte, decode func() (string, []byte, error)) Value {
	if len(data) > internalSizeMax {
		return failed(data, fmt.Errorf("records of internal topics are decoded only up to %d bytes", internalSizeMax))
	}
	name, out, err := decode()
	if err != nil {
		return failed(data, err)
	}
	return Value{Format: "internal", Schema: name, JSON: out}
}
