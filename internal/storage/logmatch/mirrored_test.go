package logmatch_test

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func compareMirrored(copied, source record.Batch, compacted bool) logmatch.Likeness {
	return (&logmatch.Mirrored{Compacted: compacted}).Compare(copied, source)
}

// encode returns a batch with one key for each offset. A space is an offset before the batch, and a dot is a compacted record.
func encode(keys string, codec record.Codec, change func(*record.Record)) record.Batch {
	first := strings.Count(keys, " ")
	b := record.NewBuilder(record.BuilderOptions{Codec: codec, BaseOffset: int64(first), Producer: &record.Producer{ID: 1, BaseSequence: int32(first)}})
	for i, key := range []byte(keys) {
		r := record.Record{Offset: int64(i), Timestamp: int64(i), Key: []byte{key}, Headers: []record.Header{{Key: "h"}}}
		if change != nil {
			change(&r)
		}
		if key != ' ' && key != '.' {
			_ = b.Append(r) // the offsets increase
		}
	}
	return b.Build()
}

func TestMirroredComparesRecords(t *testing.T) {
	var m logmatch.Mirrored
	f := func(name, source string, change func(*record.Record), want logmatch.Likeness) {
		if got := m.Compare(encode(" bcd", record.None, nil), encode(source, record.Snappy, change)); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
	f("other codec", " bcd", nil, logmatch.Same)
	f("longer", "abcde", nil, logmatch.Same)
	f("shorter", "  c", nil, logmatch.Same)
	f("key", "abxde", nil, logmatch.Different)
	f("empty instead of null", " bcd", func(r *record.Record) { r.Value = []byte{} }, logmatch.Different)
	f("timestamp", " bcd", func(r *record.Record) { r.Timestamp++ }, logmatch.Different)
	f("header key", " bcd", func(r *record.Record) { r.Headers[0].Key = "x" }, logmatch.Different)
	f("header value", " bcd", func(r *record.Record) { r.Headers[0].Value = r.Key }, logmatch.Different)
	f("missing", "ab.de", nil, logmatch.Different)
	f("too many records to decode", " bcd"+strings.Repeat("e", 1<<21), nil, logmatch.Different)
	m.Compacted = true
	f("compacted", "ab.de", nil, logmatch.Unknown)
	f("nothing in common", "a...e", nil, logmatch.Unknown)
	f("compacted and replaced", "ab.xe", nil, logmatch.Different)
}
