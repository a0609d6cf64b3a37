package protobuf

import (
	"slices"
	"testing"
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
