package console

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const formatterPackage = "org.apache.kafka.tools.consumer."

// A formatter appends the text of a record, or of one of its fields. With an error it returns the text so far.
type formatter func(dst []byte, r *kgo.Record) ([]byte, error)

// newFormatter returns the equivalent of one of Kafka's MessageFormatter classes. For a terminal, it escapes control
// characters in keys, values and headers.
func newFormatter(class string, p *settings, terminal bool) (formatter, error) {
	name, ok := strings.CutPrefix(class, formatterPackage)
	if !ok {
		name, ok = strings.CutPrefix(class, "kafka.tools.") // the package before Kafka 3.8
	}
	switch {
	case !ok:
	case name == "DefaultMessageFormatter" || name == "LoggingMessageFormatter":
		return defaultFormatter(p, terminal), p.err
	case name == "NoOpMessageFormatter":
		return func(dst []byte, _ *kgo.Record) ([]byte, error) { return dst, nil }, nil
	case name == "OffsetsMessageFormatter":
		return coordinatorFormatter(schema.OffsetsDecoder, func(recordType int16) bool { return recordType == 0 || recordType == 1 }), nil
	case name == "GroupMetadataMessageFormatter":
		return coordinatorFormatter(schema.OffsetsDecoder, func(recordType int16) bool { return recordType == 2 }), nil
	case name == "ShareGroupMessageFormatter":
		return coordinatorFormatter(schema.OffsetsDecoder, func(recordType int16) bool { return recordType >= 10 && recordType <= 15 }), nil
	case name == "TransactionLogMessageFormatter":
		return coordinatorFormatter(schema.TransactionLogDecoder, func(int16) bool { return true }), nil
	case name == "group.share.ShareGroupStateMessageFormatter":
		return coordinatorFormatter(schema.ShareGroupStateDecoder, func(int16) bool { return true }), nil
	}
	return nil, &unsupportedError{"--formatter " + class, "it cannot load Java classes; use one of " + formatterPackage +
		"{Default,NoOp,Offsets,GroupMetadata,TransactionLog}MessageFormatter"}
}

func defaultFormatter(p *settings, terminal bool) formatter {
	null := []byte(p.text("null.literal", "null"))
	field := func(property string) deserializer {
		convert := newDeserializer(p, property)
		return func(dst, data []byte) ([]byte, error) {
			if data == nil {
				data = null
			}
			text, err := convert(dst, data)
			if terminal {
				text = append(text[:len(dst)], human.PrintableLines(string(text[len(dst):]))...)
			}
			return text, err
		}
	}
	key, value := field("key.deserializer"), field("value.deserializer")
	constant := func(text string) formatter {
		return func(dst []byte, _ *kgo.Record) ([]byte, error) { return append(dst, text...), nil }
	}
	var columns []formatter
	for _, c := range []struct {
		name   string
		format formatter
	}{
		{"timestamp", appendTimestamp},
		{"partition", func(dst []byte, r *kgo.Record) ([]byte, error) {
			return strconv.AppendInt(append(dst, "Partition:"...), int64(r.Partition), 10), nil
		}},
		{"offset", func(dst []byte, r *kgo.Record) ([]byte, error) {
			return strconv.AppendInt(append(dst, "Offset:"...), r.Offset, 10), nil
		}},
		{"delivery", appendDelivery},
		{"epoch", constant("Epoch:NOT_PRESENT")}, // Kafka's console consumer does not pass the epoch to its formatter
		{"headers", headersFormatter(field("headers.deserializer"), p.text("headers.separator", ","), terminal)},
		{"key", func(dst []byte, r *kgo.Record) ([]byte, error) { return key(dst, r.Key) }},
		{"value", func(dst []byte, r *kgo.Record) ([]byte, error) { return value(dst, r.Value) }},
	} {
		if p.flag("print."+c.name, c.name == "value") {
			columns = append(columns, c.format)
		}
	}
	between, after := p.text("key.separator", "\t"), p.text("line.separator", "\n")
	return func(dst []byte, r *kgo.Record) (_ []byte, err error) {
		for i, column := range columns {
			if dst, err = column(dst, r); err != nil {
				return dst, err
			}
			if i < len(columns)-1 {
				dst = append(dst, between...)
			} else {
				dst = append(dst, after...)
			}
		}
		return dst, nil
	}
}

// appendDelivery prints the delivery count, which only the records of a share group have.
func appendDelivery(dst []byte, r *kgo.Record) ([]byte, error) {
	if n := r.DeliveryCount(); n > 0 {
		return strconv.AppendInt(append(dst, "Delivery:"...), int64(n), 10), nil
	}
	return append(dst, "Delivery:NOT_PRESENT"...), nil
}

func appendTimestamp(dst []byte, r *kgo.Record) ([]byte, error) {
	switch r.Attrs.TimestampType() {
	case 0:
		dst = append(dst, "CreateTime:"...)
	case 1:
		dst = append(dst, "LogAppendTime:"...)
	default:
		return append(dst, "NO_TIMESTAMP"...), nil
	}
	return strconv.AppendInt(dst, r.Timestamp.UnixMilli(), 10), nil
}

func headersFormatter(value deserializer, separator string, terminal bool) formatter {
	return func(dst []byte, r *kgo.Record) (_ []byte, err error) {
		if len(r.Headers) == 0 {
			return append(dst, "NO_HEADERS"...), nil
		}
		for i, h := range r.Headers {
			if i > 0 {
				dst = append(dst, separator...)
			}
			if terminal {
				h.Key = human.Printable(h.Key)
			}
			if dst, err = value(append(append(dst, h.Key...), ':'), h.Value); err != nil {
				break
			}
		}
		return dst, err
	}
}

// coordinatorFormatter prints the selected records of an internal topic as JSON. Kafka puts nothing between them.
func coordinatorFormatter(decoder schema.Decoder, selected func(recordType int16) bool) formatter {
	return func(dst []byte, r *kgo.Record) ([]byte, error) {
		if r.Key == nil || len(r.Key) >= 2 && !selected(int16(binary.BigEndian.Uint16(r.Key))) {
			return dst, nil
		}
		text, err := decoder.Message(dst, r.Key, r.Value)
		if err != nil {
			return dst, tool.Throw(tool.RuntimeException, "Could not read record at offset %d due to: %v", r.Offset, err)
		}
		return text, nil
	}
}
