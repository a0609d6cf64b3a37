package owner

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestTakeoverFencesRelatedGenerations(t *testing.T) {
	first, recreated, successor, independent, restored := uuid.UUID{1}, uuid.UUID{2}, uuid.UUID{3}, uuid.UUID{4}, uuid.UUID{5}
	var l listing
	for _, id := range []Identity{{"", first}, {"a", first}, {"a", recreated}, {"b", successor}, {"", independent}} {
		l.add(id.name())
	}
	l.add(fence{recreated, successor}.name())
	l.add(fence{first, restored}.name())
	takeover := Takeover{Replaces: []uuid.UUID{first}, By: restored}
	got, want := takeover.losers(&l), []uuid.UUID{first, recreated, successor}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzObjects(f *testing.F) {
	p := presence{Role: roleCandidate, Sequence: 1}
	f.Add(usedKey{uuid.UUID{1}, Key{"a.b/c", "00"}}.name(), p.encode())
	f.Add(session{uuid.UUID{1}, 2, 3, uuid.UUID{4}}.name(), []byte("{}"))
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		var l listing
		l.add(name)
		if len(l.sessions) > 0 && l.sessions[0].name() != name || len(l.keys) > 0 && l.keys[0].name() != name {
			t.Errorf("%q was parsed as %+v", name, l)
		}
		p := decodePresence(data)
		again := decodePresence(p.encode())
		if again.Role != p.Role || again.Sequence != p.Sequence || again.Metadata != p.Metadata {
			t.Errorf("got %+v, want %+v", again, p)
		}
	})
}
