package protobuf

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestOrderOfMapsAndMessages(t *testing.T) {
	f := func(sent *Schema, lookup bool, stored *Schema, want bool) {
		t.Helper()
		r, text := sent.request, stored.Canonical(false)
		r.Lookup = lookup
		if got := slices.Contains(sent.For(r).Meanings(false), mustCompile(t, text).Meanings(false)[0]); got != want {
			t.Errorf("%s with %+v finds %s: got %v, want %v", sent.text, r, text, got, want)
		}
	}
	mapFirst, mapLast := mustCompile(t, message(mapField+messageA)), mustCompile(t, message(messageA+mapField))
	javascript := mustCompile(t, descriptor(t, mapFirst.text)).For(Request{SkipsEntries: true})
	python := mustCompile(t, descriptor(t, mapLast.text))
	f(mapFirst, false, javascript, false)
	f(javascript, false, mapFirst, false)
	f(mapFirst, true, javascript, true)
	f(javascript, true, mapFirst, true)
	f(javascript, false, javascript, true)
	f(mapLast, false, python, true)
	f(python, false, mapLast, true)
	f(python, false, mustCompile(t, message(messageA+writtenEntry)), true)
}

// arrangements returns each merge of two lists that keeps the order within them.
func arrangements(a, b []string) (bodies []string) {
	if len(a) == 0 || len(b) == 0 {
		return []string{strings.Join(slices.Concat(a, b), " ")}
	}
	for _, rest := range arrangements(a[1:], b) {
		bodies = append(bodies, a[0]+" "+rest)
	}
	for _, rest := range arrangements(a, b[1:]) {
		bodies = append(bodies, b[0]+" "+rest)
	}
	return bodies
}

// A client is the request of a serializer, with the message indexes that it writes.
type client struct {
	sent    *Schema
	indexes map[string][]int // by the name of the message
}

// clientsOf returns the clients that count as Python, Go and JavaScript do. The indexes are from protoc's descriptor of the source.
func clientsOf(t *testing.T, source string) []client {
	encoded, file := descriptor(t, source), new(descriptorpb.FileDescriptorProto)
	data, _ := base64.StdEncoding.DecodeString(encoded)
	if err := proto.Unmarshal(data, file); err != nil {
		t.Fatal(err)
	}
	count := func(skipEntries bool) map[string][]int {
		indexes := map[string][]int{}
		var add func(path []int, messages []*descriptorpb.DescriptorProto)
		add = func(path []int, messages []*descriptorpb.DescriptorProto) {
			i := 0
			for _, m := range messages {
				isEntry := m.GetOptions().GetMapEntry()
				if !isEntry {
					indexes[m.GetName()] = append(slices.Clone(path), i)
					add(indexes[m.GetName()], m.NestedType)
				}
				if !isEntry || !skipEntries {
					i++
				}
			}
		}
		add(nil, file.MessageType)
		return indexes
	}
	return []client{
		{mustCompile(t, encoded), count(false)},
		{mustCompile(t, source), count(false)},
		{mustCompile(t, encoded).For(Request{SkipsEntries: true}), count(true)},
	}
}

// Whichever version a lookup finds, each record of the client is valid, and is either decoded as its message or named as ambiguous.
func TestLookupsWithOtherIndexes(t *testing.T) {
	// The field 1 is in all messages, and each other field in only one.
	ownField := map[string]byte{"M": 9, "A": 10, "B": 11, "C": 12, "G": 13, "X": 14, "Y": 15}
	body := func(name, rest string) string {
		return fmt.Sprintf("{ optional int32 shared = 1; optional int32 own = %d; %s }", ownField[name], rest)
	}
	declare := func(name, rest string) string { return "message " + name + body(name, rest) }
	const m, n = "map<string, int32> m = 2;", "map<string, int32> n = 3;"
	families := [][]string{arrangements([]string{m, n}, []string{declare("A", ""), declare("B", ""), declare("C", "")})}
	families = append(families, arrangements([]string{m, "optional group G = 3 " + body("G", "")}, []string{declare("A", ""), declare("B", "")}), nil)
	for _, inner := range arrangements([]string{m}, []string{declare("X", ""), declare("Y", "")}) {
		families[2] = append(families[2], arrangements([]string{m}, []string{declare("A", inner), declare("B", "")})...)
	}

	checkRecords := func(c client, stored *Schema) {
		for name, indexes := range c.indexes {
			distinct, ambiguous := []byte{ownField[name] << 3, 1}, []byte{1 << 3, 1}
			if d, _, err := stored.Select(indexes, distinct); err != nil || string(d.Name()) != name {
				t.Fatalf("%s of %s in %s: got %v and %v", name, c.sent.text, stored.text, d, err)
			}
			if d, other, _ := stored.Select(indexes, ambiguous); string(d.Name()) != name && other == "" {
				t.Fatalf("%s of %s in %s: got %s without a warning", name, c.sent.text, stored.text, d.Name())
			}
			if err := stored.Check(indexes, distinct, freeBudget()); err != nil {
				t.Fatalf("%s of %s in %s: %v", name, c.sent.text, stored.text, err)
			}
		}
	}
	for _, family := range families { // the sources of a family differ only in the places of their maps and groups
		var clients []client
		for _, rest := range family {
			clients = append(clients, clientsOf(t, `syntax = "proto2"; `+declare("M", rest))...)
		}
		for _, normalize := range []bool{false, true} {
			var lookups [][]schema.Digest
			for _, c := range clients {
				lookups = append(lookups, c.sent.ForLookup().Meanings(normalize))
			}
			for i, registrant := range clients {
				stored := mustCompile(t, registrant.sent.Canonical(normalize))
				meaning, isSourceFile := stored.Meanings(normalize)[0], !registrant.sent.fromDescriptor
				for j, c := range clients {
					switch {
					case slices.Contains(lookups[j], meaning):
						checkRecords(c, stored)
					case isSourceFile || i == j:
						t.Fatalf("%s with %+v does not find %s", c.sent.text, c.sent.request, stored.text)
					}
				}
			}
		}
	}
}

func TestCheckRejectsWhatNoCountingExplains(t *testing.T) {
	s := mustCompile(t, message(mapField+`message A { int32 a = 1; } message B { string b = 1; } message C { string c = 1; }`))
	for index, wantValid := range []bool{true, true, false, false, false} { // A has the index 0 or 1
		if err := s.Check([]int{0, index}, []byte("\x08\x01"), freeBudget()); (err == nil) != wantValid {
			t.Errorf("an A with the index %d: got %v, want valid = %t", index, err, wantValid)
		}
	}
}
