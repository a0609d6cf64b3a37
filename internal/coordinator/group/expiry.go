package group

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// tombstoneBytes limits the size of one write of tombstones. The batch size limit applies if it is lower.
const tombstoneBytes = 256 << 10

// recordBytes is the memory of a coordinator.Record without its key and value.
const recordBytes = 48

func (s *Shard) tombstonesPerWrite(g *group) int {
	return max(1, min(tombstoneBytes, s.o.MaxBatch()-record.HeaderSize)/(len(g.id)+topic.NameLengthMax+64))
}

// Unless offsets.retention.minutes is set, an offset that is past Kafka's retention period expires only if the group
// would read the same records without it. idle.go limits what the others cost.

// logRangesTimeout limits how long an expiry waits for the leaders.
const logRangesTimeout = 10 * time.Second

func (s *Shard) keepsUnread() bool { return s.o.KeepsUnread != nil && s.o.KeepsUnread() }

// checkExpiry calls expire. If that needs log ranges, it reads them in the background, and runs again afterwards.
func (s *Shard) checkExpiry(step *coordinator.Step) {
	var ranges []LogRange
	if s.logRanges == nil && s.keepsUnread() && s.o.LogRanges != nil {
		ranges = s.rangesForExpiry(step.NowMs())
	}
	if len(ranges) == 0 {
		s.expire(step)
		s.logRanges = nil
		return
	}
	step.Go(func(ctx context.Context, _ int32) {
		ctx, cancel := context.WithTimeout(ctx, logRangesTimeout)
		defer cancel()
		s.o.LogRanges(ctx, ranges)
	}, func(step *coordinator.Step) {
		s.logRanges = make(map[partitionID]LogRange, len(ranges))
		for _, r := range ranges {
			s.logRanges[r.id()] = r
		}
		s.timers.Set(timerKey{kind: timerExpiry}, step.Now)
	})
}

// rangesForExpiry returns a query for each partition in which an offset is past its retention period.
func (s *Shard) rangesForExpiry(nowMs int64) (ranges []LogRange) {
	img := s.o.Metadata()
	mirrored, listed := mirroredTopics(img), map[partition]bool{}
	for _, g := range s.groups {
		for _, p := range s.pastRetention(g, nowMs, mirrored) {
			if t := img.Topic(p.topic); hasPartition(t, p.index) && !listed[p] {
				ranges, listed[p] = append(ranges, unknownRange(t, p.index)), true
			}
		}
	}
	return ranges
}

func hasPartition(t *metadata.Topic, index int32) bool {
	return t != nil && index >= 0 && int(index) < len(t.Partitions)
}

// expire deletes expired offsets and empty groups that have no offsets left, and lists the idle offsets.
func (s *Shard) expire(step *coordinator.Step) {
	if s.o.Holds.Stops(hold.TrustClock, topic.ConsumerOffsets) {
		return
	}
	mirrored := mirroredTopics(s.o.Metadata())
	var idle []idleGroup
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[id]
		s.releaseCopies(step, g, mirrored)
		list := s.pastRetention(g, step.NowMs(), mirrored)
		expired := s.withoutIdle(g, list)
		if len(expired) < len(list) {
			idle = append(idle, describeIdle(g, list))
		}
		s.deleteExpired(step, g, expired)
		s.recount(g) // shrinks a group that has lost many offsets
		if !s.isFull() {
			s.setOverdraft(g, 0)
		}
	}
	s.setIdle(idle)
	s.reportIdle()
	if s.isShort() {
		s.reclaimSoon()
		s.reclaimIfShort()
	}
}

// deleteExpired deletes offsets, and the group if nothing is left of it.
func (s *Shard) deleteExpired(step *coordinator.Step, g *group, expired []partition) {
	if n := len(expired); n > 0 {
		s.log.Info("deleting expired offsets", "group", g.id, "count", n)
	}
	if len(expired) == g.offsets.count() && g.isAbandoned() {
		s.deleteGroup(step, g, s.warnOnError(g, "failed to delete expired group"))
		return
	}
	var list []partition
	for name, ofTopic := range byTopic(expired) {
		if len(ofTopic) < len(g.offsets[name]) {
			list = append(list, ofTopic...)
			continue
		}
		for _, o := range g.offsetsOf(s.o.Metadata(), name) { // implied offsets expire with the last stored one
			list = append(list, partition{name, o.partition})
		}
	}
	s.forgetOffsets(step, g, list, s.warnOnError(g, "failed to delete expired offsets"))
}

// byTopic splits a list that is sorted by topic.
func byTopic(list []partition) iter.Seq2[string, []partition] {
	return func(yield func(string, []partition) bool) {
		start := 0
		for i, p := range list {
			if i+1 < len(list) && list[i+1].topic == p.topic {
				continue
			}
			if !yield(p.topic, list[start:i+1]) {
				return
			}
			start = i + 1
		}
	}
}

// withoutIdle returns those of the offsets past their retention period that expire. The offsets of a topic are kept
// together, because each of them implies the offsets of added partitions.
func (s *Shard) withoutIdle(g *group, pastRetention []partition) (expired []partition) {
	if !s.keepsUnread() {
		return pastRetention
	}
	img := s.o.Metadata()
	for name, list := range byTopic(pastRetention) {
		t := img.Topic(name)
		isKept := slices.ContainsFunc(g.offsetsOf(img, name), func(o *offset) bool { return s.holdsPlace(t, o) })
		for _, p := range list {
			hasOwnRetention := g.offsets.get(name, p.index).expiresMs() != noExpiry // its client has asked for one
			if !isKept || hasOwnRetention {
				expired = append(expired, p)
			}
		}
	}
	return expired
}

// holdsPlace reports whether a group could skip records without an offset. That includes a group that has read
// everything, because the partition can get new records. t is nil if no topic has the offset's name.
func (s *Shard) holdsPlace(t *metadata.Topic, o *offset) bool {
	switch {
	case o.offset < 0: // a withdrawn commit
		return false
	case t == nil, !o.isOf(t.ID): // the topic may be undeleted; otherwise dropStale deletes the offset
		return true
	case !hasPartition(t, o.partition):
		return false
	case o.atLogStart:
		return true
	}
	hidden := undeletestate.HiddenOf(s.o.Metadata(), t.ID, o.partition)
	if hidden != nil && hidden.Kept() { // the records may be undeleted
		return true
	}
	r, queried := s.logRanges[partitionID{t.ID, o.partition}]
	isKnown := queried && r.Start >= 0 && r.End >= 0
	isOutOfRange := o.offset < r.Start // consumers apply auto.offset.reset, as they do without an offset
	isEmpty := r.Start >= r.End
	return !isKnown || !isOutOfRange || !isEmpty
}

// warnOnError returns a callback that logs msg if the write failed.
func (s *Shard) warnOnError(g *group, msg string) writeCallback {
	return func(_ *coordinator.Step, err error) {
		if err != nil && !errors.Is(err, ErrMemoryFull) { // admit has logged that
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

// pastRetention returns the sorted partitions of a group whose offsets Kafka would delete. The offsets of a topic that is
// being mirrored never expire, because the mirror may have the last copy of them, and because they record a takeover.
func (s *Shard) pastRetention(g *group, nowMs int64, mirrored mirrorLookup) []partition {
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
			if o.mark != copied && retentionAge(since, o).isExpired(nowMs, retentionMs) && !s.isPending(g, name, p) {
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

// retentionAge returns the age of an offset, given the result of its group's expiryBase.
func retentionAge(since func(*offset) age, o *offset) age {
	a := since(o)
	if o.mark == released { // the group may have been empty since long before the mirror existed
		a.sinceMs = max(a.sinceMs, o.committedMs)
	}
	return a
}

// sinceCommit starts the retention period of an offset at its commit.
func sinceCommit(o *offset) age { return age{o.committedMs, o.expiresMs()} }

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
	// A tombstone is larger than its offset, and all shards may delete all their offsets at the same time.
	if s.tombstoneBytes > max(tombstoneBytes/4, s.bytes/8) {
		step.Write(nil, func(step *coordinator.Step, _ int64, err error) {
			if err != nil {
				done(step, g.appendError(err))
				return
			}
			s.deleteOffsets(step, g, list, done)
		})
		return
	}
	chunk := list[:min(len(list), s.tombstonesPerWrite(g))]
	records, bytes := make([]coordinator.Record, len(chunk)), int64(0)
	for i, p := range chunk {
		records[i] = offsetTombstone(g.id, p.topic, p.index)
		bytes += int64(recordBytes + len(records[i].Key))
	}
	s.tombstoneBytes += bytes
	step.Write(records, func(step *coordinator.Step, _ int64, err error) {
		s.tombstoneBytes -= bytes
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
