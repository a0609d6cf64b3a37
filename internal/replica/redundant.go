package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The sweeper looks at the data that is set aside every sweepInterval. It repeats a comparison when the partition
// changes, and otherwise after as long as it has been trying, because a comparison can read a whole log.
const sweepInterval = 2 * time.Second

// A sweeper removes data that was set aside once the cluster is known to have it, or it has expired. Only one goroutine
// uses it.
type sweeper struct {
	m     *Manager
	tried map[string]comparison // by path
}

// A comparison says when the sweeper first compared a directory in a partition epoch, and when it may do so again.
type comparison struct {
	partitionEpoch int32
	first, next    time.Time
}

// round removes each directory that is set aside and no longer needed, unless a hold keeps it.
func (s *sweeper) round(ctx context.Context) {
	before := s.tried
	s.tried = map[string]comparison{}
	entries := s.m.o.Logs.SetAsideEntries()
	short := s.m.shortOfSpace(entries)
	s.m.forgetRemoved(entries)
	for _, e := range entries {
		if ctx.Err() != nil {
			return
		}
		if s.m.o.Holds.Stops(hold.RemoveCopy, s.m.heldAs(e)) {
			// The result of an earlier comparison outlasts the hold, because checkRoomToCopy and NeedsOperator use it.
			if last, tried := before[e.Path]; tried {
				s.tried[e.Path] = last
			}
			continue
		}
		var err error
		_, deleted := s.m.deletedCopies.LoadAndDelete(e.Path)
		switch {
		case e.Reason == discard.Unrecorded:
		// Kafka or an earlier release has renamed the directory without a note, so the reason is unknown.
		case e.Reason == discard.Skipped:
			// The metadata may be incomplete, so it cannot show that this directory is no longer needed.
		case e.Reason == discard.TopicDeleted || deleted:
			err = s.m.o.Logs.RemoveSetAside(e.Path, discard.Requested)
		case s.hasExpired(ctx, e):
			if invariant.Enabled() {
				invariant.Assert(checkSweptAsExpired(e))
			}
			err = s.m.o.Logs.RemoveSetAside(e.Path, discard.Retention)
		case s.m.o.Follow.Leader == nil:
		// This broker cannot read other replicas, which a comparison may need.
		case s.isRedundant(ctx, e, before[e.Path], short[filepath.Dir(e.Path)]):
			if invariant.Enabled() {
				invariant.Assert(checkSweptAsRedundant(e))
			}
			err = s.m.o.Logs.RemoveSetAside(e.Path, discard.Redundant)
		}
		if err != nil && ctx.Err() == nil {
			s.m.o.Logger.Warn("cannot remove data that was set aside and is no longer needed",
				"dir", e.Path,
				"err", err)
		}
	}
	s.m.comparedCopies.Store(new(s.tried))
}

// checkSweptAsExpired checks a directory that the sweeper removes for its age. Invariant: its records are known to have
// been a part of their topic, and its note allows their expiry.
func checkSweptAsExpired(e *discard.Entry) error {
	if !followsTopic(e) || !e.MayExpire() {
		return fmt.Errorf("%s expires, but must stay for an operator (reason %q, may expire: %t)",
			e.Path, e.Reason, e.MayExpire())
	}
	return nil
}

// checkSweptAsRedundant checks a directory that the sweeper removes after a comparison. Invariant: it has nothing that
// a comparison of batches cannot cover, such as unknown files or the only note of lost records.
func checkSweptAsRedundant(e *discard.Entry) error {
	if !e.Comparable() {
		return fmt.Errorf("%s counts as redundant, but cannot be compared (lost records: %t, error: %v)",
			e.Path, e.Lost, e.Err)
	}
	return nil
}

// shortOfSpace returns the log directories that are full, or have no room for logs as large as the entries in them.
func (m *Manager) shortOfSpace(entries []*discard.Entry) map[string]bool {
	if len(entries) == 0 {
		return nil
	}
	sizes := map[string]int64{}
	short := map[string]bool{}
	for _, e := range entries {
		sizes[filepath.Dir(e.Path)] += e.Size
	}
	for _, d := range m.o.Logs.Spaces() {
		short[d.Path] = d.Full || d.Free-d.Reserve < sizes[d.Path]
	}
	return short
}

// errAwaitsComparison keeps a follower from filling its disk, which would also take the other replicas on it out of
// their ISRs.
var errAwaitsComparison = errors.New(
	"the disk has no room for a second copy; waiting until the copy that is set aside has been compared with the leader's log")

// checkRoomToCopy returns errAwaitsComparison while the sweeper has yet to try a copy of the partition whose space is
// needed. The follower fetches after that attempt, whatever its result.
func (p *Partition) checkRoomToCopy() error {
	m := p.topic.manager
	tried := m.comparedCopies.Load()
	if tried == nil { // there is no sweeper to wait for
		return nil
	}
	// A replica that may be elected must keep up with the leader. In the ISR, it would also delay acks=all producers.
	if isReliedOn(p.State().assigned, m.o.NodeID) {
		return nil
	}
	entries := m.o.Logs.SetAsideEntries()
	for _, e := range entries {
		_, compared := (*tried)[e.Path]
		mayBeRedundant := e.ID() == p.ID() && isFormerReplica(e) && e.Comparable()
		if mayBeRedundant && !compared && m.shortOfSpace(entries)[filepath.Dir(e.Path)] {
			return errAwaitsComparison
		}
	}
	return nil
}

// isRedundant reports whether all replicas of the partition have the committed records of e. If its space is needed,
// the in-sync replicas are enough, because this broker's replica could otherwise never become one of them.
func (s *sweeper) isRedundant(ctx context.Context, e *discard.Entry, last comparison, spaceNeeded bool) bool {
	img := s.m.Image()
	mp := img.Partition(e.ID())
	canCompare := mp != nil && e.Comparable() && mp.Leader != metadata.NoLeader
	if !canCompare {
		return false
	}
	// While a replica is out of sync, the records have fewer copies than the topic calls for.
	if !spaceNeeded && !isFullyReplicated(mp) {
		return false
	}
	// A change of the partition ends the backoff, because it may have changed the result.
	if last.first.IsZero() || last.partitionEpoch != mp.PartitionEpoch {
		last = comparison{partitionEpoch: mp.PartitionEpoch, first: time.Now()}
	}
	defer func() { s.tried[e.Path] = last }()
	if time.Now().Before(last.next) {
		return false
	}
	last.next = time.Now().Add(time.Since(last.first))
	if !s.compare(ctx, e, img.Topic(e.Topic), mp) {
		return false
	}
	// The comparison can take minutes. Its result counts only if no hold has begun, and the partition has not changed.
	return !s.m.o.Holds.Stops(hold.RemoveCopy, s.m.heldAs(e)) && s.m.Image().Partition(e.ID()) == mp
}

// isFullyReplicated reports whether all replicas are in sync, except those that a reassignment is adding.
func isFullyReplicated(mp *metadata.Partition) bool {
	return !slices.ContainsFunc(mp.Replicas, func(id int32) bool {
		return !slices.Contains(mp.ISR, id) && !slices.Contains(mp.AddingReplicas, id)
	})
}

// compare reports whether this broker's replica has the records of e, or the leader's if this broker has none in sync.
func (s *sweeper) compare(ctx context.Context, e *discard.Entry, t *metadata.Topic, mp *metadata.Partition) bool {
	formerReplica := t.ID == e.TopicID && isFormerReplica(e) // the topic may have been recreated under the same name
	served := servedLog{partition: mp, compacted: s.m.o.LogConfig(t.Name).Compact}
	// A local log outside the ISR does not show what the cluster has, and may still be truncated.
	if log := s.m.o.Logs.Log(e.ID()); log != nil && slices.Contains(mp.ISR, s.m.o.NodeID) {
		o := log.Offsets()
		served.start = o.LocalStart()
		served.end = o.End
		served.read = readLocal(log)
		return served.has(ctx, e, formerReplica)
	}
	leader := s.m.o.Follow.Leader(mp.Leader, repairerIndex)
	defer leader.Close()
	var err error
	served.start, served.end, err = leader.LogOffsets(ctx, e.Topic, e.Partition, mp.LeaderEpoch)
	served.read = s.m.readRemote(ctx, leader, RequestedPartition{
		PartitionID: PartitionID{t.ID, e.Partition},
		LogStart:    -1,
		LeaderEpoch: mp.LeaderEpoch,
		LastEpoch:   -1,
	})
	offsetsKnown := err == nil && served.end >= 0
	return offsetsKnown && served.has(ctx, e, formerReplica)
}

// isFormerReplica reports whether e was set aside only until a comparison, and not because it is known to differ.
func isFormerReplica(e *discard.Entry) bool {
	return e.Reason == discard.Reassigned || e.Reason == discard.Rebuilt || e.Reason == discard.Unsynced
}

// followsTopic reports whether e is known to have been a part of its topic, so that the topic's retention and deletion
// apply to it.
func followsTopic(e *discard.Entry) bool {
	return isFormerReplica(e) || e.Reason == discard.Diverged || e.Reason == discard.SourceDeleted
}

// endsWithTopic reports whether the deletion of its topic removes e. For former replicas, every release has done so.
func endsWithTopic(e *discard.Entry) bool {
	if isFormerReplica(e) {
		return true
	}
	// Release 0.4 promised to keep other data until the operator removes it, so the note must allow the removal.
	return followsTopic(e) && e.MayExpire()
}

// expireDeletedCopies lets the sweeper remove what is set aside of the topics that a user has deleted, once no undelete
// is possible.
func (m *Manager) expireDeletedCopies(d *metadata.Delta) {
	deleted := map[uuid.UUID]bool{}
	// The first delta does not list the topics that were deleted while this broker was down.
	if !m.applied && m.o.RemovedTopics != nil {
		maps.Copy(deleted, m.deletedBeforeStartup(d.After))
	}
	for _, t := range undeletestate.Gone(d) {
		deleted[t.ID] = true
	}
	if len(deleted) == 0 {
		return
	}
	for _, e := range m.o.Logs.SetAsideEntries() {
		if endsWithTopic(e) && deleted[e.TopicID] {
			m.deletedCopies.Store(e.Path, true)
		}
	}
}

// deletedBeforeStartup returns the deleted topics that have data set aside. A topic that img merely lacks may have been
// lost with metadata.
func (m *Manager) deletedBeforeStartup(img *metadata.Image) map[uuid.UUID]bool {
	absent := map[uuid.UUID]bool{}
	for _, e := range m.o.Logs.SetAsideEntries() {
		if endsWithTopic(e) && !undeletestate.Holds(img, e.TopicID) {
			absent[e.TopicID] = true
		}
	}
	deleted, err := m.o.RemovedTopics(absent)
	if err != nil {
		m.o.Logger.Warn("cannot search the metadata log for deleted topics; their set-aside data stays", "err", err)
		return nil
	}
	return deleted
}
