package problems

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/internal/topic"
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
	if !p.State().Leading {
		return ""
	}
	if dir, ok := l.Logs.DirectoryID(p.ID()); ok && l.Disks.Blocks(dir) {
		return "the leader's disk is full or has stalled"
	}
	if obstacle := p.CommitObstacle(); obstacle != "" {
		return "writes with acks=all fail, because " + obstacle
	}
	if ranges := l.unreadable(p); len(ranges) > 0 {
		return ranges[0] + " are corrupt or lost"
	}
	return l.RemoteReads.Summary(p.ID())
}

// unreadable returns the corrupt or lost ranges of a partition that this broker leads.
func (l *Leaderships) unreadable(p *replica.Partition) (ranges []string) {
	log := l.Logs.Log(p.ID())
	if log == nil || !p.State().Leading {
		return nil
	}
	for _, r := range log.Quarantine() {
		if r.End > max(r.First, log.Offsets().LogStart) {
			ranges = append(ranges, fmt.Sprintf("offsets %d-%d", r.First, r.End-1))
		}
	}
	return ranges
}

// Unrepaired reports corrupt or lost offsets. Consumers cannot read them, although another replica may have some of them.
func (l *Leaderships) Unrepaired() []problem.Problem {
	var list, partitions, ofGroups []string
	inCatalog := false
	l.Replicas.Partitions(func(p *replica.Partition) {
		for _, r := range l.unreadable(p) {
			list = append(list, fmt.Sprintf("%s of %v", r, p.ID()))
			partitions = append(partitions, p.ID().String())
			if topic.StoresGroups(p.ID().Topic) {
				ofGroups = append(ofGroups, list[len(list)-1])
			}
			inCatalog = inCatalog || p.ID().Topic == topic.RemoteLogMetadata
		}
	})
	if len(list) == 0 {
		return nil
	}
	remedy := `see "Corrupt data" in docs/recovery.md`
	if inCatalog {
		remedy = "run gregor tier rebuild for " + topic.RemoteLogMetadata + ", and for other topics " + remedy
	}
	cause := fmt.Sprintf("corrupt or lost ranges that are not repaired yet: %d, the first is %s", len(list), slices.Min(list))
	slices.Sort(partitions)
	found := problem.New(cause, "start any replica that is down, and if this persists, "+remedy).Affecting(slices.Compact(partitions))
	found.GroupLosses = slices.Sorted(slices.Values(ofGroups))
	return []problem.Problem{found}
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
	return []problem.Problem{problem.New(cause, "start the followers that are down, or check their disks and their connections to this broker")}
}
