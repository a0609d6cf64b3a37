package decode

import (
	"encoding/binary"
	"errors"
)

// Confluent's serializers start the data with the magic byte 0 and a big-endian schema ID of 4 bytes. For Protobuf, the
// message indexes follow. They select a message of the schema's file.
const (
	schemaHeaderSize  = 5
	messageIndexesMax = 100
)

var errMessageIndexes = errors.New("invalid Protobuf message indexes after the schema ID")

// cutSchemaID returns the schema ID and the payload, or false if data has no header. Registries assign only positive
// IDs, so a small 64-bit integer is not mistaken for a header.
func cutSchemaID(data []byte) (id int32, payload []byte, ok bool) {
	if len(data) < schemaHeaderSize || data[0] != 0 {
		return 0, nil, false
	}
	id = int32(binary.BigEndian.Uint32(data[1:]))
	return id, data[schemaHeaderSize:], id > 0
}

// cutMessageIndexes reads a count and that many indexes, all zigzag varints. A count of 0 means the first message.
func cutMessageIndexes(data []byte) (indexes []int64, payload []byte, err error) {
	count, n := binary.Varint(data)
	if n <= 0 || count < 0 || count > messageIndexesMax {
		return nil, nil, errMessageIndexes
	}
	data = data[n:]
	if count == 0 {
		return []int64{0}, data, nil
	}
	for range count {
		index, n := binary.Varint(data)
		if n <= 0 || index < 0 {
			return nil, nil, errMessageIndexes
		}
		indexes, data = append(indexes, index), data[n:]
	}
	return indexes, data, nil
}
