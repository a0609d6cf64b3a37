package readonly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Replica is the directory of a partition.
type Replica struct {
	bestlog.Position
	Start int64

	dir        *Dir
	id         topic.Partition
	formerName string    // the name of its directory on the disk, if its topic was renamed since
	topicID    uuid.UUID // as found; zero if partition.metadata is missing or corrupt
	hasSegment bool
	topic      *servedTopic   // nil if the replica belongs to none
	log        *commitlog.Log // only while the logs are loaded

	err     error // why it cannot be served
	readErr error // why its verification has stopped

	latestEpoch                  int32
	truncated                    int64             // the size of its torn tail
	gaps                         []checkpoint.Loss // the missing offsets that consumers skip
	corrupt                      []checkpoint.Loss // the offsets whose reads are known to fail
	openTransaction, lacksRemote bool
}

// path returns the directory on the disk.
func (r *Replica) path() string { return r.dir.file(cmp.Or(r.formerName, r.id.String())) }

func (r *Replica) overlayPath() string { return r.dir.file(r.id.String()) }

func (r *Replica) competes() bool { return len(r.topic.replicas[r.id.Partition]) > 1 }

// String returns the path of the replica and what it holds.
func (r *Replica) String() string { return fmt.Sprintf("%s (%s)", r.path(), r.contents()) }

func (r *Replica) contents() string {
	if r.err != nil {
		return human.ErrorLine(r.err)
	}
	text := "no records"
	if r.End > r.Start {
		text = fmt.Sprintf("offsets %d to %d", r.Start, r.End-1)
	}
	if r.Epoch >= 0 {
		text += fmt.Sprintf(", leader epoch %d", r.Epoch)
	}
	switch {
	case r.readErr != nil:
		return text + ", " + human.ErrorLine(r.readErr)
	case r.Corrupt > 0:
		return text + ", " + human.Count(r.Corrupt, "corrupt offset")
	case r.Damaged:
		return text + ", then corrupt or lost offsets"
	}
	return text
}

// A Choice says which of a partition's replicas is served.
type Choice struct {
	Partition topic.Partition
	Served    *Replica
	Others    []*Replica
}

// best returns the replica that a best-log election would choose, or nil. One with a disk error is the last resort.
func best(replicas []*Replica) *Replica {
	for _, tolerant := range []bool{false, true} {
		var list bestlog.Replicas
		for i, r := range replicas {
			if r.err == nil && (r.readErr == nil || tolerant) {
				list = append(list, bestlog.Replica{Broker: int32(i), State: bestlog.Reported, Log: r.Position, MayLead: true, PreferLowStart: true})
			}
		}
		if len(list) > 0 {
			return replicas[bestlog.Decide(list, true).Best]
		}
	}
	return nil
}

// chooseReplicas hides all but the best replica of each partition.
func (v *View) chooseReplicas(context.Context) (err error) {
	for _, t := range v.sortedTopics() {
		for _, index := range slices.Sorted(maps.Keys(t.replicas)) {
			c, differ := Choice{Partition: t.partition(index), Served: best(t.replicas[index])}, false
			for _, r := range t.replicas[index] {
				if r != c.Served {
					c.Others, err = append(c.Others, r), errors.Join(err, v.fs.Hide(r.overlayPath()))
					differ = differ || c.Served != nil && r.contents() != c.Served.contents()
				}
			}
			if c.Served == nil {
				v.logger.Error("no replica of the partition can be served", "partition", c.Partition, "replicas", fmt.Sprint(c.Others))
				continue
			}
			t.served[index] = c.Served
			c.Served.dir.Served++
			if differ {
				v.Choices = append(v.Choices, c)
				v.logger.Info("replicas differ", "partition", c.Partition, "serving", c.Served.String(), "others", fmt.Sprint(c.Others))
			}
		}
	}
	v.reportGaps()
	v.reportServed()
	return err
}

// caveats lists what a reader must know about a replica that is served.
var caveats = []struct {
	applies       func(*Replica) bool
	code          problem.Code
	cause, remedy string
}{
	{
		func(r *Replica) bool { return r.Damaged || r.readErr != nil }, problem.ReadOnlyCorrupt,
		"partitions have corrupt or lost offsets, whose reads fail", "add the directory of another replica, or read from the next offset after them",
	},
	{
		func(r *Replica) bool { return r.truncated > 0 && len(r.gaps) == 0 }, problem.ReadOnlyCorrupt,
		"partitions end in an incomplete write, which is not served", "add the directory of another replica, which may have those records",
	},
	{
		(*Replica).wasOutOfSync, problem.ReadOnlyLogEnd,
		"partitions are served from a replica that was not in sync, and may lack committed records", "add the directory of an in-sync replica",
	},
	{
		(*Replica).mayBeUncommitted, problem.ReadOnlyLogEnd,
		"partitions have records above their checkpointed high watermark, which are served although they may not have been committed",
		"expect that their producers may have sent them again",
	},
	{
		func(r *Replica) bool { return r.openTransaction }, problem.ReadOnlyLogEnd,
		"partitions have an open transaction, at which read_committed consumers stop", "read the records after it with isolation.level=read_uncommitted",
	},
	{
		func(r *Replica) bool { return r.topic.startsEmpty() && r.dir.missedRename }, problem.ReadOnlyMissing,
		"partitions of the coordinators are from before a topic was renamed, so their groups have no offsets for its new name",
		"add the directory of a broker that has seen the undelete",
	},
	{
		func(r *Replica) bool { return r.lacksRemote }, problem.ReadOnlyLocal,
		"partitions have older records in tiered storage, which are not served", "add --tier, or the cluster's settings for tiered storage",
	},
}

func (r *Replica) wasOutOfSync() bool {
	p, node := r.topic.storedPartition(r.id.Partition), r.dir.meta.NodeID
	if p == nil || node == checkpoint.NoNode {
		return false
	}
	return !slices.ContainsFunc(r.topic.replicas[r.id.Partition], func(other *Replica) bool { // r is at least as good as the others
		return other.err == nil && slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), other.dir.meta.NodeID)
	})
}

func (r *Replica) mayBeUncommitted() bool {
	if p := r.topic.storedPartition(r.id.Partition); p != nil && len(p.Replicas) == 1 {
		return false
	}
	return !slices.ContainsFunc(r.topic.replicas[r.id.Partition], func(other *Replica) bool { return other.HighWatermark >= r.End })
}

// gapsNamedMax limits the gaps in the text of a problem. The broker's log and a backup name all of them.
const gapsNamedMax = 20

// reportGaps names the offsets that the served replicas have lost.
func (v *View) reportGaps() {
	v.reportOffsets("records are corrupt or lost, and their reads fail", func(r *Replica) []checkpoint.Loss { return r.corrupt })
	gaps := v.reportOffsets("records are missing, and consumers skip them", func(r *Replica) []checkpoint.Loss { return r.gaps })
	if len(gaps) > 0 {
		v.Problems[len(v.Problems)-1].Gaps = gaps // a backup finds the others itself
	}
}

// reportOffsets reports one kind of loss as a problem, and returns its ranges.
func (v *View) reportOffsets(what string, of func(*Replica) []checkpoint.Loss) (ranges []problem.Gap) {
	var names, partitions []string
	for _, t := range v.sortedTopics() {
		for _, index := range slices.Sorted(maps.Keys(t.served)) {
			for _, lost := range of(t.served[index]) {
				g := problem.Gap{Topic: t.name, Partition: index, First: lost.First, Last: lost.End - 1}
				v.logger.Warn(what, "partition", t.partition(index), "first", g.First, "last", g.Last)
				ranges = append(ranges, g)
				names = append(names, g.String())
				partitions = append(partitions, t.partition(index).String())
			}
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	cause := what + ": " + strings.Join(names[:min(len(names), gapsNamedMax)], ", ")
	if more := len(names) - gapsNamedMax; more > 0 {
		cause += fmt.Sprintf(", and %d more ranges that the broker's log names", more)
	}
	v.report(problem.ReadOnlyCorrupt, cause, "add the directory of another replica, which may have those records", slices.Compact(partitions))
	return ranges
}

// reportServed reports the partitions that have no replica, and the caveats of the others.
func (v *View) reportServed() {
	var absent, groupless []string
	affected := make([][]string, len(caveats))
	for _, t := range v.sortedTopics() {
		for index := range int32(t.partitions) {
			r, name := t.served[index], t.partition(index).String()
			switch {
			case r == nil && t.startsEmpty():
				groupless = append(groupless, name)
			case r == nil:
				absent = append(absent, name)
			}
			for i, c := range caveats {
				if r != nil && c.applies(r) {
					affected[i] = append(affected[i], name)
				}
			}
		}
	}
	const remedy = "add --data with the directories of other brokers"
	v.warnOf(absent, problem.ReadOnlyMissing, fmt.Sprintf("partitions have no leader, because no directory has a usable replica: %d", len(absent)), remedy)
	v.warnOf(groupless, problem.ReadOnlyMissing, "the committed offsets of some groups are unknown, and those groups appear as new, because their coordinator's partitions are missing", remedy)
	for i, c := range caveats {
		v.warnOf(affected[i], c.code, fmt.Sprintf("%s: %d", c.cause, len(affected[i])), c.remedy)
	}
}

// startsEmpty reports whether the broker creates the missing partitions of a topic. Without those of the group coordinators,
// no consumer with such a group ID could read anything.
func (t *servedTopic) startsEmpty() bool {
	return topic.StoresGroups(t.name)
}
