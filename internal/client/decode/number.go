package decode

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// integer returns the decoder of a big-endian integer of size bytes. Size 0 accepts 1, 2, 4 or 8 bytes.
func integer(size int, signed bool) func([]byte) Value {
	return func(data []byte) Value {
		n := len(data)
		if size == 0 && n != 1 && n != 2 && n != 4 && n != 8 {
			return failed(data, fmt.Errorf("an integer has 1, 2, 4 or 8 bytes, not %d", n))
		}
		if size != 0 && n != size {
			return failed(data, fmt.Errorf("a %d-bit integer has %d bytes, not %d", 8*size, size, n))
		}
		var v uint64
		for _, b := range data {
			v = v<<8 | uint64(b)
		}
		if !signed {
			return Value{Format: "int", JSON: strconv.AppendUint(nil, v, 10)}
		}
		unused := 64 - 8*n
		return Value{Format: "int", JSON: strconv.AppendInt(nil, int64(v)<<unused>>unused, 10)}
	}
}

func decodeFloat(data []byte) Value {
	if len(data) != 4 {
		return failed(data, fmt.Errorf("a float has 4 bytes, not %d", len(data)))
	}
	return Value{Format: "float", JSON: appendFloat(nil, float64(math.Float32frombits(binary.BigEndian.Uint32(data))), 32)}
}

func decodeDouble(data []byte) Value {
	if len(data) != 8 {
		return failed(data, fmt.Errorf("a double has 8 bytes, not %d", len(data)))
	}
	return Value{Format: "double", JSON: appendFloat(nil, math.Float64frombits(binary.BigEndian.Uint64(data)), 64)}
}

// decodeUUID accepts 16 bytes, or the 36 characters that Kafka's UUIDSerializer writes.
func decodeUUID(data []byte) Value {
	switch len(data) {
	case 16:
		return Value{Format: "uuid", JSON: appendUUID(nil, data)}
	case 36:
		if id, err := hex.DecodeString(strings.ReplaceAll(string(data), "-", "")); err == nil && len(id) == 16 {
			if quoted := appendUUID(nil, id); strings.EqualFold(string(quoted[1:37]), string(data)) {
				return Value{Format: "uuid", JSON: quoted}
			}
		}
	}
	return failed(data, fmt.Errorf("a UUID has 16 bytes, or 36 characters in groups of 8-4-4-4-12; found %d other bytes", len(data)))
}

// appendUUID appends 16 bytes as a JSON string.
func appendUUID(dst, id []byte) []byte {
	return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}
