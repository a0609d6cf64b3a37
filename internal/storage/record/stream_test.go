package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/gregor-kafka/gregor/internal/testkit/race"
)

// decompress fills the buffer with the whole decompressed contents of src.
func (s *scratch) decompress(src []byte, codec Codec, magic int8, limit int) error {
	st := openStream(payload{src, codec, magic}, &readOptions{maxTotal: limit})
	defer st.close()
	s.buf = s.buf[:0]
	st.read(math.MaxInt64, func(piece []byte) { s.buf = append(s.buf, piece...) })
	if st.err != io.EOF {
		return st.err
	}
	return nil
}

// readAll reads a batch with a Reader.
func readAll(b Batch) (list []Record, err error) {
	var r Reader
	r.Open(b)
	defer r.Close()
	for r.Next() {
		list = append(list, Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key.Bytes()), Value: bytes.Clone(r.Value.Bytes())})
	}
	return list, r.Err()
}

// withPayload returns a batch with the header of b and other compressed records.
func withPayload(b Batch, codec Codec, payload []byte) Batch {
	b = slices.Concat(b[:HeaderSize], payload)
	binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-LogOverhead))
	b[posAttributes+1] = b[posAttributes+1]&^attrCodec | byte(codec)
	b.setCRC()
	return b
}

// zstdWithWindow compresses like a streaming producer: one frame that declares a window and no content size.
func zstdWithWindow(t *testing.T, data []byte, windowLog int) []byte {
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20), zstd.WithEncoderConcurrency(1))
	if err == nil {
		_, err = w.Write(data)
	}
	if err = errors.Join(err, w.Flush(), w.Close()); err != nil {
		t.Fatal(err)
	}
	out.Bytes()[5] = byte(windowLog-10) << 3
	return out.Bytes()
}

// encodings returns an uncompressed batch in all the ways that clients compress it.
func encodings(t *testing.T, b Batch) map[string]Batch {
	data := b[HeaderSize:]
	var large bytes.Buffer
	w := lz4.NewWriter(&large) // blocks of 4 MiB
	if _, err := w.Write(data); errors.Join(err, w.Close()) != nil {
		t.Fatal("cannot compress with LZ4")
	}
	return map[string]Batch{
		"gzip":              withPayload(b, Gzip, compress(nil, data, Gzip, 1, 2)),
		"xerial":            withPayload(b, Snappy, compress(nil, data, Snappy, 0, 2)),
		"raw snappy":        withPayload(b, Snappy, s2.EncodeSnappy(nil, data)),
		"lz4":               withPayload(b, LZ4, compress(nil, data, LZ4, 0, 2)),
		"lz4, large blocks": withPayload(b, LZ4, large.Bytes()),
		"zstd":              withPayload(b, Zstd, zstdWithWindow(t, data, 21)),
		"zstd, 128 MiB":     withPayload(b, Zstd, zstdWithWindow(t, data, 27)),
		"zstd, two frames":  withPayload(b, Zstd, compress(compress(nil, data[:len(data)/9], Zstd, 1, 2), data[len(data)/9:], Zstd, 1, 2)),
	}
}

// pattern returns n compressible bytes in which a shifted or missing piece is noticed.
func pattern(seed, n int) []byte {
	p := make([]byte, n)
	for i := 0; i+8 <= n; i += 509 {
		binary.BigEndian.PutUint32(p[i:], uint32(seed*7919+i))
	}
	return p
}

// mixedRecords are small records across several pieces, and records around and above the size that a stream holds.
func mixedRecords() []Record {
	version := Header{Key: "v", Value: binary.BigEndian.AppendUint64(nil, 42)}
	records := []Record{
		{Key: []byte("large value"), Value: pattern(1, heldRecordMax+5), Headers: []Header{{Key: "v"}, version, {Key: "vv", Value: make([]byte, 8)}}},
		{Key: pattern(2, heldRecordMax+100)},
		{Key: []byte{}, Value: []byte{}, Headers: []Header{version, {Key: "large", Value: pattern(3, heldRecordMax)}}},
		{Key: []byte("held"), Value: pattern(4, heldRecordMax-40), Headers: []Header{version}},
	}
	for i := range 600 {
		records = append(records, Record{Key: fmt.Append(nil, i), Value: pattern(i, 3*i)})
	}
	records = append(records, Record{Value: pattern(5, heldRecordMax+1)})
	for i := range records {
		records[i].Offset, records[i].Timestamp = int64(i), T-int64(i%7)
	}
	return records
}

func sameRecords(t *testing.T, name string, got, want []Record) {
	t.Helper()
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	if !slices.EqualFunc(got, want, func(a, b Record) bool { return a.Offset == b.Offset && same(a.Key, b.Key) && same(a.Value, b.Value) }) {
		t.Errorf("%s: got %d records that differ from the %d expected", name, len(got), len(want))
	}
}

func recordsOfSet(t *testing.T, set []byte) (list []Record) {
	t.Helper()
	for b, err := range Batches(set) {
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, mustRecords(t, b)...)
	}
	return list
}

func unlimited(o *ValidateOptions) { o.MaxDecompressed, o.MaxMessageBytes = Unlimited, 0 }

// A stream gives the same results as the uncompressed batch, for every encoding and every user of streams.
func TestStreamsMatchUncompressedBatch(t *testing.T) {
	if race.Enabled {
		t.Skip("it has one goroutine, and the race detector makes large batches slow")
	}
	want := mixedRecords()
	whole := bytesOf(t, BuilderOptions{}, want...)
	keep := make([]bool, len(want))
	for i := range keep {
		keep[i] = i%3 != 1 || i == 1
	}
	retained, err := AppendRetained(nil, whole, whole[HeaderSize:], keep, RetainOptions{DeleteHorizon: T + 5})
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range encodings(t, whole) {
		if err := CheckRecords(b, Unlimited); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got := mustRecords(t, b); !bytes.Equal(bytesOf(t, BuilderOptions{}, got...), whole) {
			t.Errorf("%s: Records yields other records", name)
		}
		if v, err := Validate(b, options(unlimited, to(None))); err != nil || !bytes.Equal(v.Set, whole) {
			t.Errorf("%s: decompressed to another batch, %v", name, err)
		}
		filtered, err := AppendFiltered([]byte("x"), b, keep, RetainOptions{DeleteHorizon: T + 5, Level: 1})
		if err != nil {
			t.Fatal(name, err)
		}
		got := Batch(filtered[1:])
		data, err := AppendRecords(nil, got, 0)
		if err != nil || got.Verify() != nil || got.Codec() != b.Codec() || !bytes.Equal(withPayload(got, None, data), retained) {
			t.Errorf("%s: AppendFiltered differs from AppendRetained, %v", name, err)
		}
	}
}

func TestInt64Header(t *testing.T) {
	var r Reader
	r.Open(bytesOf(t, BuilderOptions{Codec: LZ4}, mixedRecords()[:5]...))
	defer r.Close()
	for _, want := range []int64{42, 0, 42, 42, 0} {
		if !r.Next() {
			t.Fatal(r.Err())
		}
		if got, ok := r.Int64Header("v"); got != want || ok != (want != 0) {
			t.Errorf("offset %d: got %d, %v, want %d", r.Offset, got, ok, want)
		}
	}
}

// Large messages survive conversion to both old formats, validation there, and conversion back.
func TestLargeMessages(t *testing.T) {
	want := mixedRecords()
	for _, codec := range []Codec{Snappy, LZ4} {
		for magic := range int8(2) {
			name := fmt.Sprintf("%v, v%d", codec, magic)
			d := DownConverter{Magic: magic}
			set, err := d.Append(nil, bytesOf(t, BuilderOptions{Codec: codec}, want...), math.MaxInt)
			if err != nil {
				t.Fatal(name, err)
			}
			sameRecords(t, name, recordsOfSet(t, set), want)
			for logMagic := range int8(3) {
				v, err := Validate(set, options(unlimited, func(o *ValidateOptions) { o.Magic = logMagic }))
				if err == nil {
					err = v.Stamp(0, 0)
				}
				if err != nil {
					t.Fatal(name, err)
				}
				sameRecords(t, fmt.Sprintf("%s to v%d", name, logMagic), recordsOfSet(t, v.Set), want)
			}
			count := 0
			for m, err := range Batch(set).Messages() {
				count++
				if err != nil || m.Verify() != nil {
					t.Fatalf("%s: message %d is invalid: %v", name, count, err)
				}
			}
			if count != len(want) {
				t.Errorf("%s: got %d messages", name, count)
			}
		}
	}
}

// A record that is too large to hold is validated as strictly as one in memory.
func TestLargeRecordsAreValidated(t *testing.T) {
	r := Record{Key: []byte("k"), Value: make([]byte, heldRecordMax+streamPiece), Headers: []Header{{Key: "h", Value: []byte("x")}}}
	batch := bytesOf(t, BuilderOptions{}, r)
	data := batch[HeaderSize:]
	rejected := 0
	check := func(name string, data []byte) {
		want := CheckRecords(withPayload(batch, None, data), 0)
		got := CheckRecords(withPayload(batch, LZ4, compress(nil, data, LZ4, 0, 2)), 0)
		if (got == nil) != (want == nil) {
			t.Errorf("%s: got %v, uncompressed %v", name, got, want)
		}
		if want != nil {
			rejected++
		}
	}
	check("truncated", data[:len(data)-1])
	check("extended", append(bytes.Clone(data), 0))
	for i := -6; i < 14; i++ {
		for _, bit := range []byte{1, 2, 4, 0x80} {
			at := (i + len(data)) % len(data)
			data[at] ^= bit
			check(fmt.Sprintf("byte %d, bit %#x", i, bit), data)
			data[at] ^= bit
		}
	}
	if rejected < 40 {
		t.Errorf("only %d changes were invalid", rejected)
	}

	builder, _ := NewSetBuilder(SetOptions{Magic: 1})
	if err := builder.Append(r); err != nil {
		t.Fatal(err)
	}
	inner := Batch(builder.Build())
	wrap := func(inner []byte) Batch {
		return builder.appendMessage(nil, 0, T, LZ4, nil, compress(nil, inner, LZ4, 0, 1))
	}
	if _, err := readAll(wrap(inner[:len(inner)-1])); !errors.Is(err, ErrInvalidRecord) {
		t.Errorf("truncated message: got %v", err)
	}
	inner[posMessageKey1+5]++ // the length of the value
	if _, err := readAll(wrap(inner)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("wrong CRC: got %v", err)
	}
	inner.setCRC()
	if _, err := readAll(wrap(inner)); !errors.Is(err, ErrInvalidRecord) {
		t.Errorf("value exceeds the message: got %v", err)
	}
}

// A payload that is truncated after a large record is an error, wherever the replay of that record stops reading ahead.
func TestTruncatedAfterLargeRecord(t *testing.T) {
	records := append([]Record{{Timestamp: T, Value: pattern(0, heldRecordMax+70_000)}}, mixedRecords()[4:604]...)
	b := bytesOf(t, BuilderOptions{Codec: Snappy}, records...)
	for cut := 1; cut < len(b)/2; cut += len(b) / 40 {
		if _, err := Validate(withPayload(b, Snappy, b[HeaderSize:len(b)-cut]), options(unlimited, to(LZ4))); !errors.Is(err, ErrInvalidRecord) {
			t.Errorf("%d bytes truncated: got %v", cut, err)
		}
	}
}

// allocatedBy returns how many bytes f allocates when it starts with empty pools.
func allocatedBy(f func()) uint64 {
	runtime.GC()
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Memory does not depend on the decompressed size of a batch or a record.
func TestMemoryOfLargeBatches(t *testing.T) {
	if race.Enabled {
		t.Skip("it has one goroutine, and the race detector makes large batches slow")
	}
	const size, limit = 32 << 20, 16 << 20
	for _, count := range []int{1, 400} {
		batches := encodings(t, bytesOf(t, BuilderOptions{}, slices.Repeat([]Record{{Timestamp: T, Value: make([]byte, size/count)}}, count)...))
		d := DownConverter{Magic: 1, MaxDecompressed: Unlimited}
		wrapper, err := d.Append(nil, batches["lz4"], math.MaxInt)
		if err != nil {
			t.Fatal(err)
		}
		batches["wrapper"] = wrapper
		f := func(name string, want error, work func() error) {
			t.Helper()
			if got := allocatedBy(func() { err = work() }); got > limit || !errors.Is(err, want) {
				t.Errorf("%d records, %s: allocated %d KiB, error %v", count, name, got>>10, err)
			}
		}
		validate := func(b Batch, o *ValidateOptions) func() error {
			o.MaxDecompressed = Unlimited
			return func() error { _, err := Validate(b, o); return err }
		}
		for name, b := range batches {
			f(name, nil, validate(b, options(unlimited)))
		}
		b := batches["lz4"]
		f("recompression", nil, validate(b, options(unlimited, to(Zstd))))
		f("to an uncompressed topic", ErrTooLarge, validate(b, options(to(None), func(o *ValidateOptions) { o.MaxMessageBytes = 1 << 20 })))
		f("down-conversion", nil, func() error { _, err := d.Append(nil, b, math.MaxInt); return err })
		f("check", nil, func() error { return CheckRecords(b, Unlimited) })
	}
	if used, _, waiting := DecompressionMemory(); used != 0 || waiting != 0 {
		t.Errorf("%d bytes are still reserved, %d operations wait", used, waiting)
	}
}

// A frame that really uses a large window is decoded, with its checksum, after the smaller window has failed.
func TestZstdFarMatches(t *testing.T) {
	block := make([]byte, 64<<10)
	rand.NewChaCha8([32]byte{}).Read(block)
	data := slices.Concat(block, make([]byte, zstdMediumWindow+1<<20), block, []byte("end"))
	w, err := zstd.NewWriter(nil, zstd.WithWindowSize(16<<20), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	frame := w.EncodeAll(data, nil)
	if len(frame) > 3*len(block)/2 {
		t.Fatalf("the encoder did not find the far match: %d bytes", len(frame))
	}
	s := new(scratch)
	if err := s.decompress(frame, Zstd, 2, 0); err != nil || !bytes.Equal(s.buf, data) {
		t.Errorf("got %d bytes, %v", len(s.buf), err)
	}
	frame[len(frame)-1]++
	if err := s.decompress(frame, Zstd, 2, 0); !errors.Is(err, zstd.ErrCRCMismatch) {
		t.Errorf("wrong checksum: got %v", err)
	}
}

// FuzzSnappyStream compares the decoder of large blocks with the library, with small pages.
func FuzzSnappyStream(f *testing.F) {
	for i, sample := range samples() {
		f.Add(s2.EncodeSnappy(nil, sample), uint8(i*37))
	}
	f.Add(s2.EncodeSnappy(nil, bytes.Repeat(pattern(1, 70_000), 2)), uint8(255))
	f.Add([]byte{9, 0, 'a', 7<<2 | 3, 1, 0, 0, 0}, uint8(2))
	f.Add([]byte{9, 0, 'a', 7<<2 | 3, 2, 0, 0, 0}, uint8(2))
	f.Add([]byte{3, 63 << 2, 255, 255, 255, 255, 'a'}, uint8(0))
	f.Fuzz(func(t *testing.T, block []byte, piece uint8) {
		size, err := snappy.DecodedLen(block)
		if err != nil || size > 1<<22 {
			return
		}
		want, wantErr := snappy.DecodeStrict(nil, block)
		d, err := newSnappyStream(block, 6+int(piece%4))
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("got %v, the library %v", err, wantErr)
		}
		if err != nil {
			return
		}
		var got []byte
		for !d.done() {
			got = append(got, d.nextPage()...)
		}
		if used := len(d.free) << d.pageBits; used != d.memory {
			t.Errorf("used %d bytes, predicted %d", used, d.memory)
		}
		if !bytes.Equal(got, want) {
			t.Fatal("the contents differ")
		}
	})
}

// max.decompressed.message.bytes limits one compressed record, not the batch and not the window of zstd.
func TestMaxRecordBytes(t *testing.T) {
	whole := plain(BuilderOptions{}, 50, 100)
	length, _ := varint(whole[HeaderSize:], 0)
	batches := encodings(t, whole)
	d := DownConverter{Magic: 1}
	wrapper, err := d.Append(nil, batches["gzip"], math.MaxInt)
	if err != nil {
		t.Fatal(err)
	}
	f := func(name string, b Batch, limit int, want error) {
		t.Helper()
		for _, target := range []Codec{AsProduced, None} {
			_, err := Validate(b, options(to(target), func(o *ValidateOptions) { o.MaxRecordBytes = limit }))
			if !errors.Is(err, want) || want != nil && !errors.Is(err, ErrInvalidRecord) {
				t.Errorf("%s to %v, limit %d: got %v, want %v", name, target, limit, err, want)
			}
		}
	}
	for name, b := range batches {
		f(name, b, int(length), nil)
		f(name, b, int(length)-1, ErrDecompressedTooLarge)
	}
	f("uncompressed", whole, 1, nil)
	const message = minMessage1 - LogOverhead + 1 + 100
	f("wrapper", wrapper, message, nil)
	f("wrapper", wrapper, message-1, ErrDecompressedTooLarge)
}

// A batch whose messages compress badly becomes several wrappers, and an old consumer gets every record once.
func TestDownConversionSplitsLargeBatches(t *testing.T) {
	if race.Enabled {
		t.Skip("it has one goroutine, and the race detector makes large batches slow")
	}
	want := slices.Repeat([]Record{{Value: make([]byte, 60)}}, 150_000)
	for i := range want {
		want[i].Timestamp = int64(i % 60 * (i % 59)) // each message gets another CRC
	}
	b := bytesOf(t, BuilderOptions{Codec: LZ4}, want...)
	fetches := 0
	for next := int64(0); next < int64(len(want)); fetches++ {
		d := DownConverter{Magic: 1, Start: next}
		set, err := d.Append(nil, b, 1)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(recordsOfSet(t, set), func(r Record) bool { return r.Offset < next })
		if len(got) == 0 {
			t.Fatalf("no record at offset %d", next)
		}
		sameRecords(t, fmt.Sprint("offset ", next), got, want[next:][:len(got)])
		next += int64(len(got))
	}
	if fetches < 2 {
		t.Errorf("the batch was not split")
	}
}

func TestBudget(t *testing.T) {
	b := newBudget(100)
	request := func(l *lease, n int64) *waiter {
		w := &waiter{lease: l, bytes: n}
		w.granted.Lock()
		b.enqueue(w)
		return w
	}
	f := func(name string, w *waiter, want bool) {
		t.Helper()
		if got := w.granted.TryLock(); got != want {
			t.Errorf("%s: granted %v", name, got)
		}
	}
	var first, second, third, fourth lease
	f("within the budget", request(&first, 60), true)
	f("the rest of the budget", request(&second, 40), true)
	f("overdraft", request(&first, 500), true)
	waitsFirst := request(&second, 500)
	waitsSecond := request(&third, 500)
	f("second overdraft", waitsFirst, false)
	f("the overdraft never waits", request(&first, 500), true)
	f("what the overdraft held before", request(&fourth, 60), true)
	if used, _, waiting := b.state(); used != 1160 || waiting != 2 {
		t.Errorf("%d bytes used, %d waiting", used, waiting)
	}
	b.give(&first, first.charged)
	f("oldest waiter", waitsFirst, true)
	f("next waiter", waitsSecond, false)
	b.give(&second, second.charged)
	f("last waiter", waitsSecond, true)
}

// Operations that each need more memory while they hold some all finish, and only one exceeds the budget at a time.
func TestBudgetConcurrently(t *testing.T) {
	const step, steps = 1 << 20, 3
	b := newBudget(4 * step)
	var group sync.WaitGroup
	for range 50 {
		group.Go(func() {
			l := lease{budget: b}
			l.reserve(leaseFreeBytes)
			for range steps {
				l.reserve(step)
				runtime.Gosched()
				if used, size, _ := b.state(); used > size+leaseFreeBytes+steps*step { // it may have no allowance
					t.Errorf("%d bytes are reserved", used)
				}
			}
			l.unreserve(step)
			l.release()
		})
	}
	group.Wait()
	if used, _, waiting := b.state(); used != 0 || waiting != 0 {
		t.Errorf("%d bytes are still reserved, %d operations wait", used, waiting)
	}
	if left := b.allowances.Load(); left != 0 {
		t.Errorf("%d allowances were not returned", left)
	}
}

func TestAllowancesAreLimited(t *testing.T) {
	b := newBudget(2 * leaseFreeBytes)
	leases := []lease{{budget: b}, {budget: b}, {budget: b}}
	for i := range leases {
		leases[i].reserve(100)
	}
	if used, _, _ := b.state(); used != 100 {
		t.Errorf("%d bytes are charged, want those of the third operation", used)
	}
}

func TestSmallBudgetLimitsCodecs(t *testing.T) {
	SetDecompressionMemory(2 << 20)
	defer SetDecompressionMemory(DefaultDecompressionMemory)
	if speed := zstdSpeed(19); zstdEncoderBytes[speed] > 8<<20 || zstdConcurrency(speed) != 1 {
		t.Errorf("level 19 has %d encoders of %d bytes", zstdConcurrency(speed), zstdEncoderBytes[speed])
	}
	if l := (lease{budget: decompression}); l.windowLimit() != 16<<20 {
		t.Errorf("a window may have %d bytes", l.windowLimit())
	}
}
