package decode

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// internalSizeMax limits the keys and values of internal topics, whose JSON is built without a limit of its own. It is
// twice Kafka's default for the size of a record batch.
const internalSizeMax = 2 << 20

// decodeInternalTopic returns false unless the part has one of Kafka's own schemas. The key determines the value's schema.
func decodeInternalTopic(b *typed.Builder, r *kgo.Record, part Part) (Result, bool) {
	if part == Key {
		return internalKey(b, r.Topic, r.Key)
	}
	return internalValue(b, r.Topic, r.Key, r.Value)
}

// internalKey decodes a key of a coordinator's topic. It returns false for other topics.
func internalKey(b *typed.Builder, topicName string, key []byte) (Result, bool) {
	d := schema.DecoderOf(topicName)
	if !d.Keyed() {
		return Result{}, false
	}
	return decodeInternal(b, key, func() (string, []byte, error) {
		name, _, err := d.Names(key)
		if err != nil {
			return "", nil, err
		}
		out, err := d.Key(nil, &record.Record{Key: key})
		return name, out, err
	}), true
}

// internalValue decodes a value of a coordinator's topic or of __remote_log_metadata. It returns false for other topics.
func internalValue(b *typed.Builder, topicName string, key, value []byte) (Result, bool) {
	if topicName == topic.RemoteLogMetadata {
		return decodeInternal(b, value, func() (string, []byte, error) { return schema.RemoteLogJSON(value) }), true
	}
	d := schema.DecoderOf(topicName)
	if !d.Keyed() {
		return Result{}, false
	}
	return decodeInternal(b, value, func() (string, []byte, error) {
		_, name, err := d.Names(key)
		if err != nil {
			return "", nil, err
		}
		out, err := d.Value(nil, &record.Record{Key: key, Value: value})
		return name, out, err
	}), true
}

// decodeInternal calls decode, which returns the name of the schema and the JSON, unless data is too large.
func decodeInternal(b *typed.Builder, data []byte, decode func() (string, []byte, error)) Result {
	if len(data) > internalSizeMax {
		return failed(b, data, fmt.Errorf("records of internal topics are decoded only up to %d bytes", internalSizeMax))
	}
	name, out, err := decode()
	if err != nil {
		return failed(b, data, err)
	}
	v, err := b.ParseJSON(out)
	if err != nil {
		return failed(b, data, err)
	}
	markInternalTimestamps(b, v)
	return Result{Format: "internal", Schema: name, Value: v}
}

// markInternalTimestamps annotates the fields that Kafka's schemas name as timestamps. -1 means that there is none.
func markInternalTimestamps(b *typed.Builder, v typed.Value) {
	for name, field := range v.Children() {
		if n, _ := field.Int(); n > 0 && bytes.HasSuffix(bytes.TrimSuffix(name, []byte("Ms")), []byte("Timestamp")) {
			b.MarkTime(field, typed.Time{Kind: typed.Timestamp, Count: n, Unit: time.Millisecond})
		}
		markInternalTimestamps(b, field)
	}
}
