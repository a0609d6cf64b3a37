package console

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const (
	deserializerPackage    = "org.apache.kafka.common.serialization."
	serializationException = tool.KafkaErrors + "SerializationException"
)

// A deserializer appends what Java prints for the object that one of Kafka's Deserializer classes makes of data.
type deserializer func(dst, data []byte) ([]byte, error)

// newDeserializer returns the deserializer that a formatter property names. It records an unknown class in p.
func newDeserializer(p *settings, property string) deserializer {
	class := p.text(property, deserializerPackage+"ByteArrayDeserializer")
	name, _ := strings.CutPrefix(class, deserializerPackage)
	signed := func(n int64) string { return strconv.FormatInt(n, 10) }
	switch strings.TrimSuffix(name, "Deserializer") {
	case "ByteArray", "ByteBuffer": // Kafka prints the address or the capacity of the Java object
		return func(dst, data []byte) ([]byte, error) { return append(dst, data...), nil }
	case "String":
		decode := charsetOf(p, property)
		return func(dst, data []byte) ([]byte, error) { return decode(dst, data), nil }
	case "Bytes":
		return appendBytes
	case "Short":
		return fixedSize(name, 2, func(n uint64) string { return signed(int64(int16(n))) })
	case "Integer":
		return fixedSize(name, 4, func(n uint64) string { return signed(int64(int32(n))) })
	case "Long":
		return fixedSize(name, 8, func(n uint64) string { return signed(int64(n)) })
	case "Float":
		return fixedSize("Deserializer", 4, func(n uint64) string {
			shortest, _ := strconv.ParseFloat(strconv.FormatFloat(float64(math.Float32frombits(uint32(n))), 'g', -1, 32), 64)
			return tool.Double(shortest)
		})
	case "Double":
		return fixedSize("Deserializer", 8, func(n uint64) string { return tool.Double(math.Float64frombits(n)) })
	case "Boolean":
		return appendBoolean
	case "UUID":
		return appendUUID
	}
	p.fail(&unsupportedError{property + "=" + class, "it cannot load Java classes; use one of " + deserializerPackage +
		"{String,ByteArray,Bytes,Short,Integer,Long,Float,Double,Boolean,UUID}Deserializer"})
	return nil
}

// charsetOf returns the decoder for a StringDeserializer, whose own properties follow the name of the formatter's.
func charsetOf(p *settings, property string) func(dst, data []byte) []byte {
	own := ".value.deserializer.encoding"
	if property == "key.deserializer" {
		own = ".key.deserializer.encoding"
	}
	name := p.text(property+own, p.text(property+".deserializer.encoding", "UTF-8"))
	switch strings.NewReplacer("-", "", "_", "").Replace(strings.ToUpper(name)) {
	case "UTF8":
		return appendUTF8
	case "UTF16":
		return func(dst, data []byte) []byte {
			if rest, ok := bytes.CutPrefix(data, []byte{0xff, 0xfe}); ok {
				return appendUTF16(dst, rest, binary.LittleEndian)
			}
			return appendUTF16(dst, bytes.TrimPrefix(data, []byte{0xfe, 0xff}), binary.BigEndian)
		}
	case "UTF16BE":
		return func(dst, data []byte) []byte { return appendUTF16(dst, data, binary.BigEndian) }
	case "UTF16LE":
		return func(dst, data []byte) []byte { return appendUTF16(dst, data, binary.LittleEndian) }
	case "ISO88591", "LATIN1":
		return textfile.AppendLatin1
	}
	p.fail(&unsupportedError{"the encoding " + name, "use UTF-8, UTF-16, UTF-16BE, UTF-16LE or ISO-8859-1"})
	return nil
}

// appendUTF8 replaces each invalid byte with U+FFFD.
func appendUTF8(dst, data []byte) []byte {
	if utf8.Valid(data) {
		return append(dst, data...)
	}
	return append(dst, string(bytes.Runes(data))...)
}

func appendUTF16(dst, data []byte, order binary.ByteOrder) []byte {
	var units []uint16
	for ; len(data) >= 2; data = data[2:] {
		units = append(units, order.Uint16(data))
	}
	if len(data) > 0 {
		units = append(units, utf8.RuneError)
	}
	return append(dst, string(utf16.Decode(units))...)
}

// fixedSize returns a deserializer for a big-endian number. name is what Kafka's message calls it.
func fixedSize(name string, size int, format func(uint64) string) deserializer {
	return func(dst, data []byte) ([]byte, error) {
		if len(data) != size {
			return dst, tool.Throw(serializationException, "Size of data received by %s is not %d", name, size)
		}
		var padded [8]byte
		copy(padded[8-size:], data)
		return append(dst, format(binary.BigEndian.Uint64(padded[:]))...), nil
	}
}

func appendBytes(dst, data []byte) ([]byte, error) {
	for _, c := range data {
		if c < ' ' || c > '~' || c == '\\' {
			dst = fmt.Appendf(dst, `\x%02X`, c)
		} else {
			dst = append(dst, c)
		}
	}
	return dst, nil
}

func appendBoolean(dst, data []byte) ([]byte, error) {
	switch {
	case len(data) != 1:
		return dst, tool.Throw(serializationException, "Size of data received by BooleanDeserializer is not 1")
	case data[0] > 1:
		return dst, tool.Throw(serializationException, "Unexpected byte received by BooleanDeserializer: %d", int8(data[0]))
	}
	return strconv.AppendBool(dst, data[0] == 1), nil
}

// appendUUID normalizes the text of a UUID, whose five parts may lack leading zeros.
func appendUUID(dst, data []byte) ([]byte, error) {
	parts := strings.Split(string(data), "-")
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 16, 63)
		if err != nil || len(parts) != 5 || len(data) > 36 {
			return dst, tool.Throw(serializationException, "Error parsing data into UUID")
		}
		digits := [...]int{8, 4, 4, 4, 12}[i]
		parts[i] = fmt.Sprintf("%0*x", digits, n&(1<<(4*digits)-1))
	}
	return append(dst, strings.Join(parts, "-")...), nil
}
