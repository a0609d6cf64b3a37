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

// Gaps reports the offsets whose records were lost or may have been, and after which this broker has continued as the
// leader.
func Gaps(replicas *replica.Manager, now time.Time) []problem.Problem {
	var lost, reserved, partitions, ofGroups []string
	replicas.Partitions(func(p *replica.Partition) {
		for _, g := range p.AcceptedGaps() {
			if now.Sub(g.Accepted) > gapNoticeTime {
				continue
			}
			name := fmt.Sprintf("offsets %d-%d of %v", g.First, g.End-1, p.ID())
			if g.Reserved {
				reserved = append(reserved, name)
			} else {
				lost = append(lost, name)
			}
			partitions = append(partitions, p.ID().String())
			if topic.StoresGroups(p.ID().Topic) {
				ofGroups = append(ofGroups, name)
			}
		}
	})
	var causes []string
	if len(lost) > 0 {
		causes = append(causes, "records that no available replica had on disk are lost, and consumers skip them: "+someOf(lost))
	}
	if len(reserved) > 0 {
		causes = append(causes, "the last records of some logs may be lost without a trace, so these offsets stay unused: "+someOf(reserved))
	}
	if len(causes) == 0 {
		return nil
	}
	slices.Sort(partitions)
	slices.Sort(ofGroups)
	const remedy = `no action is needed; this follows a power loss or an unclean election; see "Power loss" in docs/recovery.md`
	found := problem.UnsyncedLost.New(strings.Join(causes, "; "), remedy).Affecting(slices.Compact(partitions))
	found.GroupLosses = ofGroups
	return []problem.Problem{found}
}

// someOf lists the first of the ranges.
func someOf(ranges []string) string {
	slices.Sort(ranges)
	list := strings.Join(ranges[:min(len(ranges), gapsNamedMax)], ", ")
	if more := len(ranges) - gapsNamedMax; more > 0 {
		list += fmt.Sprintf(", and %d more ranges that the broker's log names", more)
	}
	return list
}
