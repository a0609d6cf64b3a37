package checkpoint

import (
	"bytes"
	"reflect"
	"testing"
)

func TestStartMarker(t *testing.T) {
	m := StartMarker{EpochsShowStart: true, ListsUnsynced: true, Unsynced: []string{"a", "b.c"}, Cache: "boot/7"}
	data := m.Encode()
	if got, ok := ParseStartMarker(data); !ok || !reflect.DeepEqual(got, m) {
		t.Errorf("got %+v, %t, want %+v", got, ok, m)
	}
	if m.Durable("a") || !m.Durable("b") {
		t.Error("only the listed topics are unsynced")
	}
	if old, ok := ParseStartMarker(nil); !ok || !old.EpochsShowStart || old.Durable("b") {
		t.Errorf("the marker of an earlier release is %+v, %t", old, ok)
	}
	for i := range data {
		flipped := bytes.Clone(data)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, data[:i]} {
			if got, _ := ParseStartMarker(damaged); got.Durable("a") || got.Durable("b.c") {
				t.Errorf("%q promises too much: %+v", damaged, got)
			}
		}
	}
}

func FuzzStartMarker(f *testing.F) {
	f.Add((&StartMarker{ListsUnsynced: true, Unsynced: []string{"a"}}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		m, ok := ParseStartMarker(data)
		if !ok || !m.ListsUnsynced {
			return
		}
		if again, _ := ParseStartMarker(m.Encode()); !reflect.DeepEqual(again, m) {
			t.Errorf("got %+v, want %+v", again, m)
		}
	})
}
