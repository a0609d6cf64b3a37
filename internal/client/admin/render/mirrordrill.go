package render

import (
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// MirrorDrillEnd returns what the end of a drill undoes, or has undone.
func MirrorDrillEnd(e *admin.MirrorDrillEnd) string {
	topics := human.Count(len(e.Restored), "topic")
	switch {
	case !e.Done:
		return "discards the records, group offsets and schemas of the drill in " + topics + "\n" +
			labelled("topic to delete, unless it is protected", e.Deleted)
	case len(e.Restored)+len(e.Deleted) == 0:
		return "mirror " + e.Name + " has no drill\n"
	}
	return labelled("deleted topic", e.Deleted) + "the drill has ended; mirrored again: " + topics + "\n"
}
