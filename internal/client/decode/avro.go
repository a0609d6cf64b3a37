package decode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

var errTruncated = errors.New("the data ends inside a value")

// An avroReader reads Avro's binary encoding in one pass.
//
// No Avro library is used, because their decoders build Go values without a limit on their total size, and a few
// bytes can declare millions of them. Here, the limits of the builder also limit the time.
type avroReader struct {
	*typed.Builder
	data []byte // not yet read
}

// readAvro starts b, and adds the value that all of data encodes.
func readAvro(b *typed.Builder, t *avro.Type, data []byte) {
	b.Start(len(data))
	r := avroReader{b, data}
	r.value(t, "")
	if err := b.Err(); err != nil {
		b.Start(0)
		b.Fail(fmt.Errorf("at byte %d: %w", len(data)-len(r.data), err))
	} else if len(r.data) > 0 {
		b.Fail(fmt.Errorf("%d unexpected bytes after the value", len(r.data)))
	}
}

// readAvroPayload is readAvro for the data after a schema ID. Confluent's serializer writes top-level bytes without a length.
func readAvroPayload(b *typed.Builder, t *avro.Type, payload []byte) {
	if t.Kind != avro.Bytes {
		readAvro(b, t, payload)
		return
	}
	b.Start(len(payload))
	b.Bytes(payload)
}

func (r *avroReader) long() int64 {
	v, n := binary.Varint(r.data)
	switch {
	case n == 0:
		r.Fail(errTruncated)
	case n < 0:
		r.Fail(errors.New("an integer has more than 64 bits"))
	default:
		r.data = r.data[n:]
	}
	return v
}

// take returns the next size bytes, or nil after an error.
func (r *avroReader) take(size int64) []byte {
	if size < 0 {
		r.Fail(fmt.Errorf("negative length %d", size))
	} else if size > int64(len(r.data)) {
		r.Fail(errTruncated)
	}
	if r.Err() != nil {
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
		r.Fail(fmt.Errorf("%s index %d is out of range", what, i))
	}
	return int(i), r.Err() == nil
}

// value reads a value. label is the name of its branch in a union, or "" if it needs none.
func (r *avroReader) value(t *avro.Type, label string) {
	switch t.Kind {
	case avro.Union:
		if i, ok := r.index("union", len(t.Types)); ok {
			r.value(t.Types[i], t.Names[i])
		}
	case avro.Record:
		r.record(t, label)
	case avro.Array:
		r.blocks(t, r.Begin(typed.Array))
	case avro.Map:
		r.blocks(t, r.Begin(typed.Object))
	default:
		v := r.scalar(t)
		if label != "" {
			r.MarkBranch(v, label)
		}
	}
}

// record reads a record. The label becomes a member, so that the paths of the fields do not depend on it.
func (r *avroReader) record(t *avro.Type, label string) {
	v := r.Begin(typed.Object)
	if label != "" && r.Name(typed.TypeMember) {
		r.Enum(label)
	}
	for i := 0; i < len(t.Names) && r.Name(t.Names[i]); i++ {
		r.value(t.Types[i], "")
	}
	r.End(v)
	if t.Name == variableScaleDecimal {
		markVariableScaleDecimal(r.Builder, v)
	}
}

func (r *avroReader) scalar(t *avro.Type) typed.Value {
	switch t.Kind {
	case avro.Null:
		return r.Null()
	case avro.Boolean:
		if v := r.take(1); len(v) > 0 {
			if v[0] > 1 {
				r.Fail(fmt.Errorf("invalid boolean %d", v[0]))
			}
			return r.Bool(v[0] == 1)
		}
	case avro.Int, avro.Long:
		return r.integer(t)
	case avro.Float:
		if v := r.take(4); len(v) > 0 {
			return r.Float32(math.Float32frombits(binary.LittleEndian.Uint32(v)))
		}
	case avro.Double:
		if v := r.take(8); len(v) > 0 {
			return r.Float64(math.Float64frombits(binary.LittleEndian.Uint64(v)))
		}
	case avro.String:
		return r.Text(r.take(r.long()))
	case avro.Bytes:
		return r.binary(t, r.take(r.long()))
	case avro.Fixed:
		return r.binary(t, r.take(int64(t.Size)))
	case avro.Enum:
		if i, ok := r.index("enum", len(t.Names)); ok {
			return r.Enum(t.Names[i])
		}
	}
	return typed.Value{}
}

func (r *avroReader) integer(t *avro.Type) typed.Value {
	n := r.long()
	if t.Kind == avro.Int && n != int64(int32(n)) {
		r.Fail(fmt.Errorf("%d is out of range for an int", n))
	}
	v := r.Int(n)
	if t.Logical != "" { // the logical types of integers are all times
		unit, _ := timeType(t.Logical)
		markTime(r.Builder, v, unit)
	}
	return v
}

// binary adds a value of type bytes or fixed.
func (r *avroReader) binary(t *avro.Type, data []byte) typed.Value {
	switch {
	case t.Logical == "decimal":
		return r.Decimal(data, t.Scale)
	case t.Logical == "uuid" && len(data) == 16:
		return r.Text(uuidText(data))
	}
	v := r.Bytes(data)
	switch t.Logical {
	case connectDecimal:
		r.MarkDecimal(v, data, t.Scale)
	case "big-decimal": // the unscaled value as bytes, and the scale as an int
		inner := avroReader{new(typed.Builder), data}
		if unscaled, scale := inner.take(inner.long()), inner.long(); inner.Err() == nil && len(inner.data) == 0 && scale == int64(int32(scale)) {
			r.MarkDecimal(v, unscaled, scale)
		}
	}
	return v
}

// blocks reads the elements of an array or a map, and ends the container.
func (r *avroReader) blocks(t *avro.Type, container typed.Value) {
	for count := r.long(); count != 0 && r.Err() == nil; count = r.long() {
		if count < 0 { // the block's size in bytes follows
			count = -count
			r.long()
		}
		if count < 0 || count > math.MaxInt32 {
			r.Fail(fmt.Errorf("a block declares %d elements, which is too many", uint64(count)))
		}
		for ; count > 0 && r.Err() == nil; count-- {
			if t.Kind == avro.Map {
				r.Key(r.take(r.long()))
			}
			r.value(t.Types[0], "")
		}
	}
	r.End(container)
}
