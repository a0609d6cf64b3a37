package record

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// A noting checker describes each record that it sees, and rejects those whose value starts with "bad".
type noting struct {
	seen    []string
	accepts []byte
}

func (c *noting) Accepts() []byte { return c.accepts }

func (c *noting) Check(r *Reader) error {
	header, found := r.AppendHeader(make([]byte, 0, 4), "h")
	head := r.Value.Head(make([]byte, 0, 3))
	c.seen = append(c.seen, fmt.Sprintf("%s %s %d %s %t", r.Key.Bytes(), head, len(r.Value.Bytes()), header, found))
	if string(head) == "bad" {
		return errors.New("it is bad")
	}
	return nil
}

func numberedRecords(values ...string) (records []Record) {
	for i, v := range values {
		records = append(records, Record{Offset: int64(i), Timestamp: T, Key: fmt.Append(nil, i), Value: []byte(v)})
	}
	return records
}

// The checker sees each record once, whether the set is used in place, trusted, recompressed or converted.
func TestValidateWith(t *testing.T) {
	trusting := func(o *ValidateOptions) { o.TrustCompressed = true }
	oldLog := func(o *ValidateOptions) { o.Magic = 1 }
	for _, magic := range []int8{1, 2} {
		for _, codec := range []Codec{None, Gzip, LZ4} {
			for i, o := range []*ValidateOptions{options(), options(trusting), options(to(Snappy)), options(oldLog)} {
				name := fmt.Sprintf("magic %d, %v, options %d", magic, codec, i)
				set := func(values ...string) []byte {
					if magic == 2 {
						return build(BuilderOptions{Codec: codec}, numberedRecords(values...)...)
					}
					return buildSet(SetOptions{Magic: magic, Codec: codec}, numberedRecords(values...)...)
				}
				want, err := Validate(set("good", "ok"), o)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				checker := new(noting)
				got, err := ValidateWith(set("good", "ok"), o, checker)
				if err != nil || !bytes.Equal(got.Set, want.Set) || got.Count != 2 || !slices.Equal(checker.seen, []string{"0 goo 4  false", "1 ok 2  false"}) {
					t.Errorf("%s: got %+v, %v after checking %q, want %+v", name, got, err, checker.seen, want)
				}

				bad := set("good", "bad", "good", "bad")
				before := bytes.Clone(bad)
				_, err = ValidateWith(bad, o, new(noting))
				invalid, ok := errors.AsType[*InvalidRecordError](err)
				if !ok || invalid.Timestamp || !slices.Equal(invalid.Records, []RecordError{{1, "it is bad"}, {3, "it is bad"}}) || !bytes.Equal(bad, before) {
					t.Errorf("%s: got %v, want the records 1 and 3 rejected and the set unchanged", name, err)
				}
			}
		}
	}
}

// The checker sees every record that its prefix does not cover, and the result is the same as without the prefix.
func TestCheckerWithPrefix(t *testing.T) {
	rng, skipped := rand.New(rand.NewPCG(1, 1)), 0
	for round := range 600 {
		values := make([]string, 1+rng.IntN(200))
		for i := range values {
			values[i] = "good" + strings.Repeat("x", []int{0, 20, 20, 20, 100, 9000}[rng.IntN(6)])
			if rng.IntN(20) == 0 {
				values[i] = []string{"", "g", "goo", "bad", "badd" + values[i][4:], "gooD" + values[i][4:]}[rng.IntN(6)]
			}
		}
		records := numberedRecords(values...)
		for i := range records {
			records[i].Timestamp += rng.Int64N(1000)
			switch rng.IntN(40) {
			case 0:
				records[i].Headers = []Header{{"h", []byte("v")}}
			case 1:
				records[i].Value = nil
			}
		}
		batch := build(BuilderOptions{Codec: []Codec{None, LZ4, Zstd}[round%3]}, records...)
		all, some := new(noting), &noting{accepts: []byte("good")}
		want, wantErr := ValidateWith(bytes.Clone(batch), options(), all)
		got, err := ValidateWith(batch, options(), some)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(err, wantErr) {
			t.Fatalf("round %d: got %v, want %v, or the results differ", round, err, wantErr)
		}
		for i, r := range records {
			if covered := bytes.HasPrefix(r.Value, some.accepts) && r.Headers == nil; !covered && !slices.Contains(some.seen, all.seen[i]) {
				t.Fatalf("round %d: the record %q was not checked", round, all.seen[i])
			}
		}
		skipped += len(all.seen) - len(some.seen)
	}
	if skipped == 0 {
		t.Error("no record was skipped")
	}
}

// The fields of a large compressed record are not in memory.
func TestCheckerReadsLargeRecords(t *testing.T) {
	for _, size := range []int{10, 4 << 20} {
		records := numberedRecords("big"+string(make([]byte, size-3)), "next")
		records[0].Headers = []Header{{"h", []byte("first")}, {"h", []byte("second")}, {"hh", []byte("other")}}
		checker := new(noting)
		_, err := ValidateWith(build(BuilderOptions{Codec: LZ4}, records...), options(), checker)
		if want := []string{fmt.Sprintf("0 big %d seco true", size), "1 nex 4  false"}; err != nil || !slices.Equal(checker.seen, want) {
			t.Errorf("got %q, %v, want %q", checker.seen, err, want)
		}
	}
}

func TestValidateWithKeepsOtherRules(t *testing.T) {
	records := numberedRecords("good", "good")
	records[1].Key = nil
	_, err := ValidateWith(build(BuilderOptions{}, records...), options(compacted), new(noting))
	if invalid, ok := errors.AsType[*InvalidRecordError](err); !ok || len(invalid.Records) != 1 || invalid.Records[0].Index != 1 {
		t.Errorf("a record without a key: got %v", err)
	}

	checker := new(noting)
	_, err = ValidateWith(build(BuilderOptions{}, numberedRecords(slices.Repeat([]string{"bad"}, recordErrorsMax+5)...)...), options(), checker)
	if invalid, ok := errors.AsType[*InvalidRecordError](err); !ok || len(invalid.Records) != recordErrorsMax || len(checker.seen) != recordErrorsMax {
		t.Errorf("got %v after checking %d records, want %d errors", err, len(checker.seen), recordErrorsMax)
	}
}
