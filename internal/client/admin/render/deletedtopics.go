package render

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// KeptTopics returns a table with one row per deleted topic.
func KeptTopics(list []undeletion.Topic) string {
	return table("TOPIC,ID,PARTITIONS,DELETED,KEPT UNTIL", list, func(t undeletion.Topic) []any {
		return []any{t.Name, t.ID.String(), t.Partitions, t.Deleted.Local().Format(time.DateTime), t.Expires.Local().Format(time.DateTime)}
	})
}

// Undeleted returns the result of an undelete.
func Undeleted(u *undeletion.Undeleted) string { return describeUndelete("undeleted", u) }

// UndeletePlan returns what an undelete would do.
func UndeletePlan(u *undeletion.Undeleted) string { return describeUndelete("would undelete", u) }

func describeUndelete(verb string, u *undeletion.Undeleted) string {
	name := u.Name
	if name != u.FormerName {
		name = u.FormerName + " as " + name
	}
	text := fmt.Sprintf("%s %s with %s and %s", verb, name, human.Count(u.Partitions, "partition"), human.Count(u.Offsets, "offset"))
	return human.Printable(text) + "\n" + lines(u.Warnings, func(w string) string { return "warning: " + w })
}

// PurgedTopic returns the result of purging a deleted topic.
func PurgedTopic(t undeletion.Topic) string {
	return human.Printable(fmt.Sprintf("purged the deleted topic %s with ID %s", t.Name, t.ID)) + "\n"
}
