package record

import (
	"errors"
	"math"
	"testing"
)

func TestTrustCompressed(t *testing.T) {
	const now = 1_000_000
	build := func(codec Codec, timestamps ...int64) Batch {
		b := NewBuilder(BuilderOptions{Codec: codec})
		for i, ms := range timestamps {
			if err := b.Append(Record{Offset: int64(i), Timestamp: ms, Key: []byte("k"), Value: []byte("value")}); err != nil {
				t.Fatal(err)
			}
		}
		return b.Build()
	}
	garbled := func(b Batch) Batch {
		for i := HeaderSize; i < len(b); i++ {
			b[i] = 0xff
		}
		b.setCRC()
		return b
	}
	// f checks a batch. A maxTimestamp of 0 means that it must be rejected.
	f := func(name string, b Batch, change func(*ValidateOptions), maxTimestamp int64) {
		t.Helper()
		o := ValidateOptions{Magic: 2, Now: now, TargetCodec: AsProduced, BeforeMaxMs: math.MaxInt64, AfterMaxMs: 1000, TrustCompressed: true}
		if change != nil {
			change(&o)
		}
		v, err := Validate(b, &o)
		if v.MaxTimestamp != maxTimestamp || (err != nil) != (maxTimestamp == 0) || err == nil && Batch(v.Set).Verify() != nil {
			t.Errorf("%s: got the maximum timestamp %d and %v, want %d", name, v.MaxTimestamp, err, maxTimestamp)
		}
	}
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		f("records are not read", garbled(build(codec, 5, 9)), nil, 9)
		f("without the option", garbled(build(codec, 5, 9)), func(o *ValidateOptions) { o.TrustCompressed = false }, 0)
	}
	f("uncompressed", garbled(build(None, 5, 9)), nil, 0)
	f("compacted", garbled(build(LZ4, 5, 9)), func(o *ValidateOptions) { o.Compacted = true }, 0)
	f("recompressed", garbled(build(LZ4, 5, 9)), func(o *ValidateOptions) { o.TargetCodec = Gzip }, 0)
	f("converted", garbled(build(LZ4, 5, 9)), func(o *ValidateOptions) { o.Magic = 1 }, 0)
	f("from a coordinator", garbled(build(LZ4, 5, 9)), func(o *ValidateOptions) { o.Origin = Coordinator }, 0)
	f("LogAppendTime", garbled(build(LZ4, 5, 9)), func(o *ValidateOptions) { o.TimestampType = LogAppendTime }, now)
	f("too new", build(LZ4, 5, now+1001), nil, 0)
	f("too old", build(LZ4, 5, now), func(o *ValidateOptions) { o.BeforeMaxMs = 1000 }, 0)
	for _, unset := range []int64{-1, 0} {
		b := build(LZ4, 5, 9)
		b.SetMaxTimestamp(CreateTime, unset)
		f("the client has left the maximum unset", b, nil, 9)
	}

	flipped := build(LZ4, 5, 9)
	flipped[len(flipped)-1] ^= 1
	if _, err := Validate(flipped, &ValidateOptions{Magic: 2, Now: now, TargetCodec: AsProduced, BeforeMaxMs: now, TrustCompressed: true}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a wrong checksum: got %v", err)
	}
}
