package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// KeptRecords returns a sentence about what a changed setting does to a topic.
func KeptRecords(r undeletion.Records) string {
	switch {
	case r.Offsets > 0:
		return fmt.Sprintf("a changed setting has deleted %s of %s, which the brokers keep until %s",
			human.Count(r.Offsets, "offset"), r.Topic, r.Expires.Local().Format(time.DateTime))
	case !r.Compaction.IsZero():
		return fmt.Sprintf("compaction of %s waits with a changed setting until %s", r.Topic, r.Compaction.Local().Format(time.DateTime))
	}
	return fmt.Sprintf("a changed setting will delete records of %s earlier; they will have a grace period", r.Topic)
}

// UndeleteRecordsPlan returns what undeleting the records of a topic would do.
func UndeleteRecordsPlan(r undeletion.Records) string {
	return describeUndeletedRecords("would undelete", r)
}

// UndeletedRecords returns the result of undeleting the records of a topic.
func UndeletedRecords(r undeletion.Records) string { return describeUndeletedRecords("undeleted", r) }

func describeUndeletedRecords(verb string, r undeletion.Records) string {
	text := fmt.Sprintf("%s %s of %s", verb, human.Count(r.Offsets, "offset"), r.Topic)
	var settings []string
	for _, key := range slices.Sorted(maps.Keys(r.Configs)) {
		settings = append(settings, key+"="+r.Configs[key])
	}
	if settings != nil {
		text += ", and set " + strings.Join(settings, " ")
	}
	return human.Printable(text) + "\n"
}

// PurgeRecordsPlan returns what purging the records of a topic would do.
func PurgeRecordsPlan(r undeletion.Records) string {
	return describePurgedRecords("would purge", "would", r)
}

// PurgedRecords returns the result of purging the records of a topic.
func PurgedRecords(r undeletion.Records) string { return describePurgedRecords("purged", "now", r) }

func describePurgedRecords(verb, when string, r undeletion.Records) string {
	return human.Printable(fmt.Sprintf("%s %s of %s; its settings %s apply without a grace period",
		verb, human.Count(r.Offsets, "offset"), r.Topic, when)) + "\n"
}
