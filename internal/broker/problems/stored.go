package problems

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// StoredState finds the entries of gregor's own state in the metadata that this node cannot decode. Only Apply must not be called
// concurrently.
type StoredState struct {
	found atomic.Pointer[problem.Problem]
}

// Apply checks the entries that a delta changes. It must run before any component acts on them.
func (s *StoredState) Apply(d *metadata.Delta) {
	if !slices.ContainsFunc(d.Configs, func(r metadata.ConfigResource) bool { return r.Type == metadata.ResourceBroker }) {
		return
	}
	before := d.Before
	if s.found.Load() != nil {
		before = nil
	}
	var keys []string
	for _, t := range slices.Concat(mirrorstate.Tables(), undeletestate.Tables(), []metadata.AnyTable{registrystate.Table, lineage.Table}) {
		keys = append(keys, t.Unreadable(before, d.After)...)
	}
	if len(keys) == 0 {
		s.found.Store(nil)
		return
	}
	s.found.Store(new(problem.StateUnreadable.New(fmt.Sprintf("entries of the metadata that this node cannot decode: %d, the first is %.200q", len(keys), slices.Min(keys)),
		"upgrade this node if a later release has written them; until then it purges no deleted topic and changes no schema")))
}

// Problems returns one problem, or nil.
func (s *StoredState) Problems() []problem.Problem {
	if p := s.found.Load(); p != nil {
		return []problem.Problem{*p}
	}
	return nil
}
