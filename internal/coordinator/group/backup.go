package group

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// Backup returns the committed offsets and share partition start offsets of the groups in one partition of
// __consumer_offsets, sorted by group, topic and partition. Offsets of open transactions are not included.
func (c *Coordinator) Backup(ctx context.Context, partition int32) (backup.Groups, error) {
	groups, err := call(ctx, c, partition, coordinator.Exclusive, func(s *Shard, _ *coordinator.Step, reply func(backup.Groups)) { reply(s.backup()) })
	if err != nil {
		return nil, err
	}
	for i := range groups {
		g := &groups[i]
		if !g.Share {
			continue
		}
		keys := make([]sharestate.Key, len(g.Offsets))
		for j, o := range g.Offsets {
			keys[j] = sharestate.Key{Group: g.ID, TopicID: uuid.UUID(o.TopicID), Partition: o.Partition}
		}
		for j, o := range c.ShareOffsets(ctx, keys) {
			if o.Err != nil {
				return nil, o.Err
			}
			g.Offsets[j].Offset = o.Start
		}
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o backup.Offset) bool { return o.Offset < 0 })
	}
	return groups, nil
}

// backup lists the groups that have offsets. For a share group it lists only the partitions.
func (s *Shard) backup() (groups backup.Groups) {
	img := s.o.Metadata()
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[id]
		saved, topics := backup.Group{ID: id}, g.sharePartitions(img)
		saved.Share = topics != nil
		for _, t := range topics {
			for _, p := range t.Partitions {
				saved.Offsets = append(saved.Offsets, backup.Offset{TopicID: backup.ID(t.ID), Partition: p})
			}
		}
		if !saved.Share && !g.hasOnlyMemberOffsets() { // a restored group has no members
			for _, t := range g.fetchAll(img).Topics {
				for _, o := range t.Offsets {
					saved.Offsets = append(saved.Offsets, backup.Offset{TopicID: backup.ID(t.ID), Partition: o.Partition, Offset: o.Offset, Metadata: []byte(o.Metadata)})
				}
			}
		}
		if saved.Offsets != nil {
			groups = append(groups, saved)
		}
	}
	return groups
}

// RestoredOffset returns the record of __consumer_offsets that commits an offset from a backup. It has no leader epoch,
// because the restored log may lack the record that the group read last. Unless expires is set, the offset stays
// until the group commits another one or is deleted.
func RestoredOffset(group, topic string, o backup.Offset, nowMs int64, expires bool) coordinator.Record {
	v := &offset{offset: o.Offset, leaderEpoch: noEpoch, metadata: string(o.Metadata), topicID: uuid.UUID(o.TopicID), committedMs: nowMs}
	if !expires {
		v.setExpiry(math.MaxInt64)
	}
	return offsetRecord(group, topic, o.Partition, v)
}
