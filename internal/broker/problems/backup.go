package problems

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/backupstate"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const backupAgeKey = "gregor.backup.max.age.ms"

// Backup reports a backup that is overdue. uptime is how long this broker has been running.
func Backup(img *metadata.Image, c *config.Broker, now time.Time, uptime time.Duration) []problem.Problem {
	const remedy = "check the job that runs gregor backup create; without one, run gregor configs set cluster " +
		backupAgeKey + "=0"
	ageMax := c.Milliseconds(backupAgeKey)
	isExpected := c.IsSet(backupAgeKey)
	last := backupstate.Last(img).Time
	switch {
	case ageMax == 0:
		return nil
	case last.IsZero() && isExpected && uptime > ageMax:
		cause := "the cluster has had no complete backup, although one is expected every " + human.DurationInWords(ageMax)
		return []problem.Problem{problem.BackupOverdue.New(cause, remedy)}
	case last.IsZero() || now.Sub(last) <= ageMax:
		return nil
	}
	cause := fmt.Sprintf("the last complete backup ended at %s, more than %s ago",
		last.Format(time.RFC3339), human.DurationInWords(ageMax))
	overdue := problem.BackupOverdue.New(cause, remedy)
	if !isExpected {
		overdue = overdue.AsNotice() // a single backup must not make a cluster unhealthy two days later
	}
	return []problem.Problem{overdue}
}
