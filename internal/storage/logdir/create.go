package logdir

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Create returns the log of a partition, and creates it if it does not exist. The directory of a new log is durable
// after the log's first flush.
//
// dirID selects the log directory. If it is zero or another reserved ID, Create chooses the directory with the fewest
// logs, and a cordoned one only if all are cordoned. isNew means that the partition never had a log on this broker.
// Otherwise Create fails while any directory is offline, because the log may be there.
func (m *Manager) Create(
	p topic.Partition,
	topicID uuid.UUID,
	c commitlog.Config,
	dirID uuid.UUID,
	isNew bool,
) (*commitlog.Log, error) {
	defer m.partitionLocks.lock(p)()
	if m.closed.Load() || m.halted.Load() {
		return nil, ErrClosed
	}
	if l := m.Log(p); l != nil {
		// The log may belong to an earlier topic with the same name. A zero ID is unknown, and matches any topic.
		id := l.TopicID()
		bothKnown := !id.IsZero() && !topicID.IsZero()
		if bothKnown && id != topicID {
			return nil, fmt.Errorf("%v: %w: %v on disk, want %v", p, commitlog.ErrInconsistentTopicID, id, topicID)
		}
		return l, nil
	}
	// A kept log with this topic ID means that the topic was undeleted. An empty log must not take its place.
	if k := m.kept.find(topicID, p.Partition); k != nil {
		err := m.undeleteLocked([]Undeletion{{Log: k, Topic: p.Topic, Config: c}})
		if l := m.Log(p); l != nil || err != nil {
			return l, err
		}
	}
	if err := m.mayCreate(p, isNew); err != nil {
		return nil, err
	}
	tried := make(map[*dir]bool)
	var failed error
	excluded := func(d *dir) bool {
		otherIsRequested := !dirID.IsReserved() && d.id != dirID
		return tried[d] || otherIsRequested
	}
	for {
		dirs := slices.DeleteFunc(m.dirs.online(), excluded)
		d, err := m.registry.reserve(p, dirID, dirs)
		if err != nil {
			return nil, cmp.Or(failed, err) // the last attempt tells why no directory is left
		}
		l, err := m.createIn(d, p, topicID, c, isNew)
		if err == nil || errors.Is(err, ErrClosed) {
			return l, err
		}
		fault := vfs.FaultOf(err)
		failsInAnyDirectory := fault == vfs.ValueFault || fault == vfs.ProcessFault
		if d.failure() == nil && failsInAnyDirectory {
			return nil, fmt.Errorf("%v: %w", p, err)
		}
		m.failSoon(d, err)
		tried[d] = true
		failed = fmt.Errorf("%v: %w: %w", p, ErrNoDirectory, err)
	}
}

// mayCreate returns an error if the partition has a log that is not open, or may have one in an offline directory.
func (m *Manager) mayCreate(p topic.Partition, isNew bool) error {
	for _, d := range m.dirs {
		// A parked log still has its records, so no new log may take its name. A future log has a name of its own.
		if l, ok := d.parked(p); ok && !errors.Is(l.err, errFuture) {
			return fmt.Errorf("%v: %s: %w", p, l.path, l.err)
		}
		// An empty log would replace the records in the offline directory, and would be a duplicate once that returns.
		if err := d.failure(); err != nil && d.holdsLogs && !isNew {
			return fmt.Errorf("%v: %w: %s: %w", p, ErrMayExist, d.path, err)
		}
	}
	return nil
}

func (m *Manager) createIn(
	d *dir,
	p topic.Partition,
	topicID uuid.UUID,
	c commitlog.Config,
	isNew bool,
) (*commitlog.Log, error) {
	defer m.registry.unreserve(p)
	if err := m.checkCase(p); err != nil {
		return nil, err
	}
	was := m.dirs.missingFrom(p)
	leave, err := m.enter(d, was)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := d.failure(); err != nil { // it may have gone offline since it was chosen
		return nil, err
	}
	// After a crash, the entries of an earlier log with this name would apply to the new one.
	if err := m.dropEntries(d, p); err != nil {
		return nil, err
	}
	if err := m.cfg.Cleaner.Forget(d.path, p); err != nil { // the same holds for the cleaner checkpoint
		return nil, err
	}
	o := m.logOptions(d, p, topicID, c)
	if was != nil {
		// The log replaces a missing directory. It continues at the checkpointed end, so that no offset is assigned
		// twice.
		was.setCheckpointOffsets(&o, p)
		m.describeLastRun(was, &o)
	} else if !isNew && slices.Contains(d.marker.found.Unsynced, p.Topic) {
		m.describeLastRun(d, &o) // a power loss may have taken the directory before any checkpoint listed it
	}
	l, err := commitlog.Open(o)
	if err != nil {
		return nil, err
	}
	if err := m.registry.put(p, newEntry(l, d)); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if was != nil {
		l.SetHighWatermark(l.Offsets().End)
		return l, m.replaceMissing(l, was, d)
	}
	return l, nil
}

// replaceMissing flushes a log that was recreated because its directory was missing, and then drops the checkpoint
// entries that were kept for it.
func (m *Manager) replaceMissing(l *commitlog.Log, was, now *dir) error {
	// Until the new log is durable, only the old entries show where the log ends.
	if err := l.Flush(); err != nil {
		return err
	}
	was.unpark(l.Partition())
	if was != now {
		was.markGone(l.Partition())
	}
	err := m.lowerCheckpoints(newEntry(l, now))
	if err == nil && len(was.unopened()) == 0 {
		err = m.refreshMarker(was) // it has listed the missing partitions
	}
	if err != nil {
		m.failSoon(now, err)
	}
	return err
}
