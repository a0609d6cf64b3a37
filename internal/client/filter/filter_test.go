package filter

import (
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

func order() *kgo.Record {
	return &kgo.Record{Topic: "orders", Partition: 3, Offset: 42, Timestamp: time.Date(2026, 11, 30, 8, 0, 0, 0, time.UTC), Key: []byte("1001"),
		Value: []byte(` {"status": "paid", "total": 19.90, "gift": false, "note": null, "name": "Zo\u00eb \"Z\"", "id": "9007199254740993",
			"items": [{"sku": "a", "n": 1}, {"sku": "b", "n": 2}, {"n": 3}], "tags": ["new", "sale"], "a b": {"c": 1, "c": 2},
			"at": "2026-11-30T07:00:00Z", "inner": "{\"x\": 1}"} `),
		Headers: []kgo.RecordHeader{{Key: "retry", Value: []byte("1")}, {Key: "retry", Value: []byte("12")}, {Key: "trace-id", Value: []byte("abc")}, {Key: "empty"}}}
}

// outcome returns "true", "false", or the error.
func outcome(t testing.TB, substring, expression string, d *decode.Decoder, r *kgo.Record) string {
	f, err := New(substring, expression, d)
	if err != nil {
		return err.Error()
	}
	matched, err := f.Match(t.Context(), r)
	if err != nil {
		if matched {
			t.Errorf("%s: a record with an error matched", expression)
		}
		return "failed: " + err.Error()
	}
	return fmt.Sprint(matched)
}

var trueExpressions = []string{
	`value.status == "paid" and value.total > 19.89 && value.total <= 19.9`, `value.total == 19.9`, `0.1 + 0.2 == 0.3`, `1 / 3 * 3 == 1`,
	`not value.gift`, `value.note == nil`, `value.none == nil`, `value.none?.deeper == null`, `value.status != nil`, `value.note != 1`,
	`value.name == 'Zoë "Z"' and len(value.name) == 7`, `"ë" != "e" and value.total < 20`, `value["a b"].c == 2`,
	`value.items[1].sku == "b"`, `value.items[-1].n == 3`, `first(value.tags) + last(value.tags) == "newsale"`,
	`any(value.items, .sku == "b")`, `all(value.items, .n > 0)`, `none(value.items, .n > 3)`, `one(value.items, .n == 2)`,
	`count(value.items, .sku != nil) == 2`, `sum(value.items, .n) == 6`, `sum([1, 2.5]) == 3.5`, `find(value.items, .n > 1).sku == "b"`,
	`map(filter(value.items, .n > 1), .n * #index) == [0, 3]`, `any(value.items, let i = #; any(value.tags, len(#) == i.n))`,
	`"sale" in value.tags`, `value.tags contains "new"`, `value.tags not contains "ne"`, `"status" in value`, `"x" not in value`,
	`value contains '"paid"'`, `value.status matches "^p.+d$"`, `value.status | upper() == "PAID"`, `lower(trim(" A ")) == "a"`,
	`key == 1001`, `key == "1001"`, `key startsWith "10" and key endsWith "01"`, `hasPrefix(value.status, "pa")`, `split("a:b", ":")[1] == "b"`,
	`value.id == 9007199254740993`, `value.id != 9007199254740992`, `string(value.total * 10) == "199"`, `int(-value.total) == -19`, `abs(-2.5) == 2.5`,
	`headers.retry > 3`, `headers["trace-id"] == "abc"`, `"empty" in headers`, `headers.empty == nil`, `len(headers) == 4`, `"1" in values(headers)`,
	`"tags" in keys(value)`, `fromJSON(value.inner).x == 1`, `(value.none ?? 5) == 5`, `value.gift ? false : true`,
	`offset == 42 and partition in [1, 3] and topic == "orders"`, `offset in 1..999999999999999`, `40 < offset < 50`, `offset % 2 == 0`,
	`timestamp == date("2026-11-30T08:00:00Z")`, `timestamp - date(value.at) == duration("1h")`, `now() > date("2020-01-01")`,
	`value.none > 1 or true`, `not (value.none > 1 and false)`, `0xff == 255`, `1_000 == 1e3`, `010 == 10`, `.5 == 0.5`, `2 ** 64 == 18446744073709551616`,
	`value.status == 1 or value.status == "paid"`, `not (value.status > 1 and false)`, `value.status in [1, "paid"]`, `value.status not in [1, "open"]`,
	`any(["a", 2], # == 2)`, `not all(["a", 2], # == 1)`, `value.gift == "false"`, `value.at < date("2026-11-30T08:00:00+00:30")`,
	`value contains 'Zoë "Z"'`, `value contains '"status":"paid"'`, `lower(value) contains '"name": "zoë'`, `value.items contains '"sku": "b"'`,
	`timestamp % duration("24h") == duration("8h")`, `timestamp > "2026-11"`, `timestamp - 1796025000000 == duration("10m")`,
}

func TestExpressions(t *testing.T) {
	for _, expression := range trueExpressions {
		if got := outcome(t, "", expression, nil, order()); got != "true" {
			t.Errorf("%s: got %s", expression, got)
		}
		if got := outcome(t, "", "not ("+expression+")", nil, order()); got != "false" {
			t.Errorf("not (%s): got %s", expression, got)
		}
	}
}

func TestMissingFieldDoesNotMatch(t *testing.T) {
	for _, expression := range []string{`value.none`, `value.none == 1`, `value.none != 1`, `value.none.deeper > 1`, `value.status.x == 1`, `value.note > 1`,
		`value.items[7].n < 1`, `value.none contains "a"`, `value.none matches "a"`, `len(value.none) == 0`, `any(value.none, # == 1)`,
		`value.none in [1]`, `headers.none == "a"`, `value.none + 1 > 0`, `value.none == value.other`} {
		for _, text := range []string{expression, "not (" + expression + ")"} {
			if got := outcome(t, "", text, nil, order()); got != "false" {
				t.Errorf("%s: got %s", text, got)
			}
		}
	}
}

func TestErrors(t *testing.T) {
	for expression, want := range map[string]string{
		`vaule.status == 1`:               "invalid expression at character 1: unknown variable vaule; did you mean value?",
		`value.status == paid`:            `at character 17: unknown variable paid; want key, value, headers, offset, partition, timestamp, topic, a field such as value.paid, or a string such as "paid"`,
		`value.status = "paid"`:           "at character 14: use == to compare",
		`value.status == `:                "invalid expression at character",
		`key == "a`:                       "literal not terminated",
		`offset + 1`:                      "want a condition",
		`lowr(key) == "a"`:                "did you mean lower?",
		`repeat("a", 1000000) == key`:     "the function repeat is not available",
		`reduce([1], #acc + #acc, 1) > 1`: "the function reduce is not available",
		`any(1..1000000000, # < 0)`:       "a range is only supported after",
		`key.startsWith("a")`:             "methods are not supported",
		`len(key, key) == 1`:              "len does not take 2 arguments",
		`key matches value`:               "must be a string in quotes",
		`key matches "("`:                 "missing closing )",
		`key matches "(abc){1000}"`:       "too large",
		`timestamp > date("yesterday")`:   "at character 18: date: want a date",
		`offset == 1e999999999`:           "exponent",
		`$env == 1`:                       "unknown variable",
		`value.status > 1`:                "failed: cannot compare a string with a number",
		`value.status`:                    "failed: want true or false, not a string",
		`offset / 0 == 1`:                 "failed: division by zero",
		`2 ** 999999999 > 1`:              "failed: ** needs a small exponent",
		`value.status == 1`:               "failed: cannot compare a string with a number",
		`value.gift != 0`:                 "failed: cannot compare a boolean with a number",
		`value.total in ["a", nil]`:       "failed: cannot compare a number with a string",
		`value.items == "a"`:              "failed: cannot compare an array with a string",
		`value.items.sku == "a"`:          `failed: an array has no field "sku"`,
		`value.inner.x == 1`:              "needs fromJSON",
		`value.status > 1 or false`:       "failed: cannot compare a string with a number",
		`true and value.status > 1`:       "failed: cannot compare a string with a number",
		`any([1, "a"], # == 2)`:           "failed: cannot compare a string with a number",
		`count([1, "a"], # == 1) == 1`:    "failed: cannot compare a string with a number",
		`any(value.status, # == 1)`:       "failed: want an array, not a string",

		strings.Repeat("!", 200) + "true":                                  "nested more than 100 levels",
		strings.Repeat("(", 40) + "true" + strings.Repeat(" ?: true)", 40): "more than 2000 parts",
		strings.Repeat(" ", LengthMax) + "true":                            "the limit is 4096",
	} {
		if got := outcome(t, "", expression, nil, order()); !strings.Contains(got, want) {
			t.Errorf("%.80s: got %s, want %s", expression, got, want)
		}
	}
}

func TestIntegersAreExact(t *testing.T) {
	var numbers []*big.Int
	for _, bits := range []uint{53, 63, 64} {
		for delta := int64(-2); delta <= 2; delta++ {
			n := new(big.Int).Lsh(big.NewInt(1), bits)
			numbers = append(numbers, n.Add(n, big.NewInt(delta)), new(big.Int).Neg(n))
		}
	}
	for _, a := range numbers {
		r := &kgo.Record{Value: fmt.Appendf(nil, `{"n": %v, "s": "%v", "f": %v.0}`, a, a, a)}
		for _, b := range numbers {
			order := a.Cmp(b)
			expression := fmt.Sprintf(`[value.n == %v, value.n < %[1]v, value.s > %[1]v, value.f in [%[1]v], value.n - %[1]v == %v, value.n * %[1]v == %[3]v]`+
				` == [%t, %t, %t, %[4]t, true, true]`, b, new(big.Int).Sub(a, b), new(big.Int).Mul(a, b), order == 0, order < 0, order > 0)
			if got := outcome(t, "", expression, nil, r); got != "true" {
				t.Fatalf("%s with %s: got %s", expression, r.Value, got)
			}
		}
	}
}

func TestDecimalsAreExact(t *testing.T) {
	numbers := strings.Fields("0 -0.0 0.1 0.10 -0.1 19.9 19.90001 999999999 9999999.9 0.9999999 0.99999999 2147483647 2147483648 -2147483648 1e2 100.0 1e-10")
	for _, a := range numbers {
		r := &kgo.Record{Value: fmt.Appendf(nil, `{"n": %s}`, a)}
		for _, b := range numbers {
			x, _ := new(big.Rat).SetString(a)
			y, _ := new(big.Rat).SetString(b)
			expression := fmt.Sprintf("[value.n < %s, value.n == %[1]s] == [%t, %t]", b, x.Cmp(y) < 0, x.Cmp(y) == 0)
			if got := outcome(t, "", expression, nil, r); got != "true" {
				t.Errorf("%s with %s: got %s", expression, a, got)
			}
		}
	}
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// No expression takes unlimited steps or memory. Each of these would take years or terabytes.
func TestLimits(t *testing.T) {
	doubling := func(first, next, last string) string {
		return "let a = " + first + "; " + strings.Repeat("let a = "+next+"; ", 60) + last
	}
	small := &kgo.Record{Value: []byte("[" + strings.Repeat("1,", 500) + "1]")}
	large := &kgo.Record{Value: []byte("[" + strings.Repeat("1,", 128<<10) + "1]")}
	for _, test := range []struct {
		expression, want string
		large            bool
	}{
		{`any(value, any(value, any(value, any(value, any(value, # == 0)))))`, "too many steps", true},
		{`any(value, string(value) contains "2")`, "too many steps", false},
		{`len(map(value, map(value, map(value, #)))) == 0`, "too m", true},
		{`string(value) matches "(1?,?){90}2" or string(value) matches "(1?,?){50}3"`, "too many steps", true},
		{doubling(`string(value)`, `a + a`, `a == ""`), "too much memory", true},
		{doubling(`[1]`, `[a, a]`, `a == a`), "too m", false},
		{doubling(`3`, `a * a`, `a == 0`), "4096 bits", false},
		{`any(value, len(split(string(value), "")) == 0)`, "too much memory", true},
	} {
		for _, r := range []*kgo.Record{small, large} {
			if r == large && !test.large {
				continue
			}
			var got string
			decoding := allocatedBy(func() { outcome(t, "", "value != nil", nil, r) })
			allocated := allocatedBy(func() { got = outcome(t, "", test.expression, nil, r) })
			if !strings.Contains(got, test.want) || allocated > decoding+uint64(4<<20+10*len(r.Value)) {
				t.Errorf("%.60s with %d bytes: got %s after allocating %d bytes, want %s", test.expression, len(r.Value), got, allocated, test.want)
			}
		}
	}
	huge := &kgo.Record{Value: []byte(`{"pad": "` + strings.Repeat("x", 10<<20) + `", "n": 1, "e": 1e999999999}`)}
	if got := outcome(t, "", `value.n == 1 and upper(value.pad) not contains "Y"`, nil, huge); got != "true" {
		t.Errorf("an ordinary expression on 10 MiB: got %s", got)
	}
	for expression, want := range map[string]string{`value.pad matches "(x?){90}y"`: "too many steps", `len(split(value.pad, "")) == 0`: "too much memory",
		doubling(`value.pad`, `a + a`, `a == ""`): "too much memory", strings.Repeat(`value.pad contains "y" or `, 50) + "false": "too many steps"} {
		if got := outcome(t, "", expression, nil, huge); !strings.Contains(got, want) {
			t.Errorf("%.60s with 10 MiB: got %s, want %s", expression, got, want)
		}
	}
	if got := outcome(t, "", `value.e > 1`, nil, huge); !strings.Contains(got, "failed: the exponent") {
		t.Errorf("a huge exponent: got %s", got)
	}
}

func TestSubstring(t *testing.T) {
	for substring, want := range map[string]string{"paid": "true", "100": "true", "trace": "true", "abc": "true", `Zoë "Z"`: "true", `u00eb`: "true",
		"PAID": "false", "Zoé": "false", strings.Repeat("a", LengthMax+1): "the search text has 4097 bytes; the limit is 4096"} {
		if got := outcome(t, substring, "", nil, order()); got != want {
			t.Errorf("%.20s: got %s, want %s", substring, got, want)
		}
	}
	if got := outcome(t, "paid", "offset == 1", nil, order()) + outcome(t, "open", "offset == 42", nil, order()) +
		outcome(t, "paid", "offset == 42", nil, order()) + outcome(t, "", "", nil, order()); got != "falsefalsetruetrue" {
		t.Errorf("a substring together with an expression: got %s", got)
	}
}

func TestContains(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	random := func(size int) []byte {
		data := make([]byte, size)
		for i := range data {
			data[i] = "\x00\x01a\xff"[rng.IntN(4)]
		}
		return data
	}
	for range 20_000 {
		if data, part := random(rng.IntN(400)), random(1+rng.IntN(7)); contains(data, part) != bytes.Contains(data, part) {
			t.Fatalf("wrong result for %q in %q", part, data)
		}
	}
}

func TestIsVerbatim(t *testing.T) {
	inserts := map[string]bool{"ü": true, "😀": true, "\u202e": false, "\u0085": false}
	for c := range 256 {
		inserts[string([]byte{byte(c)})] = ' ' <= c && c <= '~' && c != '\\'
	}
	for insert, want := range inserts {
		for at := range 70 {
			if data := strings.Repeat("~", at) + insert + strings.Repeat(" ", 70-at); isVerbatim([]byte(data)) != want {
				t.Fatalf("wrong result for %q", data)
			}
		}
	}
}

func TestDecodedForm(t *testing.T) {
	d, err := (*decode.Catalog)(nil).Decoder("", "int32")
	if err != nil {
		t.Fatal(err)
	}
	number, short := &kgo.Record{Value: []byte{0, 0, 0x30, 0x39}}, &kgo.Record{Value: []byte("abc")}
	// The version 1 key of an offset commit: group g, topic t, partition 12345.
	commit := &kgo.Record{Topic: "__consumer_offsets", Key: []byte{0, 1, 0, 1, 'g', 0, 1, 't', 0, 0, 0x30, 0x39}}
	for _, test := range []struct {
		substring, expression string
		record                *kgo.Record
		want                  string
	}{
		{"2345", "", number, "true"}, {"", "value == 12345", number, "true"}, {"5432", "", number, "false"},
		{"12345", "", commit, "true"}, {"", `key contains "12345" and value == nil`, commit, "true"},
		{"ab", "", short, "true"}, {"", "offset == 0", short, "true"},
		{"x", "", short, "failed: cannot decode the value"}, {"", "value != 1", short, "failed: cannot decode the value"},
	} {
		if got := outcome(t, test.substring, test.expression, d, test.record); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q %q: got %s, want %s", test.substring, test.expression, got, test.want)
		}
	}
}
