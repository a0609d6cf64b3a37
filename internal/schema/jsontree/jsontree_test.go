package jsontree

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestOrderAndDigitsAreKept(t *testing.T) {
	v, err := Parse(` {"b": 1.50, "a": ["\u00e9\u001f\/\ud83d\ude00", null], "b": 1E+2} `)
	if want := `{"b":1E+2,"a":["é\u001F/😀",null]}`; err != nil || v.String() != want {
		t.Errorf("got %s and %v, want %s", v, err, want)
	}
	if other, _ := Parse(`{"a":["é\u001f/😀",null],"b":100.0}`); other.Identity() != v.Identity() {
		t.Errorf("%s differs from %s", other.Identity(), v.Identity())
	}
}

// FuzzParse compares the parser and the printer with encoding/json.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{`{"a":[1,-0.5e3,true,null],"a":{}}`, `"\ud800\u0041\n"`, `[1,]`, `01`, `{"a" 1}`, "\"\t\"", strings.Repeat("[", 600)} {
		f.Add(seed)
	}
	decode := func(text string) (v any) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		_ = d.Decode(&v)
		return v
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseWithComments(text, nil)
		v, err := Parse(text)
		if errors.Is(err, schema.ErrLimit) || !utf8.ValidString(text) || strings.HasPrefix(text, "\uFEFF") {
			return
		}
		if (err == nil) != json.Valid([]byte(text)) {
			t.Fatalf("got %v, but encoding/json disagrees", err)
		}
		if err == nil && !reflect.DeepEqual(decode(v.String()), decode(text)) {
			t.Errorf("got %s", v)
		}
	})
}
