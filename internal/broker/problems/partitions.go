package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// Leaderships finds the faults of the partitions that a broker leads. None of its methods waits for a disk.
type Leaderships struct {
	Logs        *logdir.Manager
	Replicas    *replica.Manager
	Disks       *disks.Watch
	RemoteReads reader.Health
}

// Obstacle says why clients cannot write to a partition or read all of it, or returns "". Users who may describe only the
// topic see the text, so it names no path.
func (l *Leaderships) Obstacle(p *replica.Partition) string {
	dir, hosted := l.Logs.DirectoryID(p.ID())
	switch blocked, leading := hosted && l.Disks.Blocks(dir), p.State().Leading; {
	case blocked && leading:
		return "the leader's disk is full or has stalled"
	case blocked:
		return fmt.Sprintf("the disk of the follower on broker %d is full or has stalled", l.Logs.NodeID())
	case !leading:
		return ""
	}
	if obstacle := p.CommitObstacle(); obstacle != "" {
		return "writes with acks=all fail, because " + obstacle
	}
	if _, ranges := l.lostRanges(p); len(ranges) > 0 {
		return ranges[0] + " are corrupt or lost"
	}
	return l.RemoteReads.Summary(p.ID())
}

// lostRanges returns the corrupt or lost ranges of a partition that this broker leads. Consumers start after those in skipped, and
// get an error or wait for those in unreadable.
func (l *Leaderships) lostRanges(p *replica.Partition) (skipped, unreadable []string) {
	log := l.Logs.Log(p.ID())
	if log == nil || !p.State().Leading {
		return nil, nil
	}
	earliest, waiting := p.EarliestOffset(log)
	skips := waiting == nil && p.ID().Topic != topic.RemoteLogMetadata // its readers are brokers, which need all records
	for _, r := range log.Quarantine() {
		first := max(r.First, log.Offsets().LogStart)
		switch {
		case r.End <= first:
		case skips && r.End <= earliest:
			skipped = append(skipped, fmt.Sprintf("offsets %d-%d", first, r.End-1))
		default:
			unreadable = append(unreadable, fmt.Sprintf("offsets %d-%d", r.First, r.End-1))
		}
	}
	return skipped, unreadable
}

// losses collects lost ranges for a problem.
type losses struct{ ranges, partitions, ofGroups []string }

func (l *losses) add(id topic.Partition, ranges []string) {
	for _, r := range ranges {
		name := fmt.Sprintf("%s of %v", r, id)
		l.ranges, l.partitions = append(l.ranges, name), append(l.partitions, id.String())
		if topic.StoresGroups(id.Topic) {
			l.ofGroups = append(l.ofGroups, name)
		}
	}
}

func (l *losses) problem(code problem.Code, cause, remedy string) []problem.Problem {
	slices.Sort(l.partitions)
	found := code.New(cause, remedy).Affecting(slices.Compact(l.partitions))
	found.GroupLosses = slices.Sorted(slices.Values(l.ofGroups))
	return []problem.Problem{found}
}

// Unrepaired reports corrupt or lost offsets. Consumers cannot read them, although another replica may have some of them.
func (l *Leaderships) Unrepaired() []problem.Problem {
	var found losses
	inCatalog := false
	l.Replicas.Partitions(func(p *replica.Partition) {
		_, unreadable := l.lostRanges(p)
		found.add(p.ID(), unreadable)
		inCatalog = inCatalog || len(unreadable) > 0 && p.ID().Topic == topic.RemoteLogMetadata
	})
	if len(found.ranges) == 0 {
		return nil
	}
	remedy := `give them up with gregor holds accept; see "Corrupt data" in docs/recovery.md`
	if inCatalog {
		remedy = "run gregor tier rebuild for " + topic.RemoteLogMetadata + ", and for other topics " + remedy
	}
	cause := fmt.Sprintf("corrupt or lost ranges that are not repaired yet: %d, the first is %s", len(found.ranges), slices.Min(found.ranges))
	return found.problem(problem.RecordsCorrupt, cause, "start any replica that is down, and if this persists, "+remedy)
}

// listedRangesMax limits the ranges that MissingOldest names.
const listedRangesMax = 100

// MissingOldest reports the missing oldest segments that consumers skip.
func (l *Leaderships) MissingOldest() []problem.Problem {
	var found losses
	l.Replicas.Partitions(func(p *replica.Partition) {
		skipped, _ := l.lostRanges(p)
		found.add(p.ID(), skipped)
	})
	if len(found.ranges) == 0 {
		return nil
	}
	slices.Sort(found.ranges)
	cause := "the oldest segments are missing, so consumers start after " + strings.Join(found.ranges[:min(len(found.ranges), listedRangesMax)], ", ")
	if more := len(found.ranges) - listedRangesMax; more > 0 {
		cause += fmt.Sprintf(" and %d more ranges, which gregor check lists", more)
	}
	return found.problem(problem.OldestMissing, cause, "nothing is needed if they were removed on purpose; to get the records back, start a replica that has them, "+
		"or stop this broker and put the files back or run gregor repair --from")
}

// Uncommitted reports the partitions whose followers keep writes with acks=all from succeeding.
func (l *Leaderships) Uncommitted() []problem.Problem {
	var first topic.Partition
	count, why := 0, ""
	l.Replicas.Partitions(func(p *replica.Partition) {
		obstacle := p.CommitObstacle()
		if obstacle == "" {
			return
		}
		if count == 0 || p.ID().Compare(first) < 0 {
			first, why = p.ID(), obstacle
		}
		count++
	})
	if count == 0 {
		return nil
	}
	cause := fmt.Sprintf("partitions whose writes with acks=all fail: %d, the first is %v, because %s", count, first, why)
	return []problem.Problem{problem.WritesFailing.New(cause, "start the followers that are down, or check their disks and their connections to this broker")}
}
