package undelete

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// topicsListedMax limits the topics in one problem.
const topicsListedMax = 20

// Problems names the records that only a hold or a grace period keeps. It never waits.
func (k *Keeper) Problems() (list []problem.Problem) {
	if p, ok := k.unsetProblem(); ok {
		list = append(list, p)
	}
	v := k.former.view.Load()
	var deleted, compacted []string
	var offsets int64
	var expires, compaction time.Time
	var example string
	for _, t := range v.extendedTopics() {
		r := v.describe(t)
		if r.Offsets > 0 {
			deleted = append(deleted, t.Name)
			offsets += r.Offsets
			expires = earlier(expires, r.Expires)
		}
		if !r.Compaction.IsZero() {
			compacted = append(compacted, t.Name)
			compaction = earlier(compaction, r.Compaction)
			example = cmp.Or(example, v.undoCommand(t))
		}
	}
	if deleted != nil {
		cause := fmt.Sprintf("a changed setting has deleted %s of %s; the brokers keep them until %s",
			human.Count(offsets, "offset"), nameTopics(deleted), expires.Format(time.RFC3339))
		list = append(list, problem.RecordsInGracePeriod.New(cause, "to bring them back, run "+undeleteCommand(deleted)))
	}
	if compacted != nil {
		// The brokers' times differ slightly, and equal causes are shown once.
		cause := fmt.Sprintf("a changed setting lets compaction remove more records of %s; compaction waits until %s",
			nameTopics(compacted), compaction.Truncate(time.Minute).Format(time.RFC3339))
		list = append(list, problem.RecordsInGracePeriod.New(cause, "to keep them, set the former configs before then, as with: "+example))
	}
	return list
}

// undoCommand returns the command that sets a topic's former configs again.
func (v *formerView) undoCommand(t *metadata.Topic) string {
	former := v.former(t)
	current := v.requested(t.Name)
	var command strings.Builder
	command.WriteString("gregor configs set topic:" + t.Name)
	for _, key := range slices.Sorted(maps.Keys(former)) {
		if config.DeletesMore(key, current[key], former[key]) {
			command.WriteString(" " + key + "=" + former[key])
		}
	}
	return command.String()
}

func nameTopics(names []string) string {
	switch {
	case len(names) == 1:
		return "topic " + names[0]
	case len(names) > topicsListedMax:
		return fmt.Sprintf("the topics %s and %d more", strings.Join(names[:topicsListedMax], ", "), len(names)-topicsListedMax)
	}
	return "the topics " + strings.Join(names, ", ")
}

func undeleteCommand(names []string) string {
	if len(names) > topicsListedMax {
		return "gregor topics undelete-records --regex '.*'"
	}
	return "gregor topics undelete-records " + strings.Join(names, " ")
}
