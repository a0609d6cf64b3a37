package acl

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
)

// The map grows and shrinks through several sizes, and no change may reach an earlier copy.
func TestShardedMapKeepsItsCopies(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var m sharded[string, int]
	model := map[string]int{}
	most := 0
	for round := range 60 {
		before, wantBefore := m, maps.Clone(model)
		for range 1000 {
			key := strconv.Itoa(random.IntN(3000))
			if round < 20 {
				m.put(key, round+1)
				model[key] = round + 1
			} else {
				m.remove(key)
				delete(model, key)
			}
			if m.at(key) != model[key] {
				t.Fatalf("round %d: got %d for %s, want %d", round, m.at(key), key, model[key])
			}
		}
		m.seal()
		most = max(most, len(m.shards))
		if m.size != len(model) || !maps.Equal(maps.Collect(m.all), model) || !maps.Equal(maps.Collect(before.all), wantBefore) {
			t.Fatalf("round %d: the map or its earlier copy differs from the model", round)
		}
	}
	if most != 64 || len(m.shards) != 1 {
		t.Errorf("got up to %d shards, and %d at the end, want 64 and 1", most, len(m.shards))
	}
}
