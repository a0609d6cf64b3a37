package protobuf

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
)

const (
	proto3 = `syntax = "proto3"; `
	rules  = `syntax = "proto2"; package r; import "google/protobuf/descriptor.proto"; import "google/protobuf/any.proto";
		message R { optional double min = 1; optional float max = 2; repeated sint32 in = 3 [packed = true]; optional R r = 4;
			optional bytes b = 5; optional google.protobuf.Any any = 6; extensions 100 to max; }
		extend R { optional bool x = 100; } extend google.protobuf.FieldOptions { optional R rule = 50000; }`

	mapField     = `map<string, int32> m = 1; `
	writtenEntry = `repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; int32 value = 2; } `
	messageA     = `message A { int32 a = 1; } `
	messageB     = `message B { int32 b = 1; string note = 2; } `
)

func message(body string) string { return proto3 + "message M { " + body + " }" }

func withOptions(options string) string {
	return proto3 + `import "rules.proto"; message M { int32 n = 1 [` + options + `]; }`
}

func mustCompile(tb testing.TB, text string) *Schema {
	tb.Helper()
	s, err := Compile(schema.Source{Text: text, Imports: []schema.Import{{Name: "rules.proto", Text: rules}}})
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	return s
}

// descriptor compiles a text by protoc's rules.
func descriptor(tb testing.TB, text string) string {
	tb.Helper()
	s, err := protogen.Compile([]protogen.File{{Name: "rules.proto", Text: rules}, {Name: "main.proto", Text: text}})
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	data, err := proto.Marshal(s.Set.File[len(s.Set.File)-1])
	if err != nil {
		tb.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

func TestIndexesDoNotMove(t *testing.T) {
	f := func(sent string, r Request, index int) {
		t.Helper()
		s := mustCompile(t, sent).For(r)
		for _, stored := range []string{s.Canonical(r.Normalize), s.Canonical(true)} {
			forms := []string{stored, mustCompile(t, stored).Serialized(), mustCompile(t, stored).For(Request{Normalize: s.fromDescriptor}).Canonical(true)}
			if s.fromDescriptor {
				forms = append(forms, descriptor(t, stored))
			}
			for _, text := range forms {
				got, err := mustCompile(t, text).Encode("M.A", []byte("{}"))
				if err != nil || !slices.Equal(got, schema.AppendIndexes(nil, []int{0, index})) {
					t.Errorf("%s: got %x and %v, want the index %d", text, got, err, index)
				}
			}
		}
	}
	for _, r := range []Request{{}, {Normalize: true}} {
		f(message(mapField+messageA+messageB), r, 0)
		f(descriptor(t, message(mapField+messageA+messageB)), r, 1)
		f(descriptor(t, message(messageA+mapField+messageB)), r, 0)
		f(descriptor(t, message(messageB+messageA+mapField)), r, 1)
		f(descriptor(t, `message M { optional group G = 1 {} optional G again = 2; message A {} }`), r, 1)
	}
	f(descriptor(t, message(mapField+messageA)), Request{SkipsEntries: true}, 0)
	f(message(writtenEntry+messageA), Request{}, 1)
	f(message(writtenEntry+messageA), Request{Normalize: true}, 0)
}

func TestSelect(t *testing.T) {
	f := func(text string, index int, payload, want, wantOther string) {
		t.Helper()
		d, other, err := mustCompile(t, text).Select([]int{0, index}, []byte(payload))
		if err != nil || string(d.Name()) != want || other != wantOther {
			t.Errorf("%s, index %d: got %v, %q and %v, want %s and %q", text, index, d, other, err, want, wantOther)
		}
	}
	text := message(mapField + messageB + messageA)
	f(text, 0, "\x08\x01", "B", "")
	f(text, 1, "\x08\x01", "A", "M.B")
	f(text, 1, "\x12\x01a", "B", "")
	f(text, 2, "\x08\x01", "A", "")
	f(descriptor(t, text), 1, "\x08\x01", "B", "")
	twoMaps := message(mapField + `map<string, int32> n = 2; ` + messageB + messageA) // B has the index 1 if it was between the maps
	f(twoMaps, 1, "\x12\x01a", "B", "")
	f(twoMaps, 1, "\x08\x01", "A", "M.B")
	if got := mustCompile(t, `import public "rules.proto";`).RecordName([]int{0}); got != "r.R" {
		t.Errorf("a file of one public import: got %q, want r.R", got)
	}
}

func TestMeanings(t *testing.T) {
	f := func(sent string, r Request, stored string, want bool) {
		t.Helper()
		if got := slices.Contains(mustCompile(t, sent).For(r).Meanings(r.Normalize), mustCompile(t, stored).Meanings(false)[0]); got != want {
			t.Errorf("%s finds %s: got %v, want %v", sent, stored, got, want)
		}
	}
	plain, lookup, normalize := Request{}, Request{Lookup: true}, Request{Normalize: true}
	rule, bare := withOptions(`(r.rule) = {min: -90 max: 0.1 in: [1, 2]}`), withOptions(`json_name = "n"`)
	f(withOptions(`(.r.rule).in = 1, (r.rule).max = 1e-1, (r.rule).in = 0x2, (r.rule).min = -90.0`), plain, rule, true)
	f(withOptions(`(r.rule) = {min: -90 max: 0.1 in: [2, 1]}`), plain, rule, false)
	f(withOptions(`(r.rule).min = 0.0001`), normalize, withOptions(`(r.rule).min = 0`), false)
	f(withOptions(`(r.rule).b = "\x99"`), plain, withOptions("(r.rule).b = \"\u0099\""), true)
	f(descriptor(t, rule), plain, rule, true)
	f(descriptor(t, rule), plain, bare, true)
	f(rule, lookup, bare, false)
	f(bare, lookup, rule, false)
	f(withOptions(`json_name = "N"`), lookup, bare, false)

	one, two := message(mapField+messageA), message(mapField+messageA+messageB)
	f(message(writtenEntry), plain, message(mapField), true)
	f(descriptor(t, two), plain, message(writtenEntry+messageA+messageB), true)
	f(descriptor(t, two), lookup, two, true)
	f(descriptor(t, two), normalize, two, false)
	f(descriptor(t, one), plain, one, false)
	f(descriptor(t, one), lookup, one, true)
	f(descriptor(t, one), Request{Lookup: true, SkipsEntries: true}, message(writtenEntry+messageA), true)
	f(message(writtenEntry+messageA), lookup, one, false)
	f(message(writtenEntry+messageA), Request{Lookup: true, SubjectNormalizes: true}, one, true)
	f(message(writtenEntry+messageA), Request{Lookup: true, Normalize: true}, descriptor(t, one), true)
	f(message(writtenEntry+messageA+messageB), Request{Lookup: true, Normalize: true}, descriptor(t, two), false)
	f(descriptor(t, two), Request{Lookup: true, SkipsEntries: true}, descriptor(t, two), false)
	f(two, plain, descriptor(t, two), false)
	f(two, lookup, descriptor(t, two), true)
	f(descriptor(t, two), lookup, message(mapField+messageB+messageA), false)
	f(message(messageA+messageB), normalize, message(messageB+messageA), false)
	f(message(`int32 b = 2; int32 a = 1;`), plain, message(`int32 a = 1; int32 b = 2;`), false)
	f(message(`int32 b = 2; int32 a = 1;`), normalize, message(`int32 a = 1; int32 b = 2;`), true)
}

func TestOptionsThatWireCannotRead(t *testing.T) {
	f := func(options, want string) {
		t.Helper()
		text := withOptions(options)
		got := mustCompile(t, text).Repaired()
		if !MayNeedRepair(text) || !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("%s: got %s, want %s", options, got, want)
		}
		if a, b := mustCompile(t, descriptor(t, got)).Canonical(true), mustCompile(t, descriptor(t, text)).Canonical(true); a != b {
			t.Errorf("protoc reads %s, want %s", a, b)
		}
	}
	f(`(r.rule) = { min : - 90 , max : - inf }`, `{ min: -90, max: -inf }`)
	f(`(r.rule).min = 1e+06`, `min = 1e06`)
	f(`(r.rule) = { r < in : 1 > }`, `{ r: { in: 1 } }`)
	f(`(r.rule) = { [ r . x ] : true }`, `{ [r.x]: true }`)
	f(`(r.rule).r.min = 1, (r.rule).r.(r.x) = true`, `(r.rule) = { r: { min: 1, [r.x]: true } }`)
	f(`(r.rule) = { any { [type.googleapis.com/r.R] { b: "a" } } }`, `type_url: "type.googleapis.com/r.R", value: "*\001a"`)
	f(`(r.rule) = { b : "- 90" }`, `{ b : "- 90" }`)
}

// Confluent's registry accepts these, and protoc does not.
func TestSchemasThatProtocRejects(t *testing.T) {
	f := func(text, json, want string) {
		t.Helper()
		s := mustCompile(t, mustCompile(t, text).Canonical(true))
		got, err := s.Encode("M", []byte(json))
		if failure := errors.Join(err, s.Check([]int{0}, []byte(want), freeBudget())); failure != nil || string(got[1:]) != want {
			t.Errorf("%s: got %q and %v, want %q", text, got, failure, want)
		}
		mustCompile(t, s.Serialized())
	}
	for _, rest := range []string{
		`reserved 1, "n", 1 to 5;`, `extensions 1 to 9;`, `oneof empty {}`, `enum Empty {}`, `option unknown = 1;`, `option deprecated = 7;`,
		`int32 N = 2;`, `int32 line_1 = 2; int32 line1 = 3;`, `int32 a = 19000;`, `int32 a = 2 [default = 5];`, `string a = 2 [packed = true];`,
		`int32 a-b = 2;`, `message n {}`, `oneof n { int32 a = 2; }`, `google.protobuf.Timestamp t = 2;`, `r.R r = 2;`, `extend M { int32 a = 7; }`,
		`option (a) = [1, 2];`, `group G = 2 {}`, `map<int32, E> e = 2; enum E { A = 1; }`, `extend Gone {}`,
	} {
		f(message(`int32 n = 1; `+rest), `{"n":1}`, "\x08\x01")
	}
	for _, enums := range []string{
		`enum D { X = 0; } enum E { Y = 0; X = 1; }`, `enum E { X = 1; }`, `enum E { x = 0; X = 1; }`, `enum E { E = 0; Y = 1; X = 1; }`,
		`enum E { option allow_alias = true; N = -1; M = 0; X = 1; }`, `enum E { X = 1; } package my-app.1; import "gone.proto"; import "gone.proto";`,
	} {
		f(message(`E e = 1;`)+enums, `{"e":"X"}`, "\x08\x01")
	}
}

func TestUnusableSchemasAreOnlyAcceptedAsStored(t *testing.T) {
	for body, want := range map[string]string{
		`int32 a = 1; int32 b = 1;`: "both have the number 1", `int32 a = 1; int32 a = 2;`: "M.a is declared twice", `int32 a = 0;`: "the number 0",
		`message A {} message A {}`: "M.A is declared twice", `map<string, X> m = 1;`: `unknown type "X"`,
	} {
		if _, err := Compile(schema.Source{Text: message(body)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", body, err, want)
		}
		s, err := Compile(schema.Source{Text: message(body), Lenient: true})
		if err == nil {
			_, err = s.Messages()
		}
		if err != nil {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestNestingLimit(t *testing.T) {
	nested := func(levels int) string { return strings.Repeat("message M {", levels) + strings.Repeat("}", levels) }
	mustCompile(t, descriptor(t, nested(31)))
	if _, err := Compile(schema.Source{Text: nested(32)}); !errors.Is(err, schema.ErrLimit) || !strings.Contains(err.Error(), "31 levels") {
		t.Errorf("got %v, want the limit", err)
	}
}

// FuzzMeaning checks that printing keeps the meaning of texts and descriptors, and that no conversion panics.
func FuzzMeaning(f *testing.F) {
	for _, text := range []string{rules, message(writtenEntry + messageA), message(mapField + messageA + `oneof o { E e = 2; } enum E { X = 0; }`),
		withOptions(`(r.rule).r.(r.x) = true, (r.rule).in = -1, (r.rule).any = { value: "\xff" }`)} {
		data, _ := base64.StdEncoding.DecodeString(mustCompile(f, text).Serialized())
		f.Add([]byte(text))
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, text := range []string{string(data), base64.StdEncoding.EncodeToString(data)} {
			source := schema.Source{Text: text, Imports: []schema.Import{{Name: "rules.proto", Text: rules}}, Lenient: true}
			s, err := Compile(source)
			if err != nil {
				continue
			}
			_, _ = s.Messages()
			_, _ = s.Encode("", []byte(`{"m": {"a": 1}, "n": 1}`))
			_ = s.Check([]int{0}, data, freeBudget())
			s.Serialized()
			for _, r := range []Request{{}, {Normalize: true, SkipsEntries: true, Lookup: true}} {
				s.For(r).Meanings(r.Normalize)
				source.Text = s.For(r).Canonical(r.Normalize)
				stored, err := Compile(source)
				if err != nil {
					t.Fatalf("%s\nis stored as\n%s\n%v", text, source.Text, err)
				}
				s.Compare(stored, &schema.Comparison{Budget: freeBudget()})
			}
			source.Text, source.Lenient = s.Canonical(false), false
			if again, err := Compile(source); err == nil && again.Meanings(true)[0] != s.Meanings(true)[0] {
				t.Errorf("%s\nhas another meaning than\n%s", source.Text, text)
			}
		}
	})
}
