// Package recordgen generates the records that copies get wrong most easily, and compares a copy with them. Whatever
// copies, exports or imports a record must preserve its key, its value and its headers, including their order and the
// difference between null and empty. Only tests use it.
package recordgen

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// largeSize is the size of the large key, value and header. It exceeds the usual buffers of 64 KiB, and a record with all
// three fits the default max.message.bytes.
const largeSize = 100 << 10

// samples are the contents of keys, values, header names and header values.
var samples = slices.Concat(
	[]string{"", "plain", " ", " padded\t", "a=b,c:d", `"quoted"`, `back\slash\n`, "# comment", "<b>&amp;"}, // separators and escapes
	[]string{"\n", "\nline\r\nbreaks\r", "\x00", "\x1b[2J\x7f"},                                             // control characters
	[]string{"é世😀", "\ufeffmark", "\ufffd", "\u0085\u00a0\u2028\u202e"},                                     // UTF-8 that text tools change
	[]string{"\xff", "\xff\xfea\x00", "cut\xe4\xb8", "\xed\xa0\x80", "\xc0\x80"},                            // not UTF-8
	[]string{"null", "007", "1e400", "dGVh", `{}`, `{"b": 1.0, "a":"\ud800", "a":2}`, " [1]\n"},             // JSON and base64
	[]string{"{\"a\":\"\xff\"}", "[\"\u2028\"]", strings.Repeat("[", 200) + strings.Repeat("]", 200)},       // JSON that is hard to embed
	[]string{"\x00\x00\x00\x00\x01\x0e"},                                                                    // it seems to have a schema ID
)

// Records returns new records for partition 0 of a topic, which are the same at each call. Each sample appears in each
// part of a record. Random combinations follow, of which the long size has more.
func Records(topic string) []*kgo.Record {
	source := rand.NewChaCha8([32]byte{})
	large := func() []byte {
		data := make([]byte, largeSize)
		_, _ = source.Read(data) // it never fails
		return data
	}
	list := []*kgo.Record{
		{},
		{Key: []byte("tombstone")},
		{Value: []byte("without a key")},
		{Headers: []kgo.RecordHeader{{Key: "b", Value: []byte("1")}, {Key: "a"}, {Key: "b", Value: []byte{}}, {Key: "b", Value: []byte("1")}, {}}},
		{Headers: slices.Repeat([]kgo.RecordHeader{{Key: "many"}, {Value: []byte{}}}, 100)},
		{Key: large(), Value: large(), Headers: []kgo.RecordHeader{{Key: "large", Value: large()}, {Key: strings.Repeat("n", 1<<15)}}},
	}
	for _, s := range samples {
		list = append(list, &kgo.Record{Key: []byte(s), Value: []byte(s), Headers: []kgo.RecordHeader{{Key: s, Value: []byte(s)}, {Key: s}}})
	}
	rng := rand.New(source)
	for range testsize.Of(5, 300) {
		r := &kgo.Record{Key: randomData(rng), Value: randomData(rng)}
		for range rng.IntN(5) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(randomData(rng)), Value: randomData(rng)})
		}
		list = append(list, r)
	}
	for _, r := range list {
		r.Topic = topic
	}
	return list
}

// randomData joins up to three samples. It returns null if it has chosen none.
func randomData(rng *rand.Rand) (data []byte) {
	for range rng.IntN(4) {
		data = append(append([]byte{}, data...), samples[rng.IntN(len(samples))]...)
	}
	return data
}

// Stored converts a record for a record.Builder.
func Stored(r *kgo.Record, offset int64) record.Record {
	stored := record.Record{Offset: offset, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		stored.Headers = append(stored.Headers, record.Header(h))
	}
	return stored
}

// Fetched copies a record of a batch.
func Fetched(stored *record.Record) *kgo.Record {
	r := &kgo.Record{Key: bytes.Clone(stored.Key), Value: bytes.Clone(stored.Value)}
	for _, h := range stored.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return r
}

// Consume returns the first records that a client fetches, as many as Records has. It closes the client.
func Consume(t testing.TB, client *kgo.Client) (list []*kgo.Record) {
	t.Helper()
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for want := len(Records("")); len(list) < want; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", len(list), want, err)
		}
		list = append(list, fetches.Records()...)
	}
	return list
}

// Check fails the test unless got has the keys, values and headers of Records.
func Check(t testing.TB, what string, got []*kgo.Record) {
	t.Helper()
	want := Records("")
	if len(got) != len(want) {
		t.Fatalf("%s: got %d records, want %d", what, len(got), len(want))
	}
	for i := range want {
		if got, want := describe(got[i]), describe(want[i]); got != want {
			t.Errorf("%s: record %d differs\n got %.300s\nwant %.300s", what, i, got, want)
		}
	}
}

// describe returns different texts for records that differ in any part.
func describe(r *kgo.Record) string {
	quote := func(data []byte) string {
		if data == nil {
			return "null"
		}
		return fmt.Sprintf("%+q", data)
	}
	parts := []string{quote(r.Key), quote(r.Value)}
	for _, h := range r.Headers {
		parts = append(parts, fmt.Sprintf("%+q=%s", h.Key, quote(h.Value)))
	}
	return strings.Join(parts, " ")
}
