package protobuf

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A ledger is an Account without limits.
type ledger struct {
	steps, bytes int
	shared       map[schema.Digest]any
}

func (l *ledger) Charge(steps, bytes int) error {
	l.steps, l.bytes = l.steps+steps, l.bytes+bytes
	return nil
}

func (l *ledger) Shared(key schema.Digest, build func() (any, error)) (_ any, err error) {
	if l.shared[key] == nil {
		l.shared[key], err = build()
	}
	return l.shared[key], err
}

// repeated returns copies of text, in which # stands for 1, 2 and so on.
func repeated(count int, text string) string {
	var b strings.Builder
	for i := range count {
		b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return b.String()
}

func ordinaryText() string {
	return proto3 + repeated(147, "message S# {\n"+repeated(20, "  string field_# = #;\n")+"}\n")
}

func memory() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestChargedMemory(t *testing.T) {
	long := strings.Repeat("N", nameMax)
	builtInFiles()
	for name, text := range map[string]string{
		"ordinary":            ordinaryText(),
		"ordinary descriptor": mustCompile(t, ordinaryText()).Serialized(),
		"ordinary options":    message(repeated(2000, `string f# = # [(v.field).string = {min_len: 1, pattern: "^[a-z]+$"}];`)),
		"small messages":      proto3 + repeated(3000, "message M#{int32 a=1;}"),
		"maps":                message(repeated(2000, "map<int32,M> m#=#;")),
		"constants":           "enum E{" + repeated(5000, "C#=#;") + "}",
		"long names":          proto3 + repeated(30, "message "+long+"{") + repeated(300, "message M#{} M# m#=#;") + repeated(30, "}"),
		"range options":       "message M{extensions " + repeated(300, "#,") + "999[" + repeated(100, "(a#)=1,") + "(b)=1];}",
		"deep list":           "option (a)=" + repeated(400, "{a:") + "[" + repeated(2000, "1,") + "]" + repeated(400, "}") + ";",
		"deep range options":  "message M{extensions " + repeated(10, "#,") + "999[(a)=" + repeated(400, "{a:") + "1" + repeated(400, "}") + "];}",
		"extensions":          repeated(30, "message "+long+"{") + repeated(30, "}") + "extend " + repeated(30, "."+long) + "{" + repeated(300, "optional bool e#=#;") + "}",
		"members":             "option (a)={" + repeated(5000, "a#:1 ") + "};",
		"control bytes":       `option (a)="` + repeated(100_000, "\x01") + `";`,
	} {
		account := new(ledger)
		memory() // pools are emptied by the second collection
		before := memory()
		s, err := Compile(schema.Source{Text: strings.Clone(text), Account: account})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		after := memory()
		retained, printed := after-before, max(len(s.Canonical(true)), len(s.Serialized()))
		t.Logf("%s: %d bytes, charged %d, retained %d, printed %d", name, len(text), account.bytes, retained, printed)
		// A buffer that doubles and its copy take three times the text.
		if retained > account.bytes || 3*printed > 2*account.bytes || strings.HasPrefix(name, "ordinary") && account.bytes > 2*retained {
			t.Errorf("%s: the charge does not fit", name)
		}
	}
}

func TestImportsAreShared(t *testing.T) {
	account := &ledger{shared: map[schema.Digest]any{}}
	compile := func(leaf string) (*Schema, int) {
		before := account.bytes
		s, err := Compile(schema.Source{Text: proto3 + `import "large"; message M { L l = 1; }`, Account: account, Imports: []schema.Import{
			{Name: "leaf", Text: proto3 + leaf}, {Name: "large", Text: ordinaryText() + `import public "leaf";`},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return s, account.bytes - before
	}
	first, _ := compile("message L {}")
	if second, size := compile("message L {}"); second.imported["large"] != first.imported["large"] || size > 4096 {
		t.Errorf("the second schema has %d bytes, want a shared import", size)
	}
	if other, _ := compile("enum L { A = 0; }"); other.Check([]int{0}, []byte("\x08\x00"), freeBudget()) != nil {
		t.Error("another version of an indirect import was not used")
	}
}

func TestRepeatedNamesMakeLittleGarbage(t *testing.T) {
	const count = 1000
	for _, text := range []string{
		message(repeated(count, "optional M a = 1;")),
		message("M " + repeated(100, "a_") + " = 1 [" + repeated(count, "json_name = a,") + "a = 1];"),
		"package " + repeated(100, "a.") + "a;" + repeated(count, "option (x#) = 1;"),
	} {
		allocations := testing.AllocsPerRun(1, func() {
			s, err := Compile(schema.Source{Text: text, Lenient: true})
			if err != nil {
				t.Fatal(err)
			}
			s.Meanings(true)
			s.Serialized()
		})
		if allocations > 40*count {
			t.Errorf("%.60s: got %v allocations for %d declarations", text, allocations, count)
		}
	}
}

func TestDiamondsOfImportsWithoutAnAccount(t *testing.T) {
	source := schema.Source{Text: `import "1";`}
	for i := range 100 {
		source.Imports = append(source.Imports, schema.Import{Name: fmt.Sprint(i), Text: fmt.Sprintf(`import public "%d"; import public "%d";`, i+1, i+2)})
	}
	if _, err := Compile(source); err != nil {
		t.Error(err)
	}
}

func TestComparisonIsLinear(t *testing.T) {
	text := message(repeated(5000, "oneof o# { N# f# = #; } message N# { M m = 1; }"))
	c := &schema.Comparison{Budget: schema.NewBudget(nil, 20*5000)}
	mustCompile(t, text).Compare(mustCompile(t, text), c)
	if c.Err() != nil || len(c.Found) > 0 {
		t.Errorf("got %v and %v", c.Err(), c.Found)
	}
}

func BenchmarkCompile(b *testing.B) {
	account := new(ledger)
	source := schema.Source{Text: ordinaryText(), Account: account}
	for b.Loop() {
		if _, err := Compile(source); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(account.steps/b.N), "steps/op")
}
