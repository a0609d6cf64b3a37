package group

import (
	"log/slog"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Shard holds the groups of one partition of __consumer_offsets. It implements coordinator.StateMachine and is not
// safe for concurrent use.
type Shard struct {
	o     *shared
	cfg   *Config
	newID func() string // returns the unique part of a member ID
	log   *slog.Logger

	groups  map[string]*group
	byTopic topicIndex
	// shareGroups indexes the share groups whose creation is committed. It is nil until there is one.
	shareGroups map[*group]*shareGroup
	// transactions holds the offsets of open transactions, by producer ID.
	//
	// Invariant: it has no empty transaction, and every group ID in it is in groups and has at least one offset.
	transactions map[int64]transaction
	timers       coordinator.Timers[timerKey]

	// followedPartitions has the partition counts of the grown topics that followAdditions has handled. It is nil until
	// that has run.
	followedPartitions map[uuid.UUID]int32
	// idle lists the groups that have offsets which Kafka would have deleted, oldest first, and evictable those that it would
	// have deleted entirely. They may have been used since. Both are nil until they are first needed.
	idle, evictable []idleGroup
	// unused has every group without members and offsets, and may have some that have got offsets since.
	unused map[*group]struct{}
	// expected has the hashes of groups that may be created above the memory limit, oldest first; see expect.
	expected []uint32

	bytes      int64 // what the shard has counted in Options.Memory
	overdraft  int64 // its part of shared.overdraft
	peakGroups int   // the most since the maps of groups were last shrunk
	isLoaded   bool  // from Loaded until Stop
	// tombstoneBytes is the memory of the offset tombstones that are being written.
	tombstoneBytes int64

	// logRanges has the ranges that the next expiry needs. It is nil unless they have just been read.
	logRanges map[partitionID]LogRange

	replayedTopic string // of the last offset that was replayed; consecutive records share this string
}

// A timerKey identifies a timer. Fields that its kind does not need are empty.
type timerKey struct {
	kind   timerKind
	group  string
	member string
}

type timerKind int8

const (
	timerExpiry   timerKind = iota // periodic expiration of offsets; one per shard
	timerStale                     // periodic removal of the offsets of deleted topics; one per shard
	timerMove                      // offsets of deleted or undeleted topics may be under the wrong name; one per shard
	timerAdded                     // partitions may have been added that followAdditions has not handled; one per shard
	timerEvict                     // a new group has taken the place of an idle one; one per shard
	timerReclaim                   // the groups of the broker are short of memory; one per shard
	timerTakeOver                  // a group with copied offsets has changed its members or subscriptions
	timerLapse                     // a group with member offsets has changed its members
	timerJoin                      // end of a group's join phase, or of its initial delay
	timerSync                      // end of the wait for SyncGroup
	timerSession                   // session of a classic member or a pending member ID

	timerMemberSession   // session of a member of a consumer, share or streams group
	timerMemberRebalance // deadline to revoke partitions or tasks or, for a classic member, to join or sync
)

// needsOwnStep reports whether a timer must see the results of all earlier writes.
func (k timerKind) needsOwnStep() bool {
	return k == timerMove || k == timerAdded || k == timerEvict || k == timerReclaim || k == timerLapse
}

// newShard returns an empty shard. newID generates the unique part of member IDs.
func (o *shared) newShard(newID func() string) *Shard {
	return &Shard{
		o:            o,
		cfg:          &o.Config,
		newID:        newID,
		log:          o.Logger,
		groups:       make(map[string]*group),
		unused:       make(map[*group]struct{}),
		byTopic:      make(topicIndex),
		transactions: make(map[int64]transaction),
	}
}

// Loaded starts the periodic timers and the sessions of all members that were loaded from the log.
func (s *Shard) Loaded(step *coordinator.Step) {
	s.timers.Set(timerKey{kind: timerExpiry}, step.Now.Add(s.cfg.ExpiryInterval))
	s.timers.Set(timerKey{kind: timerStale}, step.Now.Add(staleGrace))
	s.timers.Set(timerKey{kind: timerAdded}, step.Now)
	if undeletestate.Used(s.o.Metadata()) {
		s.timers.Set(timerKey{kind: timerMove}, step.Now)
	}
	for _, g := range s.groups {
		g.activate(s, step, g)
		s.scheduleLapse(step, g)
		s.recount(g)
	}
	s.isLoaded = true
	if s.isShort() {
		s.reclaimSoon()
		s.reclaimIfShort()
	}
}

// Deadline returns when the next timer is due.
func (s *Shard) Deadline() (time.Time, bool) { return s.timers.Next() }

// Tick handles the timers that are due.
func (s *Shard) Tick(step *coordinator.Step) {
	for {
		key, ok := s.timers.PopDue(step.Now)
		if !ok {
			return
		}
		switch g := s.groups[key.group]; {
		case key.kind == timerExpiry:
			s.checkExpiry(step)
			s.timers.Set(key, step.Now.Add(s.cfg.ExpiryInterval))
		case key.kind == timerStale:
			s.dropStale(step)
		case key.kind.needsOwnStep() && len(step.Writes) > 0: // they may delete offsets
			s.timers.Set(key, step.Now)
			return
		case key.kind == timerAdded:
			s.followAdditions(step)
			if len(step.Writes) > 0 {
				return // the next Tick sees the new offsets
			}
		case key.kind == timerEvict:
			s.evictExcess(step)
			return // the next Tick sees that the groups are gone
		case key.kind == timerReclaim:
			s.reclaim(step)
			return // the next Tick sees that the groups are gone
		case key.kind == timerMove:
			s.moveAllOffsets(step)
			return // the next Tick sees the moved offsets
		case g != nil && key.kind == timerLapse:
			s.deleteOffsets(step, g, g.lapsedOffsets(), s.retryOnError(key))
			if len(step.Writes) > 0 {
				return // the next Tick sees that the offsets are gone
			}
		case g != nil && key.kind == timerTakeOver:
			s.recordTakeover(step, g, mirroredTopics(s.o.Metadata()), s.retryOnError(key))
		case g != nil && g.timerDue(s, step, g, key):
			return // the next Tick sees the converted group
		}
	}
}

// Stop fails all waiting requests with err.
func (s *Shard) Stop(err error) {
	s.release()
	for _, g := range s.groups {
		g.failWaiting(err)
	}
	for _, sg := range s.shareGroups {
		sg.endTask()
	}
}

// refreshSession restarts the member's session timeout.
func (s *Shard) refreshSession(step *coordinator.Step, g *group, m *member) {
	s.timers.Set(timerKey{timerSession, g.id, m.id}, step.Now.Add(m.sessionTimeout))
}

// dropMember removes a member, cancels its session, and fails its waiting requests with ErrUnknownMemberID. The caller
// is responsible for starting a rebalance.
func (s *Shard) dropMember(g *group, m *member) {
	s.timers.Cancel(timerKey{timerSession, g.id, m.id})
	m.respondToJoin(joinFailure(m.id, ErrUnknownMemberID))
	m.respondToSync(&SyncResponse{Err: ErrUnknownMemberID})
	g.remove(m)
}

// removePendingJoinMember removes a member ID that was returned with MEMBER_ID_REQUIRED, and cancels its timer.
func (s *Shard) removePendingJoinMember(g *group, id string) {
	s.timers.Cancel(timerKey{timerSession, g.id, id})
	g.removePendingJoin(id)
}

// dropMembers removes all members and pending member IDs of a classic group, and cancels its join and sync timers.
func (s *Shard) dropMembers(g *group) {
	for len(g.members) > 0 {
		s.dropMember(g, g.members[0])
	}
	for id := range g.pendingJoinMembers {
		s.removePendingJoinMember(g, id)
	}
	s.timers.Cancel(timerKey{kind: timerJoin, group: g.id})
	s.timers.Cancel(timerKey{kind: timerSync, group: g.id})
	g.initial.active = false
}

// dropGroup removes a group from memory, including its members and offsets.
func (s *Shard) dropGroup(g *group) {
	s.dropMembers(g)
	s.dropPending(g)
	s.unindexGroup(g)
	delete(s.shareGroups, g)
	s.forget(g)
}

// validateMember returns the member that a request names. An instance ID must belong to that member.
func (g *group) validateMember(memberID string, instanceID *string) (*member, error) {
	m := g.byID[memberID]
	if instanceID == nil {
		if m == nil {
			return nil, ErrUnknownMemberID
		}
		return m, nil
	}
	switch owner := g.static[*instanceID]; {
	case owner == nil:
		return nil, ErrUnknownMemberID
	case owner != m:
		return nil, errOtherMemberID(*instanceID, memberID, owner.id)
	}
	return m, nil
}
