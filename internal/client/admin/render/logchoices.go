package render

import (
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// logChoices returns a table of what the election of each replica would lose, or "" if the logs were not compared.
func logChoices(elections []admin.Election) string {
	var rows [][]any
	for _, e := range elections {
		for _, c := range e.Replicas {
			rows = append(rows, []any{e.Partition, c.Broker, int64(c.LastEpoch), c.EndOffset, choiceLoss(c)})
		}
	}
	if len(rows) == 0 {
		return ""
	}
	return "\n" + table("PARTITION,REPLICA,LAST EPOCH,END OFFSET,LOSS IF ELECTED", rows, func(row []any) []any { return row })
}

var unknownLogs = map[bestlog.State]string{
	bestlog.Silent:       "the broker has not reported its log",
	bestlog.Starting:     "the broker is still starting",
	bestlog.Down:         "the broker is down",
	bestlog.Offline:      "the log is offline",
	bestlog.Unsupported:  "the broker runs Apache Kafka or an earlier release",
	bestlog.Unregistered: "the broker is not registered",
}

func choiceLoss(c bestlog.Choice) string {
	why, unknown := unknownLogs[c.State]
	switch {
	case unknown && c.Complete:
		return "nothing: it has all committed records, but " + why
	case unknown:
		return "unknown: " + why
	case c.State != bestlog.Reported:
		return "unknown: " + string(c.State)
	case c.Lacks > 0:
		return "at least " + human.Count(int(c.Lacks), "offset")
	}
	return "nothing from the newest reported log"
}
