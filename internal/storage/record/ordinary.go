package record

import (
	"bytes"
	"encoding/binary"
	"math"
)

// This file is the fast path of validation. It only recognizes valid records of the usual form. Every other record is
// left to the cursor, which decides whether it is valid and describes what is wrong.

// An ordinaryRun is a sequence of records that skipOrdinary has checked.
type ordinaryRun struct {
	end         int   // the position after the records
	next        int32 // the index of the record at end
	least, most int64 // of the timestamp deltas
}

// skipOrdinary checks the records of p from the given position and index on, and stops before index count. It also stops
// at the first record that is invalid, incomplete, larger than sizeMax, has a varint of more than three bytes or an
// offset delta other than its index, or lacks a key although needKey is set. With a prefix, it passes only records
// without headers whose value starts with it.
func skipOrdinary(p []byte, at int, index, count int32, sizeMax int, needKey bool, prefix []byte) ordinaryRun {
	least, most := int64(math.MaxInt64), int64(math.MinInt64)
	for ; index < count && at <= len(p)-len(window{}); index++ {
		head := (*window)(p[at:])
		length, i := head.uvarint(0)
		size := i + length>>1
		if length&1 != 0 || size > len(p)-at || size > sizeMax {
			break
		}
		timestampAt := i + 1 // after the attributes
		timestamp, i := head.uvarint(timestampAt)
		offsetAt := i
		offset, i := head.uvarint(i)
		key, keyAt := head.uvarint(i)
		if timestamp == longVarint || int64(offset) != int64(index)<<1 || key&1 != 0 && (key != 1 || needKey) { // 1 is null
			break
		}
		r, valueAt := p[at:at+size], keyAt+key>>1
		lengthMask := plainValue(r, valueAt)
		if lengthMask == 0 && (valueAt >= size || !valueAndHeaders(r, valueAt)) {
			break
		}
		if prefix != nil && !valueStartsWith(r, valueAt, lengthMask, prefix) {
			break
		}
		delta := int64(timestamp>>1) ^ -int64(timestamp&1)
		least, most = min(least, delta), max(most, delta)
		next := at + size
		mayRepeat := prefix == nil && lengthMask != 0 && keyAt <= 8 && next+timestampAt < len(p)
		if mayRepeat && p[next] == head[0] && p[next+timestampAt] == head[timestampAt&15] {
			// The first byte of the offset delta has room for the rest of 64 records.
			n := countAlike(p[at:], size, offsetAt, keyAt, valueAt, lengthMask, min(63-index&63, count-index-1))
			at, index = at+int(n)*size, index+n
		}
		at += size
	}
	return ordinaryRun{at, index, least, most}
}

// plainValue checks that r[i:] is a value of less than 8 KiB and a header count of zero. It returns the mask that selects
// the value's length from the two bytes at i, or 0 if the check fails.
func plainValue(r []byte, i int) (lengthMask uint16) {
	if i+1 >= len(r) || r[len(r)-1] != 0 {
		return 0
	}
	length, rest := int(r[i]), len(r)-i-2
	lengthMask = 0xff
	if length >= 0x80 {
		length, rest, lengthMask = length+int(r[i+1])<<7-0x80, rest-1, 0xffff
	}
	if length != rest<<1 || length >= 1<<14 {
		return 0
	}
	return lengthMask
}

// valueStartsWith reports whether plainValue has accepted the value at r[i:], and whether that starts with prefix.
func valueStartsWith(r []byte, i int, lengthMask uint16, prefix []byte) bool {
	lengthSize := 1 + int(lengthMask>>15)
	return lengthMask != 0 && bytes.HasPrefix(r[i+lengthSize:len(r)-1], prefix)
}

// countAlike counts the records, up to limit, that follow the valid record at the start of p and differ from it only in
// the contents of key and value, and in an offset delta that counts up in its first byte. Such records are valid too,
// and have the same timestamp. The other arguments describe the first record, which has no headers.
func countAlike(p []byte, size, offsetAt, keyAt, valueAt int, lengthMask uint16, limit int32) (n int32) {
	mask, step := lowBytes(keyAt), uint64(2)<<(8*offsetAt)
	head, length := binary.LittleEndian.Uint64(p), binary.LittleEndian.Uint16(p[valueAt:])
	for at := size; n < limit && at+max(size, 8) <= len(p); at += size {
		head += step
		if (binary.LittleEndian.Uint64(p[at:])^head)&mask != 0 || (binary.LittleEndian.Uint16(p[at+valueAt:])^length)&lengthMask != 0 || p[at+size-1] != 0 {
			break
		}
		n++
	}
	return n
}

// A window is the start of a record. It holds the attributes and four varints of three bytes.
type window [16]byte

// longVarint stands for a varint of more than three bytes. It is odd and not 1, so it is no valid length or index.
const longVarint = 1<<21 + 1

// uvarint returns the varint at i without zigzag decoding, and the position after it. The masks only spare the bounds
// checks.
func (w *window) uvarint(i int) (v, next int) {
	if v = int(w[i&15]); v < 0x80 {
		return v, i + 1
	}
	if v += int(w[(i+1)&15])<<7 - 0x80; v < 1<<14 {
		return v, i + 2
	}
	if v += int(w[(i+2)&15])<<14 - 1<<14; v >= 1<<21 {
		v = longVarint
	}
	return v, i + 3
}

// passOrdinary moves the cursor past the ordinary records at its position. It returns false, and does not move the
// cursor, if one of their timestamps needs the checks of checkRecord.
func (v *validation) passOrdinary(c *cursor, baseTimestamp int64, prefix []byte) bool {
	o := &v.o
	run := skipOrdinary(c.records, c.pos, c.read, c.count, c.maxRecord, o.Compacted, prefix)
	if run.next == c.read {
		return true
	}
	first, last := baseTimestamp+run.least, baseTimestamp+run.most
	if first > last || o.TimestampType == CreateTime && (first < o.Now-o.BeforeMaxMs || last > o.latest()) {
		return false
	}
	v.maxTimestamp = max(v.maxTimestamp, last)
	c.pos, c.read = run.end, run.next
	return true
}
