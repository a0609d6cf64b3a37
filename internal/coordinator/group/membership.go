package group

import (
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A membership is the part of a group that depends on its type: classic, consumer, share or streams. The rest of a group,
// such as its offsets and its rebalance history, is the same for all types.
//
// A request that exists for one type only, such as ConsumerGroupHeartbeat, gets its implementation from membershipOf.
// All other requests, and the shard's timers, use these methods.
type membership interface {
	// kind returns the type of the group, as ListGroups reports it.
	kind() string
	currentState() State
	// size returns the number of members.
	size() int
	// tombstones returns the records that delete the group, excluding its offsets.
	tombstones() []coordinator.Record
	// checkDelete returns an error if the tombstones must not be written yet, although the group has no members.
	checkDelete() error
	// bytes returns the estimated memory that the type adds to a group. It is called for each heartbeat.
	bytes() int64
	// shrink frees the memory that the type's maps keep for removed entries.
	shrink()

	// activate starts the timers of a group that was just loaded, or that a committed change has just given this type.
	activate(s *Shard, step *coordinator.Step, g *group)
	// timerDue handles an expired timer. The timer may have outlived its member, or an earlier group with the same ID.
	// timerDue returns true if it has started to convert the group to another type, which ends the Tick.
	timerDue(s *Shard, step *coordinator.Step, g *group, key timerKey) (converts bool)
	// explain adds to e what the group is waiting for.
	explain(s *Shard, g *group, e *Explanation)

	offsetRules
	classicRequests
}

// offsetRules are the methods with which a type of group controls its committed offsets.
type offsetRules interface {
	// storesOffsets reports whether clients may commit and delete offsets at all.
	storesOffsets() bool
	// checkCommit returns an error if the member that r names may not commit. It is not called for the commits that
	// need no member.
	checkCommit(s *Shard, step *coordinator.Step, r *CommitRequest) error
	// checkFetch returns an error if the member that r names may not fetch offsets. It is not called if r names none.
	checkFetch(r *FetchRequest) error
	// knowsSubscriptions reports whether the coordinator can tell which topics the members consume.
	knowsSubscriptions() bool
	// isSubscribed reports whether a member may be consuming the topic.
	isSubscribed(topic string) bool
	// memberIDs returns the IDs of the members that use committed offsets.
	memberIDs() []string
	// assignedPartitions returns one more than the highest partition of a topic that the members are meant to have, or 0.
	assignedPartitions(img *metadata.Image, t *metadata.Topic) int32
	// expiryBase returns a function that gives the start of an offset's retention period. It returns false if neither
	// the offsets nor the group can expire now.
	expiryBase() (since func(*offset) age, ok bool)
}

// classicRequests are the requests of the classic protocol, which a client can send to a group of any type.
type classicRequests interface {
	join(s *Shard, step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse))
	sync(s *Shard, step *coordinator.Step, g *group, r *SyncRequest, reply func(*SyncResponse))
	heartbeat(s *Shard, step *coordinator.Step, g *group, memberID string, instanceID *string, generation int32) error
	leave(s *Shard, step *coordinator.Step, g *group, leaving []LeavingMember, reply func(errs []error, err error))
}

// An epochMembership is the membership of a group whose assignment the coordinator computes, and whose members have
// epochs: a consumer, share or streams group. Implementations embed epochGroup.
type epochMembership interface {
	membership
	// Replay applies one record of the group, and reports whether the group still exists. If it returns an error, the
	// group is unchanged.
	Replay(r coordinator.Record) (exists bool, err error)
	base() *epochGroup
}

// membershipOf returns the membership of g if it has type M. It returns nil if it has another type or if g is nil.
func membershipOf[M membership](g *group) (m M) {
	if g != nil {
		m, _ = g.membership.(M)
	}
	return m
}
