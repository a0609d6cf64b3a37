package jsonschema

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

const namePattern = `^[\p{L}\p{N} .,'-]{1,255}$`

func quote(text string) string { return jsontree.NewString(text).String() }

func separates(t *testing.T, text, valid, invalid string, imports ...schema.Import) {
	t.Helper()
	s := mustCompile(t, text, imports...)
	if err := check(s, valid, nil); err != nil {
		t.Errorf("%s rejects %.100s: %v", text, valid, err)
	}
	if err := check(s, invalid, nil); err == nil || errors.Is(err, schema.ErrLimit) || len(err.Error()) > 300 {
		t.Errorf("%s, %.100s: got %.400v, want a short violation", text, invalid, err)
	}
}

func TestPatterns(t *testing.T) {
	f := func(pattern, valid, invalid string) {
		t.Helper()
		separates(t, `{"pattern":`+quote(pattern)+`}`, quote(valid), quote(invalid))
	}
	many := strings.Repeat
	f(namePattern, "Zoë O'Neil 三", "a;")
	f(namePattern, many("é", 255), many("é", 256))
	f(`^.{1,65535}$`, many("a", 65535), many("a", 65536))
	f(`^([a-z]{1,63}\.){1,127}$`, many("abc.", 127), many("abc.", 128))
	f(`[a-z]{1,64}@`, many("a", 10_000)+"@", many("a", 10_000))
	f(`^(a+)+$`, many("a", 10_000), many("a", 10_000)+"!")
	f(`^[\u0041-\u005A]\uD83D\uDE00\u{1F600}\cJ\0\/$`, "B😀😀\n\x00/", "b😀😀\n\x00/")
	f(`^\s[^]$`, "\u00a0\n", "a\n")
	f(`^\p{Script=Greek}\p{Letter}\p{Alnum}$`, "αé1", "aé1")
	f(`^(?<name>[\w-.]+){x}$`, "a-.{x}", "a,{x}")
	f(`^(?=.*\d)(?!.*\s).{4,}$`, "abc1", "ab 1")
	f(`^((?!ab).){2,3}$`, "bba", "bab")
	f(`(?<=aé{2})c(?<!xaééc)`, "aééc", "xaééc ééac")
	f(`^a$`, "a", "a\n")
	for _, unsupported := range []string{`(a)\1`, `a++`, `(?>a)`, `[a&&[b]]`, `(`, `)`, `[a`, `\`, `\p{None}`, `a{2,1}`, `\u12`} {
		if err := check(mustCompile(t, `{"pattern":`+quote(unsupported)+`}`), `""`, nil); err != nil {
			t.Errorf("%s: %v", unsupported, err)
		}
	}
}

func FuzzPattern(f *testing.F) {
	f.Add(namePattern, "a")
	f.Add(`(?i)(?<!\u0061{2,})[[:word:]]|(?=\Qa\E)+`, "aab")
	f.Fuzz(func(t *testing.T, source, text string) {
		m := &matcher{budget: schema.NewBudget(&account{limit: 4096}, 100_000)}
		m.match(source, text)
		if len(m.threads) > 0 || slices.ContainsFunc(m.active, func(word uint64) bool { return word != 0 }) {
			t.Error("threads remain for the next match")
		}
	})
}

func TestNumbersAreExact(t *testing.T) {
	separates(t, `{"type":"integer","multipleOf":0.625}`, `1e999999999`, `1e-999999999`)
	separates(t, `{"maximum":1e5000}`, `10e4999`, "1"+strings.Repeat("0", 4999)+"1")
	separates(t, `{"multipleOf":3}`, strings.Repeat("1", 30_000), strings.Repeat("1", 30_001))
	separates(t, `{"uniqueItems":true}`, `[1e5000,1e5001]`, `[1e5000,10e4999]`)
}

func TestDrafts(t *testing.T) {
	separates(t, `{"$schema":"urn:meta","minimum":5,"items":false}`, `1`, `[1]`,
		schema.Import{Name: "urn:meta", Text: `{"$vocabulary":{"https://json-schema.org/draft/2020-12/vocab/applicator":true}}`})
	separates(t, `{"prefixItems":[true],"unevaluatedItems":false}`, `[1]`, `[1,2]`)
	separates(t, `{"$schema":"https://json-schema.org/draft/2019-09/schema","$recursiveAnchor":true,"$ref":"list","maxItems":1}`, `[[1]]`, `[[1,2]]`,
		schema.Import{Name: "list", Text: `{"$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}`})
}

func TestReferencesBetweenDocuments(t *testing.T) {
	api := schema.Import{Name: "api.json", Text: `{"components":{"a":{"items":{"$ref":"#/components/b"}},"b":{"enum":[1]}}}`}
	separates(t, `{"$ref":"api.json#/components/a"}`, `[1]`, `[2]`, api)
	separates(t, `{"$ref":"b.json"}`, `[1]`, `[2]`, api, schema.Import{Name: "b.json", Text: `{"$ref":"api.json#/components/a"}`})
	separates(t, `{"$id":"urn:root","type":"array","allOf":[{"$ref":"b"}]}`, `[[]]`, `[2]`, schema.Import{Name: "b", Text: `{"items":{"$ref":"urn:root"}}`})
	separates(t, `{"items":{"$id":"a","$ref":"#/definitions/b","definitions":{"b":{"const":1}}}}`, `[1]`, `[2]`)
}

func TestMeanings(t *testing.T) {
	f := func(a, b string, plain, normalized bool) {
		t.Helper()
		x, y := mustCompile(t, a), mustCompile(t, b)
		for normalize, want := range map[bool]bool{false: plain, true: normalized} {
			if got := slices.Equal(x.Meanings(normalize), y.Meanings(normalize)); got != want {
				t.Errorf("%s and %s, normalize=%v: got equal=%v", a, b, normalize, got)
			}
		}
		if !slices.Equal(x.Meanings(true), mustCompile(t, x.Canonical(true)).Meanings(false)) {
			t.Errorf("%s does not find its normalized text", a)
		}
	}
	f(`{"enum":[1.50,1e3,-0.0,"\u00e9\/"]}`, `{ "\u0065num": [15E-1,1000,0,"é/"] }`, true, true)
	f(`{"not":{"b":1,"a":2}}`, `{"not":{"a":2,"b":1}}`, false, true)
	f(`{"const":9007199254740993}`, `{"const":9007199254740992}`, false, false)
	f(`{"const":1}`, `{"const":-1}`, false, false)
	f(`{"const":"true"}`, `{"const":true}`, false, false)
	f(`{"const":[[1],2]}`, `{"const":[[1,2]]}`, false, false)
}

func BenchmarkCheck(b *testing.B) {
	s := mustCompile(b, `{"type":"object","required":["id"],"properties":{"id":{"type":"integer","minimum":1},"state":{"enum":["new","paid"]},
		"name":{"type":"string","pattern":`+quote(namePattern)+`}}}`)
	a := &account{}
	for b.Loop() {
		if err := check(s, `{"id":12345,"state":"paid","name":"Zoë O'Neil-Fitzgerald"}`, a); err != nil {
			b.Fatal(err)
		}
	}
}
