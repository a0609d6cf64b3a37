package decode

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A record is rejected if its entries, and the bytes that are copied or scanned again, exceed protoMemoryMax.
const (
	protoMemoryMax = 64 << 20
	protoEntryCost = 64 // with the spare capacity of the slice, and the work of sorting

	unknownRank = math.MaxInt32
)

var errTooManyValues = fmt.Errorf("decoding would need more than %d MiB of memory", protoMemoryMax>>20)

// A protoEntry is one tag with its value in the encoding of a message. A field may have any number of entries.
type protoEntry struct {
	rank       int32 // of the field, or unknownRank
	number     protowire.Number
	wire       protowire.Type
	start, end uint32 // of the value, without its length or its end tag
}

// protoEntries are entries of one message, sorted by rank and then by position.
type protoEntries struct {
	data []byte // the message
	list []protoEntry
}

func (m *protoEntries) value(i int) []byte { return m.data[m.list[i].start:m.list[i].end] }

// cut returns the leading entries that have a rank, and removes them from m.
func (m *protoEntries) cut(rank int32) protoEntries {
	n := 0
	for n < len(m.list) && m.list[n].rank == rank {
		n++
	}
	first := protoEntries{m.data, m.list[:n]}
	m.list = m.list[n:]
	return first
}

// cutLast is cut for a singular scalar field, and returns the value of its last entry, or nil.
func (m *protoEntries) cutLast(rank int32) (value []byte) {
	for ; len(m.list) > 0 && m.list[0].rank == rank; m.list = m.list[1:] {
		value = m.value(0)
	}
	return value
}

func (m *protoEntries) hasUnknown() bool {
	return len(m.list) > 0 && m.list[len(m.list)-1].rank == unknownRank
}

// charge subtracts from the record's memory, and reports whether decoding may continue.
func (r *protoReader) charge(size int) bool {
	if r.memory -= int64(size); r.memory < 0 {
		r.Fail(errTooManyValues)
	}
	return r.Err() == nil
}

// scan pushes the entries of a message on r.stack, and returns them. It returns none after an error.
func (r *protoReader) scan(p *protoPlan, data []byte) protoEntries {
	first, sorted := len(r.stack), true
	r.charge(protoEntryCost) // for the message itself
	for pos, rank := 0, int32(0); pos < len(data) && r.charge(protoEntryCost); {
		r.stack = append(r.stack, protoEntry{rank: unknownRank})
		e := &r.stack[len(r.stack)-1]
		if pos = r.readEntry(e, data, pos); pos < 0 {
			break
		}
		if f := r.schema.file.field(p, e.number); f != nil && f.accepts(e.wire) {
			e.rank = f.rank
		}
		sorted, rank = sorted && e.rank >= rank, e.rank
	}
	if r.Err() != nil {
		return protoEntries{}
	}
	list := r.stack[first:]
	if p.oneofs > 0 {
		list = dropReplaced(p, list)
	}
	if !sorted {
		slices.SortFunc(list, func(a, b protoEntry) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.start, b.start)) })
	}
	return protoEntries{data, list}
}

// readEntry reads the entry at a position, and returns the position after it, or -1 if the entry is invalid.
func (r *protoReader) readEntry(e *protoEntry, data []byte, pos int) (next int) {
	tag, size := protowire.ConsumeVarint(data[pos:])
	number, wire := protowire.DecodeTag(tag)
	if size < 0 || !number.IsValid() {
		r.Fail(errors.New("invalid field tag"))
		return -1
	}
	pos += size
	start, value := pos, data[pos:]
	switch wire {
	case protowire.VarintType, protowire.Fixed32Type, protowire.Fixed64Type:
		_, size = wireNumber(wire, value)
		value = value[:max(size, 0)]
	case protowire.BytesType:
		value, size = protowire.ConsumeBytes(value)
		start += size - len(value)
	case protowire.StartGroupType:
		value, size = protowire.ConsumeGroup(number, value)
		r.charge(len(value))
	case protowire.EndGroupType:
		r.Fail(fmt.Errorf("unexpected end of group %d", number))
		return -1
	default:
		size = -1
	}
	if size < 0 {
		r.Fail(fmt.Errorf("field %d is truncated or invalid", number))
		return -1
	}
	e.number, e.wire, e.start, e.end = number, wire, uint32(start), uint32(start+len(value))
	return pos + size
}

// dropReplaced removes the entries of a oneof that precede an entry of another of its fields. list is in the order of the
// data.
func dropReplaced(p *protoPlan, list []protoEntry) []protoEntry {
	const none, replaced = 0, -1
	current := make([]protowire.Number, p.oneofs) // the field whose entries still count, seen from the end
	kept := len(list)
	for _, e := range slices.Backward(list) {
		if int(e.rank) < len(p.fields) && p.fields[e.rank].oneof >= 0 {
			field := &current[p.fields[e.rank].oneof]
			if *field != none && *field != e.number {
				*field = replaced
				continue
			}
			*field = e.number
		}
		kept--
		list[kept] = e
	}
	return list[kept:]
}

// merged returns the encoding of a singular message field. Protobuf merges its entries, as if they were concatenated.
func (r *protoReader) merged(m protoEntries) []byte {
	if len(m.list) == 1 {
		return m.value(0)
	}
	size := 0
	for i := range m.list {
		size += len(m.value(i))
	}
	if !r.charge(size) {
		return nil
	}
	data := make([]byte, 0, size)
	for i := range m.list {
		data = append(data, m.value(i)...)
	}
	return data
}

// wireNumber returns the bits of a varint or a fixed number, and its size, which is negative if data is too short. The
// bits are 0 then, which is also the value of an absent field.
func wireNumber(wire protowire.Type, data []byte) (bits uint64, size int) {
	switch wire {
	case protowire.Fixed32Type:
		v, size := protowire.ConsumeFixed32(data)
		return uint64(v), size
	case protowire.Fixed64Type:
		return protowire.ConsumeFixed64(data)
	}
	return protowire.ConsumeVarint(data)
}
