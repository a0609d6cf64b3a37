package problems

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A gap is reported for gapNoticeTime, or until the broker stops. The problem names at most gapsNamedMax of them.
const (
	gapNoticeTime = 24 * time.Hour
	gapsNamedMax  = 20
)

// Gaps reports the offsets whose records were lost before they were synced, and after which this broker has continued as
// the leader.
func Gaps(replicas *replica.Manager, now time.Time) []problem.Problem {
	var ranges, partitions, ofGroups []string
	replicas.Partitions(func(p *replica.Partition) {
		for _, g := range p.AcceptedGaps() {
			if now.Sub(g.Accepted) > gapNoticeTime {
				continue
			}
			name := fmt.Sprintf("offsets %d-%d of %v", g.First, g.End-1, p.ID())
			ranges, partitions = append(ranges, name), append(partitions, p.ID().String())
			if topic.StoresGroups(p.ID().Topic) {
				ofGroups = append(ofGroups, name)
			}
		}
	})
	if len(ranges) == 0 {
		return nil
	}
	slices.Sort(ranges)
	slices.Sort(partitions)
	slices.Sort(ofGroups)
	cause := "records that no available replica had on disk are lost, and consumers skip them: " + strings.Join(ranges[:min(len(ranges), gapsNamedMax)], ", ")
	if more := len(ranges) - gapsNamedMax; more > 0 {
		cause += fmt.Sprintf(", and %d more ranges that the broker's log names", more)
	}
	found := problem.UnsyncedLost.New(cause, `no action is needed; this follows a power loss or an unclean election; see "Power loss" in docs/recovery.md`).Affecting(slices.Compact(partitions))
	found.GroupLosses = ofGroups
	return []problem.Problem{found}
}
