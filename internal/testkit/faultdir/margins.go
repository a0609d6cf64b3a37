package faultdir

import (
	"maps"
	"path"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A broker that cannot know where a log has ended skips whole margins of offsets, so that no offset names two records. This
// file says which faults leave it in that position although they have changed no .log file.

// hidesEnd reports whether a fault has destroyed the evidence that a partition's last records were synced.
func hidesEnd(f Fault, after *Tree, id topic.Partition) bool {
	return slices.ContainsFunc([]string{f.Path, f.Other}, func(name string) bool {
		switch path.Base(name) {
		case checkpoint.CleanShutdown:
			return true
		case checkpoint.CleanState, checkpoint.Journal: // they say how a broker that has crashed had written its logs
			return !wasShutDown(path.Dir(name), after)
		case checkpoint.PartitionMetadataFile: // after a crash, the election cannot tell that this is the last leader's log
			p, _ := partitionOf(name)
			return p == id && !wasShutDown(path.Dir(path.Dir(name)), after)
		}
		return false
	})
}

// killHidesEnd reports whether a kill after the first reading leaves the end of a partition unknown. A log that ends in a
// loss cannot know how many records have followed that. And while a partition was not recovered, the start marker
// describes the earlier crash for the topics that it lists as not durable.
func (c *checker) killHidesEnd(id topic.Partition, first *Reading, end int64, killed *Tree) bool {
	for other, reading := range first.Partitions {
		wasNotRecovered := c.scope.MaySkip[other] && notServed(reading.Err)
		if wasNotRecovered && isListedAsUnsynced(id, killed) {
			return true
		}
	}
	return c.scope.Lost[id].has(end - 1)
}

// isListedAsUnsynced reports whether the start marker of a log directory that has a partition lists its topic.
func isListedAsUnsynced(id topic.Partition, t *Tree) bool {
	for name := range t.Files {
		if path.Base(path.Dir(name)) != id.String() {
			continue
		}
		file := t.Files[path.Join(path.Dir(path.Dir(name)), checkpoint.CleanState)]
		marker, _ := checkpoint.ParseStartMarker(file.Data)
		if slices.Contains(marker.Unsynced, id.Topic) {
			return true
		}
	}
	return false
}

func wasShutDown(dir string, t *Tree) bool {
	_, ok := t.Files[path.Join(dir, checkpoint.CleanShutdown)]
	return ok
}

// endBeforeMargins returns the log end offset without the margins after the last record, whose offsets no record has had.
func (p *PartitionReading) endBeforeMargins() int64 {
	used := p.Start
	if n := len(p.Uncommitted); n > 0 {
		used = p.Uncommitted[n-1].Offset + 1
	}
	return used + (p.End-used)%topic.OffsetMargin
}

// withoutMargins returns a reading as if the log had not skipped more offsets than the baseline. That applies only if the
// fault has hidden the end, and if no record follows the skipped offsets.
func (c *checker) withoutMargins(id topic.Partition, want, have *PartitionReading) *PartitionReading {
	skipped := have.End - want.End
	wholeMargins := skipped > 0 && skipped%topic.OffsetMargin == 0
	hasLaterRecord := slices.ContainsFunc(have.Uncommitted, func(r Record) bool { return r.Offset >= want.End })
	if !c.scope.EndHidden[id] || !wholeMargins || hasLaterRecord {
		return have
	}
	before := func(offset int64) int64 {
		if offset == have.End {
			return want.End
		}
		return offset
	}
	trimmed := *have
	trimmed.End = want.End
	trimmed.LastStable = before(have.LastStable)
	trimmed.Times = maps.Clone(have.Times)
	trimmed.Epochs = maps.Clone(have.Epochs)
	for query, found := range have.Times {
		found.Offset = before(found.Offset)
		trimmed.Times[query] = found
	}
	for epoch, found := range have.Epochs {
		found.End = before(found.End)
		trimmed.Epochs[epoch] = found
	}
	return &trimmed
}
