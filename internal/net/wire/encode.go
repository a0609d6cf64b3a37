package wire

import (
	"encoding/binary"
	"errors"
)

// ErrStringTooLong is the error for a message that Kafka's protocol cannot carry.
var ErrStringTooLong = errors.New("a string is longer than 32767 bytes")

// AppendMessage appends a message that may contain a client's strings. kmsg decodes strings of any length, but its encoder
// returns nil for one that is too long. AppendMessage then returns b, which may hold earlier responses, and ErrStringTooLong.
func AppendMessage(b []byte, m Message) ([]byte, error) {
	if b == nil {
		b = []byte{} // a message without fields would also return nil
	}
	if longer := m.AppendTo(b); longer != nil {
		return longer, nil
	}
	return b, ErrStringTooLong
}

// AppendArrayLen appends the length of an array.
func AppendArrayLen(b []byte, n int, flexible bool) []byte {
	if flexible {
		return binary.AppendUvarint(b, uint64(n)+1)
	}
	return binary.BigEndian.AppendUint32(b, uint32(n))
}

// AppendNullArray appends a null array.
func AppendNullArray(b []byte, flexible bool) []byte {
	if flexible {
		return append(b, 0)
	}
	return binary.BigEndian.AppendUint32(b, 1<<32-1)
}

// AppendString appends a string.
func AppendString[S []byte | string](b []byte, s S, flexible bool) []byte {
	if flexible {
		b = binary.AppendUvarint(b, uint64(len(s))+1)
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	}
	return append(b, s...)
}

// AppendNullableString appends a string, or null if s is nil.
func AppendNullableString(b []byte, s *string, flexible bool) []byte {
	switch {
	case s != nil:
		return AppendString(b, *s, flexible)
	case flexible:
		return append(b, 0)
	}
	return append(b, 0xff, 0xff)
}
