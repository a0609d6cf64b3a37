package bytereader

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"
)

type values struct {
	b     byte
	i32   int32
	i64   int64
	id    [16]byte
	least int64
	most  uint64
	text  string
}

func read(r *Reader) values {
	return values{r.Byte(), r.Int32(), r.Int64(), r.UUID(), r.Varint(), r.Uvarint(), string(r.Take(uint64(r.Count(1))))}
}

func TestEveryTruncationFails(t *testing.T) {
	want := values{7, -2, -3, [16]byte{15: 1}, math.MinInt64, math.MaxUint64, "abc"}
	data, _ := binary.Append([]byte{want.b}, binary.BigEndian, want.i32)
	data, _ = binary.Append(data, binary.BigEndian, want.i64)
	data = binary.AppendVarint(append(data, want.id[:]...), want.least)
	data = append(binary.AppendUvarint(data, want.most), "\x03abc"...)
	r := New(data)
	if got := read(&r); got != want || r.Failed() || len(r.Rest()) > 0 {
		t.Errorf("got %v and %v, want %v", got, r, want)
	}
	for n := range data {
		r := New(data[:n])
		read(&r)
		if !r.Failed() || read(&r) != (values{}) {
			t.Errorf("%d of %d bytes: got no failure, or values after it", n, len(data))
		}
	}
}

func TestNumbersOutOfRangeFail(t *testing.T) {
	f := func(data []byte, read func(*Reader) uint64) {
		t.Helper()
		r := New(data)
		if got := read(&r); got != 0 || !r.Failed() {
			t.Errorf("%x: got %d, want a failure", data, got)
		}
	}
	f(bytes.Repeat([]byte{0xff}, 11), (*Reader).Uvarint)
	f([]byte{5}, func(r *Reader) uint64 { return r.UvarintUpTo(4) })
	f([]byte{2, 0, 0, 0, 0}, func(r *Reader) uint64 { return uint64(r.Count(4)) })
}
