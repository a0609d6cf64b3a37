package coordinator

import "github.com/twmb/franz-go/pkg/kbin"

// These functions encode and decode the records of consumer, share and streams groups. A key is a type followed by
// strings. A value is a version followed by a struct in the flexible encoding.

// AppendKey appends a record key.
func AppendKey(b []byte, keyType int16, names ...string) []byte {
	b = kbin.AppendInt16(b, keyType)
	for _, name := range names {
		b = kbin.AppendString(b, name)
	}
	return b
}

// NewValue returns the start of a value of version 0.
func NewValue() []byte { return make([]byte, 2, 64) }

// EndStruct appends the tagged fields that end a struct. The index of a field is its tag, and a nil field is omitted.
func EndStruct(b []byte, tagged ...[]byte) []byte {
	count := len(b)
	b = append(b, 0)
	for tag, field := range tagged {
		if field != nil {
			b[count]++
			b = append(kbin.AppendUvarint(append(b, byte(tag)), uint32(len(field))), field...)
		}
	}
	return b
}

// AppendString appends a compact string. kbin omits a string of more than 32,767 bytes, which would corrupt the record.
func AppendString(b []byte, s string) []byte {
	return append(kbin.AppendUvarint(b, uint32(len(s))+1), s...)
}

// AppendNullableString appends a compact string, or null if s is nil.
func AppendNullableString(b []byte, s *string) []byte {
	if s == nil {
		return append(b, 0)
	}
	return AppendString(b, *s)
}

// AppendArray appends a compact array.
func AppendArray[T any](b []byte, list []T, element func([]byte, T) []byte) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, e := range list {
		b = element(b, e)
	}
	return b
}

// ReadArray reads a compact array. It does not preallocate, so that a corrupt length cannot cause a large allocation.
func ReadArray[T any](b *kbin.Reader, element func(*kbin.Reader) T) (list []T) {
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		list = append(list, element(b))
	}
	return list
}

// ReadTagged reads the tagged fields at the end of a struct. It returns the value of tag 0, or the zero value if that
// is absent.
func ReadTagged[T any](b *kbin.Reader, read func(*kbin.Reader) T) (v T) {
	for n := b.Uvarint(); n > 0 && b.Ok(); n-- {
		tag, field := b.Uvarint(), kbin.Reader{Src: b.Span(int(b.Uvarint()))}
		if tag == 0 {
			v = read(&field)
		}
		if !field.Ok() {
			*b = field
		}
	}
	return v
}

// SkipTagged skips the tagged fields at the end of a struct.
func SkipTagged(b *kbin.Reader) { ReadTagged(b, (*kbin.Reader).Ok) }
