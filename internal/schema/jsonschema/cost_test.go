package jsonschema

import (
	"errors"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

var errStopped = errors.New("stopped")

// An account adds up its charges. It fails beyond limit bytes or after so many calls, unless those are 0.
type account struct {
	steps, bytes, calls int
	limit, callsMax     int
	err                 error
	shared              map[schema.Digest]any
}

func (a *account) Charge(steps, bytes int) error {
	a.steps, a.bytes, a.calls = a.steps+steps, a.bytes+bytes, a.calls+1
	if a.limit > 0 && a.bytes > a.limit || a.calls == a.callsMax {
		a.err = errStopped
	}
	return a.err
}

func (a *account) Shared(key schema.Digest, build func() (any, error)) (any, error) {
	if a.shared == nil {
		a.shared = map[schema.Digest]any{}
	}
	if v, ok := a.shared[key]; ok {
		return v, nil
	}
	v, err := build()
	if err == nil {
		a.shared[key] = v
	}
	return v, err
}

// list joins n copies of an item, in which @ stands for its number.
func list(n int, item string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "@", strconv.Itoa(i))
	}
	return strings.Join(items, ",")
}

func heapSize() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestChargedMemoryIsRetainedMemory(t *testing.T) {
	f := func(name string, copies int, text string) {
		t.Helper()
		a, before, kept := &account{}, heapSize(), make([]*Schema, copies)
		for i := range kept {
			kept[i] = must(Compile(schema.Source{Text: strings.Clone(text), Account: a}))
			_ = check(kept[i], `"a"`, a) // compiles the patterns
		}
		ratio := float64(a.bytes) / float64(heapSize()-before)
		runtime.KeepAlive([]any{a, kept, text})
		t.Logf("%s: %d bytes, %.2f times the retained memory", name, a.bytes/copies, ratio)
		if ratio < 0.9 || ratio > 2.2 {
			t.Errorf("%s is charged wrongly", name)
		}
	}
	f("tiny", 1000, `{"$id":"a","$anchor":"a","items":{"$id":"b","$ref":"#"},"enum":[1]}`)
	f("ordinary", 100, `{"properties":{`+list(20, `"field@":{"type":"string","description":"a field","maxLength":10}`)+`}}`)
	f("enum", 1, `{"enum":[`+list(10_000, `@e999`)+`]}`)
	f("constants", 1, `{"anyOf":[`+list(4000, `{"const":@}`)+`]}`)
	f("numbers", 1, `{"anyOf":[`+list(4000, `{"minimum":@e999}`)+`]}`)
	f("escapes", 1, `{"title":"`+strings.Repeat("a", 900_000)+`\n"}`)
	f("anchors", 1, `{"$defs":{`+list(4000, `"d@":{"$anchor":"a@","$ref":"#a@"}`)+`}}`)
	f("long $id", 1, `{"$id":"http://a/`+strings.Repeat("a", 2000)+`/","anyOf":[`+list(1000, `{"$id":"@"}`)+`]}`)
	f("patterns", 1, `{"allOf":[`+list(1000, `{"pattern":"^[\\p{L}\\p{N} .,'-]{1,1@}$"}`)+`]}`)
	f("long pattern", 1, `{"pattern":"`+strings.Repeat(`a.\\p{L}{2}`, 5000)+`"}`)
	f("long class", 1, `{"pattern":"[`+strings.Repeat(`\\PL\\d`, 20_000)+`]"}`)
}

func TestManySubjectsWithPatterns(t *testing.T) {
	a, before := &account{}, heapSize()
	var kept []*Schema
	for i := range 500 {
		text := `{"properties":{` + list(3, `"f@":{"type":"string","pattern":"^[\\p{L}\\p{N} .,'-]{1,`+strconv.Itoa(10+i)+`@}$"}`) + `}}`
		kept = append(kept, must(Compile(schema.Source{Text: text, Account: a})))
	}
	if len(a.shared) > 0 {
		t.Error("patterns are compiled before they are needed")
	}
	for _, s := range kept {
		if check(s, `{"f0":"é","f1":"三","f2":"1"}`, a) != nil || check(s, `{"f2":";"}`, a) == nil {
			t.Fatalf("%s is not enforced", s.root.Value)
		}
	}
	size := heapSize() - before
	runtime.KeepAlive([]any{a, kept})
	t.Logf("%d bytes", size)
	if size > 4<<20 {
		t.Error("the schemas need too much memory")
	}
}

func TestImportsExistOnce(t *testing.T) {
	a := &account{}
	imports := []schema.Import{
		{Name: "a", Text: `{"enum":[` + list(1000, "@") + `]}`},
		{Name: "b", Text: `{"$defs":{"all":{"properties":{` + list(1000, `"f@":{"$ref":"a"},"g@":{"$ref":"#"},"h@":{"const":1}`) + `}}}}`},
	}
	must(Compile(schema.Source{Text: `{}`, Imports: imports, Account: a}))
	for text, imports := range map[string][]schema.Import{`{"$ref":"b#/$defs/all"}`: imports, `{"$ref":"a"}`: imports[:1]} {
		before := a.bytes
		must(Compile(schema.Source{Text: text, Imports: imports, Account: a}))
		if a.bytes-before > 4096 {
			t.Errorf("%s takes %d bytes", text, a.bytes-before)
		}
	}
}

func TestEveryChargeCanFail(t *testing.T) {
	text := `{"$id":"r","properties":{"a":{"$ref":"i#/x"},"m":{"$ref":"http://json-schema.org/draft-07/schema#"}},"required":["a"],
		"patternProperties":{"^(?=b)(b|c+){1,2}":{"uniqueItems":true}},"anyOf":[{"$id":"n","enum":[1]},true],"unevaluatedProperties":false}`
	other := mustCompile(t, `{"properties":{"b":{}},"anyOf":[true,true,true]}`)
	for calls := 1; ; calls++ {
		a := &account{callsMax: calls}
		s, err := Compile(schema.Source{Text: text, Imports: []schema.Import{{Name: "i", Text: `{"x":{"const":1}}`}}, Account: a})
		if err == nil {
			c := &schema.Comparison{Budget: schema.NewBudget(a, schema.StepsMax)}
			s.Compare(other, c)
			err = c.Err()
		}
		if err == nil {
			err = check(s, `{"a":1,"b":[1,2]}`, a)
		}
		if !errors.Is(err, a.err) {
			t.Fatalf("call %d: got %v, want %v", calls, err, a.err)
		}
		if err == nil {
			return
		}
	}
}

// expensive returns schemas with payloads that need much more work than their size.
func expensive() map[string][2]string {
	often := func(part string) string {
		return `{"allOf":[` + list(100, `{"$ref":"#/a"}`) + `],"a":{"allOf":[` + list(100, `{"$ref":"#/b"}`) + `]},"b":` + part + `}`
	}
	long, numbers := strings.Repeat("7", 4000), "["+list(1000, "@")+"]"
	return map[string][2]string{
		"booleans":    {often(`{"anyOf":[` + list(1000, "false") + `,true]}`), `1`},
		"types":       {often(`{"type":[` + list(1000, `"null"`) + `,"number"]}`), `1`},
		"items":       {often(`{"items":true}`), numbers},
		"unevaluated": {often(`{"unevaluatedItems":true}`), numbers},
		"members":     {often(`{}`), "{" + list(500, `"@":1`) + "}"},
		"uniqueItems": {often(`{"uniqueItems":true}`), numbers},
		"const":       {often(`{"const":` + numbers + `}`), numbers},
		"integer":     {often(`{"type":"integer"}`), long},
		"multipleOf":  {often(`{"multipleOf":` + long + `}`), long + "e99999"},
		"length":      {often(`{"minLength":1}`), quote(long)},
		"repetitions": {`{"pattern":"((.?){1000}){1000}x"}`, quote(long)},
		"counters":    {`{"pattern":"((.{1,99999}){1,99999}){1,99999}x"}`, quote(long)},
		"lookahead":   {`{"pattern":"(?=.*(?=.*x))"}`, quote(long)},
		"class":       {`{"pattern":"[` + strings.Repeat(`\\p{Lu}`, 2000) + `]"}`, quote(strings.Repeat("三", 2000))},
		"groups":      {`{"pattern":"` + strings.Repeat("(", 10_000) + `"}`, `""`},
	}
}

func TestExpensiveChecksEnd(t *testing.T) {
	for name, c := range expensive() {
		budget := schema.NewBudget(nil, 100_000+64*len(c[1])) // less than a payload has, so that small cases suffice
		if err := mustCompile(t, c[0]).Check(nil, []byte(c[1]), budget); !errors.Is(err, schema.ErrLimit) {
			t.Errorf("%s: got %v, want the limit", name, err)
		}
	}
}

// BenchmarkStep shows whether steps are proportional to time.
func BenchmarkStep(b *testing.B) {
	for name, c := range expensive() {
		b.Run(name, func(b *testing.B) {
			s, a := mustCompile(b, c[0]), &account{}
			for b.Loop() {
				_ = check(s, c[1], a)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(a.steps), "ns/step")
		})
	}
}
