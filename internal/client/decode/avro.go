package decode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

var errTruncated = errors.New("the data ends inside a value")

// An avroReader converts Avro's binary encoding to JSON in one pass.
//
// The Avro library's decoder is not used, because it builds Go values without a limit on their total size, and a few
// bytes can declare millions of them. Here, every value adds output, so the limits of jsonWriter also limit the time.
type avroReader struct {
	jsonWriter
	data []byte // not yet read
}

// toJSON decodes all of data. A union is shown as its value, bytes as base64, a decimal as a number, and dates and times
// as their underlying integers.
func (t *avroType) toJSON(data []byte) ([]byte, error) {
	r := avroReader{jsonWriter: newJSONWriter(len(data)), data: data}
	r.value(t)
	if r.err == nil && len(r.data) > 0 {
		return nil, fmt.Errorf("%d unexpected bytes after the value", len(r.data))
	}
	out, err := r.result()
	if err != nil {
		return nil, fmt.Errorf("at byte %d: %w", len(data)-len(r.data), err)
	}
	return out, nil
}

func (r *avroReader) long() int64 {
	v, n := binary.Varint(r.data)
	switch {
	case n == 0:
		r.fail(errTruncated)
	case n < 0:
		r.fail(errors.New("an integer has more than 64 bits"))
	default:
		r.data = r.data[n:]
	}
	return v
}

// take returns the next size bytes, or nil after an error.
func (r *avroReader) take(size int64) []byte {
	if size < 0 {
		r.fail(fmt.Errorf("negative length %d", size))
	} else if size > int64(len(r.data)) {
		r.fail(errTruncated)
	}
	if r.err != nil {
		return nil
	}
	v := r.data[:size]
	r.data = r.data[size:]
	return v
}

// index reads the index of an enum symbol or a union branch.
func (r *avroReader) index(what string, count int) (int, bool) {
	i := r.long()
	if i < 0 || i >= int64(count) {
		r.fail(fmt.Errorf("%s index %d is out of range", what, i))
	}
	return int(i), r.err == nil
}

func (r *avroReader) value(t *avroType) {
	switch t.kind {
	case "null":
		r.raw("null")
	case "boolean":
		v := r.take(1)
		if r.err == nil {
			if v[0] > 1 {
				r.fail(fmt.Errorf("invalid boolean %d", v[0]))
			}
			r.bool(v[0] == 1)
		}
	case "int", "long":
		v := r.long()
		if t.kind == "int" && v != int64(int32(v)) {
			r.fail(fmt.Errorf("%d is out of range for an int", v))
		}
		r.int(v)
	case "float":
		v := r.take(4)
		if r.err == nil {
			r.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(v))), 32)
		}
	case "double":
		v := r.take(8)
		if r.err == nil {
			r.float(math.Float64frombits(binary.LittleEndian.Uint64(v)), 64)
		}
	case "string":
		r.string(r.take(r.long()))
	case "bytes":
		r.binary(t, r.take(r.long()))
	case "fixed":
		r.binary(t, r.take(int64(t.size)))
	case "enum":
		if i, ok := r.index("enum", len(t.names)); ok {
			r.string([]byte(t.names[i]))
		}
	case "union":
		if i, ok := r.index("union", len(t.types)); ok {
			r.value(t.types[i])
		}
	case "record":
		r.open('{')
		for i := 0; i < len(t.names) && r.member(t.names[i]); i++ {
			r.value(t.types[i])
		}
		r.close('}')
	case "array":
		r.open('[')
		r.blocks(t)
		r.close(']')
	case "map":
		r.open('{')
		r.blocks(t)
		r.close('}')
	}
}

// binary writes a value of type bytes or fixed.
func (r *avroReader) binary(t *avroType, v []byte) {
	switch {
	case t.logical == "decimal":
		r.decimal(v, int64(t.scale))
	case t.logical == "uuid" && len(v) == 16:
		r.out = appendUUID(r.out, v)
	default:
		r.bytes(v)
	}
}

// blocks reads the elements of an array or a map.
func (r *avroReader) blocks(t *avroType) {
	for r.err == nil {
		count := r.long()
		if count == 0 {
			return
		}
		if count < 0 { // the block's size in bytes follows
			count = -count
			r.long()
		}
		if count < 0 || count > int64(r.limit) {
			r.fail(fmt.Errorf("a block declares %d elements, which is too many", uint64(count)))
		}
		for ; count > 0 && r.next(); count-- {
			if t.kind == "map" {
				r.string(r.take(r.long()))
				r.raw(":")
			}
			r.value(t.types[0])
		}
	}
}
