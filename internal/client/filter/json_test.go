package filter

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// checkAgainstDecoded compares every path of v with the result of encoding/json.
func checkAgainstDecoded(e *evaluation, v value, want any) error {
	e.steps, e.bytes = 0, 0
	var got any
	switch want := want.(type) {
	case map[string]any:
		for name, member := range want {
			if err := checkAgainstDecoded(e, e.member(v, textValue([]byte(name))), member); err != nil {
				return fmt.Errorf("[%q]%w", name, err)
			}
			if _, ok := want[name+"x"]; !ok && e.member(v, textValue([]byte(name+"x"))).kind != missing {
				return fmt.Errorf(": found the member %qx", name)
			}
		}
		if v.kind == object {
			return nil
		}
	case []any:
		for i, element := range want {
			if err := checkAgainstDecoded(e, e.member(v, integerValue(int64(i))), element); err != nil {
				return fmt.Errorf("[%d]%w", i, err)
			}
		}
		if v.kind == array && e.length(v).integer == int64(len(want)) {
			return nil
		}
	}
	switch v.kind {
	case null:
	case boolean:
		got = v.isTrue()
	case number:
		got = json.Number(e.textOf(v))
	case text:
		got = string(v.data)
	default:
		got = v
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf(": got %#v, want %#v", got, want)
	}
	return nil
}

func checkJSON(data []byte) error {
	var want any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&want); err != nil {
		return err
	}
	parsed, err := new(typed.Builder).ParseJSON(data)
	if err != nil {
		return err
	}
	var again any
	decoder = json.NewDecoder(bytes.NewReader(parsed.AppendJSON(nil, typed.Readable)))
	decoder.UseNumber()
	if err := decoder.Decode(&again); err != nil || !reflect.DeepEqual(again, want) {
		return fmt.Errorf("the readable form is %s: %v", parsed.AppendJSON(nil, typed.Readable), err)
	}
	e := &evaluation{size: len(data)}
	return checkAgainstDecoded(e, e.fromTyped(parsed), want)
}

func drawJSON(t *rapid.T, depth int) string {
	pick := func(choices ...string) string { return rapid.SampledFrom(choices).Draw(t, "") }
	space := func() string { return pick("", "", " ", "\r\n\t") }
	str := func() (s string) {
		for range rapid.IntRange(0, 3).Draw(t, "") {
			s += pick("a", `\u0061`, "é", `\\`, `\"`, `\/`, `\n`, `\ud83d\ude00`, `\ud83d`, `\ude00`, `\ufffd`, "}", "]", ",", ":", "{", "[")
		}
		return `"` + s + `"`
	}
	kind := rapid.IntRange(0, min(depth+1, 3)).Draw(t, "")
	if kind < 2 {
		return space() + pick(str(), "null", "true", "false", "0", "-1.50e+3", "18446744073709551617") + space()
	}
	children := make([]string, rapid.IntRange(0, 4).Draw(t, ""))
	for i := range children {
		children[i] = drawJSON(t, depth-1)
		if kind == 3 {
			children[i] = space() + str() + space() + ":" + children[i]
		}
	}
	return space() + "[{"[kind-2:kind-1] + strings.Join(children, ",") + space() + "]}"[kind-2:kind-1] + space()
}

// Reading single fields gives the same values as decoding the whole document.
func TestFieldsEqualFullDecoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 10 {
			data := drawJSON(t, 4)
			if err := checkJSON([]byte(data)); err != nil {
				t.Fatalf("%s\n%v", data, err)
			}
		}
	})
}

func FuzzFilter(f *testing.F) {
	for _, expression := range trueExpressions {
		f.Add("é", expression, order().Value)
	}
	f.Fuzz(func(t *testing.T, substring, expression string, data []byte) {
		r := order()
		r.Value = data
		if first, second := outcome(t, "", expression, nil, r), outcome(t, "", expression, nil, r); first != second && !strings.Contains(expression, "now") {
			t.Errorf("got %s, and then %s", first, second)
		}
		if got := outcome(t, substring, "", nil, r); len(substring) <= LengthMax && bytes.Contains(data, []byte(substring)) && got != "true" {
			t.Errorf("the substring was not found: %s", got)
		}
		if len(data) < 2*typed.MaxDepth && json.Valid(data) && utf8.Valid(data) {
			if err := checkJSON(data); err != nil {
				t.Error(err)
			}
		}
	})
}
