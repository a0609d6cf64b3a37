package group

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// tombstoneBytes limits the size of one write of tombstones. The batch size limit applies if it is lower.
const tombstoneBytes = 256 << 10

func (s *Shard) tombstonesPerWrite(g *group) int {
	return max(1, min(tombstoneBytes, s.o.MaxBatch()-record.HeaderSize)/(len(g.id)+topic.NameLengthMax+64))
}

// expire deletes expired offsets, and empty groups that have no offsets left.
func (s *Shard) expire(step *coordinator.Step) {
	if s.o.Holds.Stops(hold.TrustClock, topic.ConsumerOffsets) {
		return
	}
	mirrored := mirroredTopics(s.o.Metadata())
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[id]
		s.releaseCopies(step, g, mirrored)
		expired := s.expired(g, step.NowMs(), mirrored)
		if n := len(expired); n > 0 {
			s.log.Info("deleting expired offsets", "group", id, "count", n)
		}
		left := g.offsets.count() - len(expired)
		if left == 0 && g.isAbandoned() {
			s.deleteGroup(step, g, s.warnOnError(g, "failed to delete expired group"))
			continue
		}
		s.deleteOffsets(step, g, expired, s.warnOnError(g, "failed to delete expired offsets"))
	}
}

// warnOnError returns a callback that logs msg if the write failed.
func (s *Shard) warnOnError(g *group, msg string) writeCallback {
	return func(_ *coordinator.Step, err error) {
		if err != nil {
			s.log.Warn(msg, "group", g.id, "err", err)
		}
	}
}

// A writeCallback is called once records are committed, or with the error that failed their write.
type writeCallback func(step *coordinator.Step, err error)

// isAbandoned reports whether the group can be deleted once its offsets have expired.
func (g *group) isAbandoned() bool {
	_, expires := g.expiryBase()
	return expires && g.currentState() == Empty && g.pending == 0 && len(g.pendingJoinMembers) == 0
}

// A partition identifies one of a group's offsets.
type partition struct {
	topic string
	index int32
}

// expired returns the sorted partitions of a group whose offsets have expired. The offsets of a topic that is being
// mirrored never do, because the mirror may have the last copy of them, and because they record a takeover.
func (s *Shard) expired(g *group, nowMs int64, mirrored mirrorLookup) []partition {
	since, ok := g.expiryBase()
	if !ok {
		return nil
	}
	retentionMs := s.cfg.OffsetsRetention.Milliseconds()
	if s.o.OffsetsRetention != nil {
		retentionMs = s.o.OffsetsRetention().Milliseconds()
	}
	var list []partition
	for name, partitions := range g.offsets.sortedTopics() {
		if g.isSubscribed(formerName(s.o.Metadata(), name)) || mirrored(name) != nil {
			continue
		}
		for _, p := range partitions {
			o := g.offsets.get(name, p)
			a := since(o)
			if o.mark == released { // the group may have been empty since long before the mirror existed
				a.sinceMs = max(a.sinceMs, o.committedMs)
			}
			if o.mark != copied && a.isExpired(nowMs, retentionMs) && !s.isPending(g, name, p) {
				list = append(list, partition{name, p})
			}
		}
	}
	return list
}

// An age holds the start of an offset's retention period, and the expiry time that the client requested, which takes
// precedence.
type age struct {
	sinceMs   int64
	expiresMs int64 // or noExpiry
}

// sinceCommit starts the retention period of an offset at its commit.
func sinceCommit(o *offset) age { return age{o.committedMs, o.expiresMs} }

func (a age) isExpired(nowMs, retentionMs int64) bool {
	if a.expiresMs != noExpiry {
		return nowMs >= a.expiresMs
	}
	return nowMs-a.sinceMs >= retentionMs
}

// deleteOffsets writes tombstones in chunks, and removes each offset from memory once its tombstone is committed. It
// stops at the first error.
func (s *Shard) deleteOffsets(step *coordinator.Step, g *group, list []partition, done writeCallback) {
	if len(list) == 0 {
		done(step, nil)
		return
	}
	chunk := list[:min(len(list), s.tombstonesPerWrite(g))]
	var records []coordinator.Record
	for _, p := range chunk {
		records = append(records, offsetTombstone(g.id, p.topic, p.index))
	}
	step.Write(records, func(step *coordinator.Step, _ int64, err error) {
		if err != nil {
			done(step, g.appendError(err))
			return
		}
		for _, p := range chunk {
			s.removeOffset(g, p.topic, p.index)
		}
		s.deleteOffsets(step, g, list[len(chunk):], done)
	})
}

// deleteGroup writes tombstones for all offsets of a group, and then for the group itself.
func (s *Shard) deleteGroup(step *coordinator.Step, g *group, done writeCallback) {
	s.deleteOffsets(step, g, s.allOffsets(g), func(step *coordinator.Step, err error) {
		if err != nil {
			done(step, err)
			return
		}
		step.Write(g.tombstones(), func(step *coordinator.Step, _ int64, err error) {
			if err == nil {
				s.log.Info("deleted group", "group", g.id)
				s.dropGroup(g)
			}
			done(step, g.appendError(err))
		})
	})
}

// allOffsets lists the partitions that the group has committed or pending offsets for.
func (s *Shard) allOffsets(g *group) []partition {
	var list []partition
	for name, partitions := range g.offsets.sortedTopics() {
		for _, p := range partitions {
			list = append(list, partition{name, p})
		}
	}
	for name, p := range s.pendingOf(g) {
		if g.offsets.get(name, p) == nil {
			list = append(list, partition{name, p})
		}
	}
	return list
}
