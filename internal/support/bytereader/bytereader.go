// Package bytereader reads integers and byte strings from bytes that may be truncated or corrupt. The caller reads all
// fields first, and checks for a failure once.
package bytereader

import "encoding/binary"

// A Reader consumes values from a slice. After a failure it is empty, and returns only zeros.
type Reader struct {
	rest   []byte
	failed bool
}

// New returns a Reader of b.
func New(b []byte) Reader { return Reader{rest: b} }

// Failed reports whether a value was incomplete or out of range, or Fail was called.
func (r *Reader) Failed() bool { return r.failed }

// Fail records that the caller has found an invalid value.
func (r *Reader) Fail() { *r = Reader{failed: true} }

// Rest returns the bytes that have not been read.
func (r *Reader) Rest() []byte { return r.rest }

// Take returns the next n bytes without copying them, or nil after a failure.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.Fail()
		return nil
	}
	head := r.rest[:n:n]
	r.rest = r.rest[n:]
	return head
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Int32 reads a big-endian integer.
func (r *Reader) Int32() int32 {
	if b := r.Take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Int64 reads a big-endian integer.
func (r *Reader) Int64() int64 {
	if b := r.Take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// UUID reads 16 bytes.
func (r *Reader) UUID() (id [16]byte) {
	copy(id[:], r.Take(uint64(len(id))))
	return id
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.rest = r.rest[size:]
	return v
}

// UvarintUpTo reads an unsigned varint, and fails if it is above limit.
func (r *Reader) UvarintUpTo(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Fail()
		return 0
	}
	return v
}

// Count reads a number of elements as an unsigned varint. It fails unless that many elements of sizeMin bytes could follow,
// so that the caller can allocate them.
func (r *Reader) Count(sizeMin int) int { return int(r.UvarintUpTo(uint64(len(r.rest) / sizeMin))) }

// Varint reads a signed varint in zigzag encoding.
func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}
