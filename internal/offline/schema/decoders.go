package schema

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/metadata/fieldtable"
	"github.com/gregor-kafka/gregor/internal/offline/text"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Decoder turns the keys and values of an internal topic into JSON.
type Decoder int

// The decoders of kafka-dump-log. AutoDecoder selects the decoder by the topic in the directory name.
const (
	AutoDecoder Decoder = iota
	RawDecoder
	OffsetsDecoder
	TransactionLogDecoder
	ShareGroupStateDecoder
	ClusterMetadataDecoder
	RemoteLogMetadataDecoder // its values are text, not JSON
)

// A Class is one of Kafka's decoder classes, for keys and values that no Decoder handles.
type Class int

// StringClass prints bytes as text. The others print a number if the bytes have its size, and otherwise text.
const (
	StringClass Class = iota
	IntegerClass
	LongClass
)

// Append appends bytes as text.
func (c Class) Append(dst, raw []byte) []byte {
	switch {
	case c == IntegerClass && len(raw) == 4:
		return text.AppendInt(dst, int64(int32(binary.BigEndian.Uint32(raw))))
	case c == LongClass && len(raw) == 8:
		return text.AppendInt(dst, int64(binary.BigEndian.Uint64(raw)))
	}
	return text.AppendRaw(dst, raw)
}

// DecoderOf returns the decoder for a topic.
func DecoderOf(topicName string) Decoder {
	switch topicName {
	case topic.ConsumerOffsets:
		return OffsetsDecoder
	case topic.TransactionState:
		return TransactionLogDecoder
	case topic.ShareGroupState:
		return ShareGroupStateDecoder
	case topic.ClusterMetadata:
		return ClusterMetadataDecoder
	}
	return RawDecoder
}

// A DecodeFunc appends the decoded key or value of a record.
type DecodeFunc func(dst []byte, r *record.Record) ([]byte, error)

// Key appends the key of a record as JSON, or nothing if the topic's keys have no schema.
func (d Decoder) Key(dst []byte, r *record.Record) ([]byte, error) {
	c, ok := d.coordinator()
	if !ok {
		return dst, nil
	}
	return c.appendKey(dst, r.Key)
}

// Value appends the value of a record as JSON, or as text for RemoteLogMetadataDecoder.
func (d Decoder) Value(dst []byte, r *record.Record) ([]byte, error) {
	switch d {
	case ClusterMetadataDecoder:
		return appendMetadata(dst, r.Value)
	case RemoteLogMetadataDecoder:
		return appendRemoteLog(dst, r.Value)
	}
	c, ok := d.coordinator()
	if !ok {
		return dst, nil
	}
	return c.appendValue(dst, d, r)
}

// Keyed reports whether the topic's keys identify their values, so that a null value is a tombstone.
func (d Decoder) Keyed() bool {
	_, ok := d.coordinator()
	return ok
}

func (d Decoder) coordinator() (coordinator, bool) {
	switch d {
	case OffsetsDecoder:
		return tables().offsets, true
	case TransactionLogDecoder:
		return tables().transactions, true
	case ShareGroupStateDecoder:
		return tables().shares, true
	}
	return coordinator{}, false
}

func cutVersion(b []byte) (version int16, rest []byte, err error) {
	if len(b) < 2 {
		return 0, nil, errShort
	}
	return int16(binary.BigEndian.Uint16(b)), b[2:], nil
}

func (c coordinator) appendKey(dst, key []byte) ([]byte, error) {
	typ, rest, err := cutVersion(key)
	if err != nil {
		return dst, fmt.Errorf("key: %w", err)
	}
	dst = append(text.AppendInt(append(dst, `{"type":"`...), int64(typ)), `","data":`...)
	s := c.keys[typ]
	if s == nil {
		return append(dst, `"unknown"}`...), nil
	}
	dst, err = appendRecord(dst, s, rest, 0)
	return append(dst, '}'), err
}

func (c coordinator) appendValue(dst []byte, d Decoder, r *record.Record) ([]byte, error) {
	typ, _, err := cutVersion(r.Key)
	if err != nil {
		return dst, fmt.Errorf("key: %w", err)
	}
	version, rest, err := cutVersion(r.Value)
	if err != nil {
		return dst, fmt.Errorf("value: %w", err)
	}
	dst = append(text.AppendInt(append(dst, `{"version":"`...), int64(version)), `","data":`...)
	s := c.values[typ]
	if s == nil {
		return append(dst, `"unknown"}`...), nil
	}
	dst, err = d.appendData(dst, s, rest, version)
	return append(dst, '}'), err
}

// appendData is like appendRecord, but also expands the fields that Kafka's decoders expand: the state of a
// transaction, and the subscriptions and assignments of consumers.
func (d Decoder) appendData(dst []byte, s *fieldtable.Record, b []byte, version int16) ([]byte, error) {
	n := len(dst)
	dst, err := appendRecord(dst, s, b, version)
	if err != nil {
		return dst, err
	}
	switch s.Name {
	case "TransactionLogValue":
		return append(dst[:n], nameStatus(string(dst[n:]))...), nil
	case "GroupMetadataValue":
		return append(dst[:n], expandMembers(string(dst[n:]))...), nil
	}
	return dst, nil
}

var transactionStatus = [...]string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

func nameStatus(text string) string {
	const field = `"transactionStatus":`
	before, after, _ := strings.Cut(text, field)
	digits, rest, _ := strings.Cut(after, ",")
	for i, name := range transactionStatus {
		if digits == fmt.Sprint(i) {
			return before + field + `"` + name + `",` + rest
		}
	}
	return text
}

// appendMetadata appends a record of the metadata log.
func appendMetadata(dst, b []byte) ([]byte, error) {
	r := &reader{b: b}
	frame, key, version := r.uvarint(), r.uvarint(), r.uvarint()
	if r.err == nil && frame != 1 {
		r.fail(fmt.Errorf("frame version %d, want 1", frame))
	}
	if r.err != nil {
		return dst, r.err
	}
	s := tables().metadata[int16(key)]
	if s == nil || key > 1<<15-1 {
		return dst, fmt.Errorf("unknown record key %d", key)
	}
	if version > 1<<15-1 {
		return dst, fmt.Errorf("%s: invalid version %d", s.Name, version)
	}
	dst = append(append(append(dst, `{"type":"`...), upperSnake(s.Name)...), `","version":`...)
	dst = append(text.AppendInt(dst, int64(version)), `,"data":`...)
	dst, err := appendRecord(dst, s, r.b, int16(version))
	return append(dst, '}'), err
}

// upperSnake turns FeatureLevelRecord into FEATURE_LEVEL_RECORD.
func upperSnake(name string) string {
	var b strings.Builder
	for i, c := range name {
		if i > 0 && unicode.IsUpper(c) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToUpper(c))
	}
	return b.String()
}
