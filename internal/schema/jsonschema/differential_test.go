package jsonschema

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/gregor-kafka/gregor/internal/schema"
)

var seeds = flag.Uint64("seeds", 400, "how many schemas of each draft, and how many patterns, to generate")

// A generator expands the placeholders in templates.
type generator struct {
	*rand.Rand
	draft draft
}

func (g generator) pick(choices string) string {
	list := strings.Fields(choices)
	return list[g.IntN(len(list))]
}

// expand replaces @S with a schema, @R with a schema that may recurse, @V with a value, @N with a number, @C with a count, @K with
// a name and @P with a pattern.
func (g generator) expand(template string, depth int) string {
	parts := strings.Split(template, "@")
	for i, part := range parts[1:] {
		var text string
		switch kind := part[0]; {
		case kind == 'R' && g.IntN(4) == 0:
			text = g.pick(`{"$ref":"#"} {"$ref":"#/definitions/d","minimum":1} {"$recursiveRef":"#"} {"$dynamicRef":"#"}`)
		case kind == 'R' || kind == 'S':
			text = g.schema(depth - 1)
		case kind == 'V' && depth > 0 && g.IntN(3) > 0:
			text = g.expand(g.pick(`[@V] [@V,@V] [@V,@V,@V] {@K:@V} {"a":@V,"b":@V} {"ab":@V,"b":@V,"a":@V}`), depth-1)
		case kind == 'V':
			text = g.expand(g.pick(`@N @N @K @K null true false [] {}`), 0)
		case kind == 'N':
			text = g.pick(`0 -0.0 1 1.0 10e-1 2 -2 0.3 1.5 -1.5 30 1e30 9007199254740993 9007199254740992`)
		case kind == 'C':
			text = g.pick(`0 1 2 3`)
		case kind == 'K':
			text = g.pick(`"a" "b" "ab" "\u0061" "é" ""`)
		case kind == 'P':
			text = g.pick(`"^a" "b$" "^\\p{L}{1,1}$"`)
		}
		parts[i+1] = text + part[1:]
	}
	return strings.Join(parts, "")
}

func (g generator) schema(depth int) string {
	if g.draft > draft4 && g.IntN(6) == 0 {
		return g.pick("true false")
	}
	choices := `"type":"integer" "type":["object","array"] "type":["string","number","null"] "enum":[@N,@K,[@V]] "const":@V "minimum":@N
		"maximum":@N "multipleOf":0.1 "multipleOf":1.5 "multipleOf":2 "minLength":@C "maxLength":@C "pattern":@P "minItems":@C "maxItems":@C
		"uniqueItems":true "minProperties":@C "maxProperties":@C "required":[@K] "dependencies":{@K:[@K]} "dependentRequired":{@K:[@K]}
		"additionalProperties":false "unevaluatedProperties":false "unevaluatedItems":false `
	if g.draft == draft4 {
		choices += `"minimum":@N,"exclusiveMinimum":true "maximum":@N,"exclusiveMaximum":true `
	} else {
		choices += `"exclusiveMinimum":@N "exclusiveMaximum":@N `
	}
	if depth > 0 {
		choices += strings.Repeat(`"allOf":[@S,@S] "anyOf":[@S,@S] "oneOf":[@S,@S] "not":@S "if":@S,"then":@S,"else":@S "if":@S "items":@R
			"prefixItems":[@R,@R] "additionalItems":@R "contains":@R "contains":@R,"minContains":@C,"maxContains":@C "unevaluatedItems":@R
			"properties":{@K:@R,@K:@R} "patternProperties":{@P:@R} "additionalProperties":@R "propertyNames":@S "unevaluatedProperties":@R
			"dependencies":{@K:@S} "dependentSchemas":{@K:@S} `, 3)
	}
	if depth > 0 && g.draft < draft2020 {
		choices += `"items":[@R] "items":[@R,@R],"additionalItems":@R`
	}
	members := make([]string, 1+g.IntN(3))
	for i := range members {
		members[i] = g.expand(g.pick(choices), depth)
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestAgainstLibrary(t *testing.T) {
	read := func(text string) any { return must(library.UnmarshalJSON(strings.NewReader(text))) }
	results := map[bool]int{}
	for _, uri := range metaschemas {
		for seed := range *seeds {
			g := generator{rand.New(rand.NewPCG(seed, 0)), draftOf(uri, undeclared)}
			extra := g.pick(`"title":"" "title":"" "unevaluatedItems":false,"unevaluatedProperties":false`)
			text := g.expand(`{"$schema":"`+uri+`","definitions":{"d":@S},"allOf":[@S],`+extra+`}`, 3)
			compiler := library.NewCompiler()
			if err := compiler.AddResource("urn:test", read(text)); err != nil {
				t.Fatal(err)
			}
			ours, theirs := mustCompile(t, text), must(compiler.Compile("urn:test"))
			for range 20 {
				value := g.expand("@V", 2)
				got, want := check(ours, value, nil), theirs.Validate(read(value))
				if (got == nil) != (want == nil) {
					t.Fatalf("seed %d: %s\n%s: got %v, want %v", seed, text, value, got, want)
				}
				results[got == nil]++
			}
		}
	}
	if min(results[true], results[false]) < max(results[true], results[false])/4 {
		t.Errorf("the values are one-sided: %v", results)
	}
}

func (g generator) pattern(depth int) (text string) {
	for range 1 + g.IntN(3) {
		atom := g.pick(`a a b é . \d \W [ab] [^a] [a-c1-] []a] \p{L} [\P{Ll}b] [[:alpha:]] \x61 \Qa.\E (^) ($) (\b) (\B) (?m:^) (?m:$) (?s:.) (?i:[^a]) (?i:É) ()`)
		if depth > 0 && g.IntN(3) == 0 {
			atom = "(" + g.pattern(depth-1) + strings.Repeat("|", g.IntN(2)) + g.pattern(depth-1) + ")"
		}
		text += atom + strings.Repeat(g.pick(`* + ? *? {0} {1} {2} {2,} {0,2} {1,3} {2,3}?`), g.IntN(2))
	}
	return text
}

func TestPatternsAgainstRegexp(t *testing.T) {
	m := &matcher{budget: schema.NewBudget(nil, math.MaxInt)}
	for seed := range 5 * *seeds {
		g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		source := fmt.Sprintf(g.pick("%s ^%s ^%s$ ^%s$"), g.pattern(2))
		theirs := regexp.MustCompile(source)
		for range 30 {
			text := make([]rune, g.IntN(7))
			for i := range text {
				text[i] = []rune("aaabbAé1.\n")[g.IntN(10)]
			}
			if got, supported := m.match(source, string(text)); !supported || got != theirs.MatchString(string(text)) {
				t.Fatalf("%s, %q: got %v, supported=%v", source, string(text), got, supported)
			}
		}
	}
}
