package metadata

import (
	"fmt"
	"slices"
	"testing"
)

func TestChangesAreBounded(t *testing.T) {
	entry := func(n int) string { return fmt.Sprintf("%01000d", n) }
	img := NewImage("c")
	var early *Image
	for n := range 5000 {
		var err error
		if img, _, err = img.Apply([]Record{NewNoOpRecord(), &NoOpRecord{Changes: []byte(entry(n))}}, int64(n), 1); err != nil {
			t.Fatal(err)
		}
		if n == 1 {
			early = img
		}
	}
	if got := slices.Collect(early.Changes()); !slices.Equal(got, []string{entry(0), entry(1)}) {
		t.Errorf("an earlier image has %d entries", len(got))
	}
	kept := slices.Collect(img.Changes())
	isFull := img.ChangesBytes() <= ChangesBytesMax && img.ChangesBytes() > ChangesBytesMax-2000
	if !isFull || kept[0] != entry(5000-len(kept)) || kept[len(kept)-1] != entry(4999) {
		t.Errorf("got %d entries in %d bytes", len(kept), img.ChangesBytes())
	}
	loaded, _, err := NewImage("c").Apply(slices.Collect(img.Records()), img.Offset, 1)
	if err != nil || !slices.Equal(slices.Collect(loaded.Changes()), kept) {
		t.Errorf("a snapshot has another history: %v", err)
	}
}
