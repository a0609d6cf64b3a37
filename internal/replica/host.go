package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// hostWorkers is how many logs are created concurrently, so that several disks work in parallel and each can combine
// requests. Each worker briefly holds two or three file descriptors.
const hostWorkers = 8

// A topicChange is a change to a topic, together with the replicas that it adds to this broker.
type topicChange struct {
	metadata.TopicChange
	topic *Topic
	isNew bool
	added []newReplica // in the order of TopicChange.Partitions
}

// A newReplica is a partition that was just assigned to this broker.
type newReplica struct {
	topic  *Topic
	number int32
	data   *metadata.Partition

	p   *Partition
	err error // why the partition has no log
}

// prepare creates the new partitions of all changed topics, with their logs. It does not publish them yet.
func (m *Manager) prepare(changed []metadata.TopicChange) []topicChange {
	list := make([]topicChange, len(changed))
	var all []newReplica
	for i, c := range changed {
		list[i] = m.topicChange(c)
		all = append(all, list[i].added...)
	}
	parallel.NewPoolOf(hostWorkers).Each(len(all), func(i int) {
		n := &all[i]
		n.p, n.err = m.host(n.topic, n.number, n.data)
	})
	for i := range list {
		n := len(list[i].added)
		list[i].added, all = all[:n], all[n:]
	}
	return list
}

func (m *Manager) topicChange(c metadata.TopicChange) topicChange {
	change := topicChange{TopicChange: c, topic: m.topics.findID(c.New.ID)}
	if change.isNew = change.topic == nil; change.isNew {
		change.topic = newTopic(c.New.Name, c.New.ID, m)
		change.topic.setMirror(mirrorstate.TopicOf(m.Image(), c.New))
		change.topic.setHidden(m.hidden.Topics[c.New.ID])
	}
	change.topic.setUndeleted(m.Image())
	for i, p := range c.Partitions() {
		if slices.Contains(p.New.Replicas, m.o.NodeID) && change.topic.Partition(i) == nil {
			change.added = append(change.added, newReplica{topic: change.topic, number: i, data: p.New})
		}
	}
	return change
}

// host creates a Partition with the log that was loaded at startup, or with a new log. If it returns an error, the
// partition has no log and is offline.
func (m *Manager) host(t *Topic, i int32, mp *metadata.Partition) (*Partition, error) {
	p := &Partition{topic: t, index: i}
	id := p.ID()
	if log := m.o.Logs.Log(id); log != nil && log.TopicID() == t.ID {
		p.recordLoadedTransactions(log)
		if p.superseded = m.mayBeSuperseded(log, mp); p.superseded {
			return p, fmt.Errorf("%v: %w", id, errSuperseded)
		}
		p.setLog(log)
		p.stopAfterRollback(log, mp)
		return p, nil
	}
	dir := m.directoryFor(mp)
	isNew := mp.PartitionEpoch == 0
	// At the first Apply, even a partition in its first epoch may have had records before the restart.
	p.created = !isNew || !m.applied
	create := func() (*commitlog.Log, error) {
		return m.o.Logs.Create(id, t.ID, m.o.LogConfig(t.Name), dir, isNew)
	}
	log, err := create()
	switch fault := vfs.FaultOf(err); {
	case err == nil:
		p.setLog(log)
	case fault == vfs.ProcessFault || fault == vfs.SpaceFault:
		// A lack of descriptors, memory or space can end. Without a retry, the replica would be offline until a
		// restart.
		p.deferred = &deferredLog{create: create}
	case m.isOnlyReplicaWithoutDisk(mp):
		err = fmt.Errorf("%v: %w: %w", id, err, ErrOnlyDiskMissing)
	}
	return p, err
}

// mayBeSuperseded reports whether an only replica may have continued on a disk that is missing now, after the disk of
// log was given up. Serving log would then hide the newer records, and assign their offsets again.
func (m *Manager) mayBeSuperseded(log *commitlog.Log, mp *metadata.Partition) bool {
	dir, _ := mp.Directory(m.o.NodeID)
	diskMissing := dir != uuid.Lost && m.isOnlyReplicaWithoutDisk(mp)
	if !diskMissing {
		return false
	}
	// A directory that has got its ID at this startup cannot be a disk that was given up earlier.
	onUsedDisk := m.o.OnUsedDisk != nil && m.o.OnUsedDisk(log.Partition())
	if !onUsedDisk {
		return false
	}
	last := max(log.LatestEpoch(), 0)
	// The loss of the leader takes one epoch, so only a further one shows that the partition has had a leader since. A
	// recovery raises the epoch without that.
	return mp.LeaderEpoch > last+1 && !metadata.RecoveredSince(mp.LeaderEpoch, last)
}

// Withheld reports whether the broker has a log of the partition that it does not serve, because a missing disk may
// have a newer one.
func (p *Partition) Withheld() bool { return p.superseded && p.log.Load() == nil }

// hostOnNewDisk gives an only replica a log after an unclean election has given up its lost disk. That is the withheld
// log, or a new one.
func (m *Manager) hostOnNewDisk(p *Partition, mp *metadata.Partition) error {
	lost, _ := p.State().assigned.Directory(m.o.NodeID)
	dir, _ := mp.Directory(m.o.NodeID)
	electedUncleanly := mp.Leader == m.o.NodeID && mp.RecoveryState == metadata.Recovering
	switch {
	case dir == lost:
		return nil // the replica is still assigned to the lost disk
	case p.deferred != nil:
		return nil // the log is missing for a transient reason, and Partition.Log creates it
	case !electedUncleanly:
		return nil // only an unclean election may give up the records on the lost disk
	}
	log, err := m.o.Logs.Create(p.ID(), p.TopicID(), m.o.LogConfig(p.topic.Name), dir, false)
	if err == nil {
		p.setLog(log)
	}
	return err
}

// ErrOnlyDiskMissing is among the reasons of Manager.Offline.
var ErrOnlyDiskMissing = errors.New("the disk with the only replica is missing or has failed; mount or restore it and restart the broker, " +
	`or give up the records with gregor holds accept; see "Only replica on a lost disk" in docs/recovery.md`)

const supersededCause = "this broker has a copy of the partition, but it was last served from another disk, which may have newer records"

var errSuperseded = fmt.Errorf("%s: %w", supersededCause, ErrOnlyDiskMissing)

// isOnlyReplicaWithoutDisk reports whether a hosted partition has no other replica, and its directory is not online.
func (m *Manager) isOnlyReplicaWithoutDisk(mp *metadata.Partition) bool {
	dir, _ := mp.Directory(m.o.NodeID)
	b := m.Image().Broker(m.o.NodeID)
	return len(mp.Replicas) == 1 && b != nil && !b.Serves(dir)
}

// directoryFor returns the directory in which to create a replica's log. If the assigned disk was replaced, any
// directory will do, and replication refills the log. A replica that the cluster relies on stays offline instead.
func (m *Manager) directoryFor(mp *metadata.Partition) uuid.UUID {
	self := m.o.NodeID
	dir, _ := mp.Directory(self)
	// An empty log in the place of a replica that may be elected would make the other replicas truncate committed
	// records.
	if b := m.Image().Broker(self); b != nil && !b.Serves(dir) && !isReliedOn(mp, self) {
		return uuid.Unassigned
	}
	return dir
}
