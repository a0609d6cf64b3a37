package decode

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"uuid"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// integer returns the decoder of a big-endian integer of size bytes. Size 0 accepts 1, 2, 4 or 8 bytes.
func integer(size int, signed bool) func(*typed.Builder, []byte) Result {
	return func(b *typed.Builder, data []byte) Result {
		n := len(data)
		if size == 0 && n != 1 && n != 2 && n != 4 && n != 8 {
			return failed(b, data, fmt.Errorf("an integer has 1, 2, 4 or 8 bytes, not %d", n))
		}
		if size != 0 && n != size {
			return failed(b, data, fmt.Errorf("a %d-bit integer has %d bytes, not %d", 8*size, size, n))
		}
		var v uint64
		for _, c := range data {
			v = v<<8 | uint64(c)
		}
		b.Start(n)
		if !signed {
			return Result{Format: "int", Value: b.Uint(v)}
		}
		unused := 64 - 8*n
		return Result{Format: "int", Value: b.Int(int64(v) << unused >> unused)}
	}
}

func decodeFloat(b *typed.Builder, data []byte) Result {
	if len(data) != 4 {
		return failed(b, data, fmt.Errorf("a float has 4 bytes, not %d", len(data)))
	}
	b.Start(len(data))
	return Result{Format: "float", Value: b.Float32(math.Float32frombits(binary.BigEndian.Uint32(data)))}
}

func decodeDouble(b *typed.Builder, data []byte) Result {
	if len(data) != 8 {
		return failed(b, data, fmt.Errorf("a double has 8 bytes, not %d", len(data)))
	}
	b.Start(len(data))
	return Result{Format: "double", Value: b.Float64(math.Float64frombits(binary.BigEndian.Uint64(data)))}
}

// decodeUUID accepts 16 bytes, or the 36 characters that Kafka's UUIDSerializer writes.
func decodeUUID(b *typed.Builder, data []byte) Result {
	switch len(data) {
	case 16:
		return Result{Format: "uuid", Value: b.Whole(typed.Text, uuidText(data))}
	case 36:
		if id, err := hex.DecodeString(strings.ReplaceAll(string(data), "-", "")); err == nil && len(id) == 16 {
			if text := uuidText(id); strings.EqualFold(string(text), string(data)) {
				return Result{Format: "uuid", Value: b.Whole(typed.Text, text)}
			}
		}
	}
	return failed(b, data, fmt.Errorf("a UUID has 16 bytes, or 36 characters in groups of 8-4-4-4-12; found %d other bytes", len(data)))
}

// uuidText formats 16 bytes.
func uuidText(id []byte) []byte {
	return []byte(uuid.UUID(id).String())
}
