package groups

import (
	"regexp"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// The mirror has created the partitions 0 and 1, and has copied no offset yet.
func TestChangesOfNewGroup(t *testing.T) {
	for _, share := range []bool{false, true} {
		f := func(partition int32, offset int64, copied, fails bool) {
			t.Helper()
			r := &round{Syncer: New(Options{}), topics: map[string]Topic{"t": {Partitions: 2}}}
			o := source.GroupOffset{Topic: "t", Partition: partition, Offset: offset}
			g := &groupState{id: "g", share: share, source: source.GroupOffsets{Offsets: []source.GroupOffset{o}}}
			r.listChanges(t.Context(), g)
			if slices.Equal(g.changes, []change{{GroupOffset: o}}) != copied || g.failed() != fails {
				t.Errorf("share group %t, offset %v: got the changes %v and the error %v, want copied=%t fails=%t", share, o, g.changes, g.uses[0].err, copied, fails)
			}
		}
		f(0, 7, true, false)
		f(1, 0, true, false)
		f(2, 1, false, true)
		f(2, 0, false, false) // nothing is lost without this offset
		f(-1, 1, false, true)
	}
}

func TestPlanted(t *testing.T) {
	fault := planted.Fault{Name: "share groups not mirrored", Changes: [][3]string{{"changes.go", "r.findShareChanges(ctx, g)", ""}}}
	planted.Find(t, []planted.Fault{fault}, regexp.MustCompile(`share group true, .*`), "-test.run=TestChangesOfNewGroup")
}
