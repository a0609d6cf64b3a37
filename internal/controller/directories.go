package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A DirectoryAssignment names the log directory that holds a broker's replica of a partition.
type DirectoryAssignment struct {
	TopicID   uuid.UUID
	Partition int32
	Directory uuid.UUID
	Cause     WithdrawalCause // if Directory is uuid.Lost
}

// AssignDirectories records where a broker keeps its replicas, and returns an error (or nil) for each. A replica that
// is assigned to a directory that is not online goes offline. (Kafka's AssignReplicasToDirs, KIP-858.)
func (c *Controller) AssignDirectories(
	ctx context.Context, broker int32, brokerEpoch int64, list []DirectoryAssignment,
) ([]error, error) {
	return c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return assignDirectories(img, broker, brokerEpoch, list, &g.Rules, g.sessions)
	})
}

func assignDirectories(
	img *metadata.Image, broker int32, brokerEpoch int64, list []DirectoryAssignment, rules *Rules, s *sessions,
) ([]metadata.Record, []error, error) {
	if err := checkBrokerEpoch(img.Broker(broker), broker, brokerEpoch); err != nil {
		return nil, nil, err
	}
	var records []metadata.Record
	results := make([]error, len(list))
	w := s.withdrawal(img, broker, rules)
	changed := map[*metadata.Partition]bool{}
	for i, a := range list {
		t, p, err := findReplica(img, a, broker)
		// The second change would be decided on the partition from before the first one.
		if err == nil && changed[p] {
			err = reject(InvalidRequest, "the request names %s-%d twice", t.Name, a.Partition)
		}
		results[i] = err
		if err != nil {
			continue
		}
		c := w.changes.assign(t, p, broker, a.Directory)
		if a.Directory == uuid.Lost {
			c = w.of(t, p, a.Cause)
		}
		if c == nil {
			results[i] = reject(EligibleLeadersNotAvailable,
				"cannot take the replica of %s-%d offline: no other in-sync replica can take over", t.Name, a.Partition)
			continue
		}
		changed[p] = true
		if r, _ := c.record(); r != nil {
			r.TopicID, r.PartitionID = a.TopicID, a.Partition
			records = append(records, r)
		}
	}
	return records, results, nil
}

func findReplica(
	img *metadata.Image, a DirectoryAssignment, broker int32,
) (*metadata.Topic, *metadata.Partition, error) {
	t := img.TopicByID(a.TopicID)
	switch {
	case t == nil:
		return nil, nil, reject(UnknownTopicID, "no topic has the id %s", a.TopicID)
	case a.Partition < 0 || int(a.Partition) >= len(t.Partitions):
		return nil, nil, reject(UnknownTopicOrPartition, "topic %s has no partition %d", t.Name, a.Partition)
	}
	p := t.Partitions[a.Partition]
	if !slices.Contains(p.Replicas, broker) {
		return nil, nil, reject(NotLeaderOrFollower, "broker %d has no replica of %s-%d", broker, t.Name, a.Partition)
	}
	return t, p, nil
}

// assign returns the change that assigns a replica to a directory.
func (s *partitionChanges) assign(
	t *metadata.Topic, p *metadata.Partition, broker int32, dir uuid.UUID,
) *partitionChange {
	c := s.of(t, p)
	c.moved, c.movedOn = &dir, broker
	if !s.img.Broker(broker).Serves(dir) {
		c.without(broker)
	}
	was, _ := p.Directory(broker)
	wasOffline := !s.img.Broker(broker).Serves(was)
	// The replica may restart empty on another disk, so it must not be elected as the last known leader. An only
	// replica keeps that role, because no other one could lead.
	if wasOffline && len(p.Replicas) > 1 {
		c.lastKnown = exclude(c.lastKnown, []int32{broker})
	}
	return c
}

// DirectoriesOffline records that log directories of a broker have failed. The broker loses the leadership and leaves
// the ISR of the partitions in them. (OfflineLogDirs in Kafka's heartbeat.)
func (c *Controller) DirectoriesOffline(ctx context.Context, broker int32, brokerEpoch int64, dirs []uuid.UUID) error {
	_, err := c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, struct{}, error) {
		records, err := directoriesOffline(img, broker, brokerEpoch, dirs, &g.Rules)
		return records, struct{}{}, err
	})
	return err
}

func directoriesOffline(
	img *metadata.Image, broker int32, brokerEpoch int64, dirs []uuid.UUID, rules *Rules,
) ([]metadata.Record, error) {
	b := img.Broker(broker)
	if err := checkBrokerEpoch(b, broker, brokerEpoch); err != nil {
		return nil, err
	}
	left := slices.DeleteFunc(slices.Clone(b.LogDirs), func(id uuid.UUID) bool { return slices.Contains(dirs, id) })
	if len(left) == len(b.LogDirs) {
		return nil, nil // already recorded
	}
	gone := *b
	gone.Fenced = true // only for the partitions in those directories
	changes := newPartitionChanges(img, rules, &gone)
	records := changes.each(img.PartitionsOf(broker), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		dir, isReplica := p.Directory(broker)
		onFailedDir := isReplica && slices.Contains(dirs, dir)
		if !onFailedDir || !isInSync(p, broker) {
			return nil
		}
		return changes.of(t, p).without(broker)
	})
	change := metadata.NewBrokerRegistrationChangeRecord()
	change.BrokerID, change.BrokerEpoch = broker, brokerEpoch
	change.LogDirs = left
	return append(records, change), nil
}

// CordonDirectories records which log directories of a broker take no new replicas (KIP-1066; CordonedLogDirs in
// Kafka's heartbeat). If the metadata.version does not support that, nothing is recorded. The cordon then comes from
// server.properties or from an earlier release, and the broker warns of it.
func (c *Controller) CordonDirectories(ctx context.Context, broker int32, brokerEpoch int64, dirs []uuid.UUID) error {
	return c.change(ctx, func(img *metadata.Image) ([]metadata.Record, error) {
		return cordonDirectories(img, broker, brokerEpoch, dirs)
	})
}

func cordonDirectories(
	img *metadata.Image, broker int32, brokerEpoch int64, dirs []uuid.UUID,
) ([]metadata.Record, error) {
	b := img.Broker(broker)
	if err := checkBrokerEpoch(b, broker, brokerEpoch); err != nil {
		return nil, err
	}
	cordoned := append([]uuid.UUID{}, dirs...) // nil would mean no change
	slices.SortFunc(cordoned, uuid.Compare)
	// Every heartbeat repeats the list, so an unchanged one must produce no record.
	unchanged := slices.Equal(cordoned, b.CordonedLogDirs)
	if unchanged || !metadata.SupportsCordonedDirs(img.Feature(metadata.MetadataVersion)) {
		return nil, nil
	}
	change := metadata.NewBrokerRegistrationChangeRecord()
	change.BrokerID, change.BrokerEpoch = broker, brokerEpoch
	change.CordonedLogDirs = cordoned
	return []metadata.Record{change}, nil
}

// giveUpLostDisk lets an unclean election choose the only replica of a partition although its broker runs without the
// replica's disk. The broker creates the log in another directory, and continues after the tier if there is one.
func (c *partitionChange) giveUpLostDisk() {
	b := c.set.broker(c.replicas[0])
	// A single node reports no logs, but announces mirroring like every gregor broker.
	isMirroring := func(f metadata.BrokerFeature) bool { return f.Name == mirrorstate.Announce().Name }
	announcesMirroring := b != nil && slices.ContainsFunc(b.Features, isMirroring)
	runsGregor := reportsLogs(b) || announcesMirroring
	hasOnlyOtherDisks := runsGregor && len(b.LogDirs) > 0 && !b.Serves(c.directory(b.ID))
	// With more replicas, another one may have the records, and an empty log must not win over it.
	if len(c.replicas) == 1 && hasOnlyOtherDisks {
		c.moved, c.movedOn = &b.LogDirs[0], b.ID
		c.recovery = metadata.Recovering
		c.givesUpLogs = true
	}
}
