package record

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

// checkOneByOne is checkRecords without the fast path.
func (v *validation) checkOneByOne(b Batch, c *cursor) error {
	for c.next() {
		if index := c.read - 1; c.offsetDelta != index {
			return invalid("record %d has offset delta %d, but offset deltas must be consecutive from 0", index, c.offsetDelta)
		}
		v.checkRecord(c.read-1, !c.key.isNull(), b.BaseTimestamp()+c.timestampDelta, b.TimestampType())
	}
	if c.err != nil {
		return c.err
	}
	return v.result()
}

// compareValidations checks that the fast path changes neither the error nor the maximum timestamp.
func compareValidations(t *testing.T, b Batch, o ValidateOptions) {
	t.Helper()
	run := func(check func(*validation, Batch, *cursor) error) string {
		v, reading := validation{o: o, maxTimestamp: -1}, o.reading(nil)
		var c cursor
		c.open(b, &reading)
		defer c.close()
		err := check(&v, b, &c)
		return fmt.Sprint(err, v.maxTimestamp, v.rejected != nil && v.rejected.Timestamp, rejectedRecords(&v))
	}
	if got, want := run((*validation).checkRecords), run((*validation).checkOneByOne); got != want {
		t.Fatalf("got %s, want %s, with %+v for\n%x", got, want, o, []byte(b))
	}
}

func rejectedRecords(v *validation) []RecordError {
	if v.rejected == nil {
		return nil
	}
	return v.rejected.Records
}

// ordinaryBatch returns a batch with consecutive offsets whose fields have varints of all lengths.
func ordinaryBatch(t testing.TB, rng *rand.Rand, codec Codec, base int64) Batch {
	b := NewBuilder(BuilderOptions{Codec: codec})
	field := func() []byte {
		if n := rng.IntN(12); n > 0 {
			return make([]byte, rng.IntN(1<<rng.IntN(4+n)))
		}
		return nil
	}
	previous, alike := Record{}, 19*rng.IntN(2)
	for i := range 1 + rng.Int64N(1<<rng.IntN(9)) {
		r := Record{Offset: i, Timestamp: base + min(i, 1)*(rng.Int64N(1<<rng.IntN(24))-50), Key: field(), Value: field()}
		if rng.IntN(5) == 0 {
			r.Headers = []Header{{Key: "h", Value: field()}}
		}
		if i > 0 && rng.IntN(20) < alike {
			r = previous
			r.Offset = i
		}
		previous = r
		if err := b.Append(r); err != nil {
			t.Fatal(err)
		}
	}
	return b.Build()
}

func TestFastValidationAgreesWithCursor(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 150 {
		const now = 1 << 40
		codec := []Codec{None, None, None, Snappy}[rng.IntN(4)]
		good := ordinaryBatch(t, rng, codec, now)
		for round := range 30 {
			o := ValidateOptions{
				Now: now, BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64,
				Compacted: rng.IntN(8) == 0, TimestampType: TimestampType(rng.IntN(2)),
			}
			b := Batch(bytes.Clone(good))
			switch round % 10 {
			case 0:
				o.BeforeMaxMs, o.AfterMaxMs = rng.Int64N(100), rng.Int64N(1<<rng.IntN(25))
			case 1:
				o.MaxRecordBytes = rng.IntN(300)
			case 2:
				b.SetMaxTimestamp(LogAppendTime, now)
			case 3: // the timestamps overflow, or include -1
				copy(b[posBaseTimestamp:], bytes.Repeat([]byte{0xff}, 8))
				b[posBaseTimestamp] >>= rng.IntN(2)
			default:
				b[HeaderSize+rng.IntN(min(len(b)-HeaderSize, 1<<rng.IntN(16)))] ^= 1 << rng.IntN(8)
			}
			compareValidations(t, b, o)
		}
	}
}

func TestFastValidationCoversUsualRecords(t *testing.T) {
	b := plain(BuilderOptions{}, 9000, 100)
	if run := skipOrdinary(b[HeaderSize:], 0, 0, b.Count(), Unlimited, false, nil); run.next != b.Count() {
		t.Errorf("the fast path stopped at record %d of %d", run.next, b.Count())
	}
}

func FuzzFastValidation(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 2))
	for added := 0; added < 10; {
		if b := ordinaryBatch(f, rng, None, 1000); len(b) < 400 {
			f.Add([]byte(b), added%2 == 0)
			added++
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, compacted bool) {
		if b, err := First(data); err == nil && !b.isMessage() && b.Codec() == None {
			compareValidations(t, b, ValidateOptions{Now: 1000, BeforeMaxMs: 500, AfterMaxMs: 1 << 30, Compacted: compacted})
		}
	})
}

func BenchmarkFastValidation(b *testing.B) {
	value, rng := make([]byte, 140), rand.New(rand.NewPCG(1, 1))
	f := func(name string, perMs int64, size func() int) {
		builder := NewBuilder(BuilderOptions{})
		for i := int64(0); builder.Size() < 128<<10; i++ {
			if err := builder.Append(Record{Offset: i, Timestamp: i / perMs, Value: value[:size()]}); err != nil {
				b.Fatal(err)
			}
		}
		set := Batch(builder.Build())
		for i, check := range []func(*validation, Batch, *cursor) error{(*validation).checkOneByOne, (*validation).checkRecords} {
			b.Run(name+[]string{"/cursor", "/fast"}[i], func(b *testing.B) {
				for b.Loop() {
					v := validation{o: ValidateOptions{AfterMaxMs: math.MaxInt64}}
					var c cursor
					c.open(set, nil)
					if check(&v, set, &c) != nil {
						b.Fatal("invalid batch")
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(set.Count()), "ns/record")
			})
		}
	}
	f("100B", 100, func() int { return 100 })
	f("100B-distinct-times", 1, func() int { return 100 })
	f("60-140B", 100, func() int { return 60 + rng.IntN(81) })
}
