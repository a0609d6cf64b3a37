package protobuf

import (
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

const placeholder = `message MEntry_Placeholder {} `

func TestSpellingsOfAMapAreCompatible(t *testing.T) {
	var stored []string
	for _, text := range []string{
		descriptor(t, message(mapField+messageA)), message(mapField + messageA), message(writtenEntry + messageA), message(messageA),
		// Users edit the stored text, or generate code from it.
		message(placeholder + messageA), message(placeholder + messageA + writtenEntry), descriptor(t, message(placeholder+mapField+messageA)),
		message(placeholder + messageA + strings.Replace(mapField, " m ", " renamed ", 1)),
	} {
		stored = append(stored, mustCompile(t, text).Canonical(false), mustCompile(t, text).Canonical(true))
	}
	for _, reader := range stored {
		for _, writer := range stored {
			c := &schema.Comparison{Budget: freeBudget()}
			mustCompile(t, reader).Compare(mustCompile(t, writer), c)
			if len(c.Found) > 0 {
				t.Fatalf("%s\ncannot read\n%s\n%v", reader, writer, c.Found)
			}
		}
	}
}

func TestCodeGeneratedFromAStoredText(t *testing.T) {
	stored := mustCompile(t, mustCompile(t, descriptor(t, message(mapField+messageA))).Canonical(false))
	for _, r := range []Request{{}, {Normalize: true}} {
		for _, sent := range []string{descriptor(t, stored.text), message(placeholder + messageA + writtenEntry), message(mapField + placeholder + messageA)} {
			s := mustCompile(t, sent).For(r)
			if got := mustCompile(t, s.Canonical(r.Normalize)).RecordName([]int{0, 1}); got != "M.A" {
				t.Errorf("%s, %+v: the index selects %q, want M.A", sent, r, got)
			}
			if !slices.Contains(s.Meanings(r.Normalize), stored.Meanings(r.Normalize)[0]) {
				t.Errorf("%s, %+v: the stored text is not found", sent, r)
			}
		}
	}
	extended := mustCompile(t, descriptor(t, message(placeholder+messageA+mapField+messageB)))
	if got := mustCompile(t, extended.Canonical(false)).RecordName([]int{0, 3}); got != "M.B" {
		t.Errorf("got %q, want M.B", got)
	}
}
