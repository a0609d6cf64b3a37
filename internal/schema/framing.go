package schema

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Confluent's serializers name the writer's schema in one of two ways:
//
//	in the key or value   byte 0, the ID (int32), [message indexes], the payload
//	in a header           byte 1, the GUID (16 bytes), [message indexes]; or byte 0, the ID, [message indexes]
//
// Only Protobuf has message indexes. They are a count and the path to a message of the file, all as zigzag varints.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"

	// PrefixMax is the most bytes that an identifier with its message indexes can have.
	PrefixMax = 1 + len(GUID{}) + 3*(indexesMax+1)

	indexesMax = 100
)

// A GUID identifies a schema in all registries. It is the MD5 of the schema's content.
type GUID [16]byte

func (g GUID) String() string { return string(g.Append(nil)) }

// Append appends the GUID in the notation of a UUID.
func (g GUID) Append(dst []byte) []byte {
	dst = hex.AppendEncode(dst, g[:4])
	for _, part := range [][]byte{g[4:6], g[6:8], g[8:10], g[10:]} {
		dst = hex.AppendEncode(append(dst, '-'), part)
	}
	return dst
}

// ParseGUID is the inverse of GUID.String.
func ParseGUID(text string) (g GUID, ok bool) {
	digits, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(digits) != len(g) {
		return g, false
	}
	return GUID(digits), true
}

// An Identifier names a schema in a record: by its ID if that is above 0, and otherwise by its GUID.
type Identifier struct {
	ID   int32
	GUID GUID
}

func (i Identifier) String() string {
	if i.ID > 0 {
		return fmt.Sprint("ID ", i.ID)
	}
	return "GUID " + i.GUID.String()
}

// CutID returns the schema ID at the start of data, and the rest. Registries assign only positive IDs, so a small 64-bit
// integer is not mistaken for one.
func CutID(data []byte) (id int32, rest []byte, ok bool) {
	if len(data) < 5 || data[0] != 0 {
		return 0, nil, false
	}
	id = int32(binary.BigEndian.Uint32(data[1:]))
	return id, data[5:], id > 0
}

// AppendID is the inverse of CutID.
func AppendID(dst []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(id))
}

// CutHeader returns the identifier in the value of KeyHeader or ValueHeader, and the rest.
func CutHeader(value []byte) (i Identifier, rest []byte, ok bool) {
	if len(value) > len(i.GUID) && value[0] == 1 {
		return Identifier{GUID: GUID(value[1:])}, value[1+len(i.GUID):], true
	}
	i.ID, rest, ok = CutID(value)
	return i, rest, ok
}

var errIndexes = errors.New("invalid Protobuf message indexes after the schema ID")

// CutIndexes appends the message indexes at the start of data to dst, and returns the rest. A count of 0 means the first
// message.
func CutIndexes(dst []int, data []byte) (indexes []int, rest []byte, err error) {
	count, n := binary.Varint(data)
	if n <= 0 || count < 0 || count > indexesMax {
		return nil, nil, errIndexes
	}
	data = data[n:]
	if count == 0 {
		return append(dst, 0), data, nil
	}
	for range count {
		index, n := binary.Varint(data)
		if n <= 0 || index < 0 || index > TextMax {
			return nil, nil, errIndexes
		}
		dst, data = append(dst, int(index)), data[n:]
	}
	return dst, data, nil
}

// AppendIndexes is the inverse of CutIndexes.
func AppendIndexes(dst []byte, indexes []int) []byte {
	if len(indexes) == 1 && indexes[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, index := range indexes {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}
