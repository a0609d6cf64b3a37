package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A shareGroup is the membership of a share group (KIP-932). The group has no committed offsets. Its position in each
// partition is kept by the share coordinator.
type shareGroup struct {
	*sharegroup.Group
	epochGroup

	task     *shareTask // nil unless the state of its share partitions is being changed
	verifyAt time.Time  // when maybeVerifyShares is due

	// These fields describe the last attempt to initialize share partitions, if that has failed.
	initErr error
	backoff time.Duration
	retryAt time.Time
}

func newShareGroup(id string) epochMembership { return &shareGroup{Group: sharegroup.NewGroup(id)} }

func (*shareGroup) kind() string { return typeShare }

func (sg *shareGroup) size() int { return sg.Size() }

func (sg *shareGroup) tombstones() []coordinator.Record { return sg.Tombstones() }

func (sg *shareGroup) isSubscribed(topic string) bool { return sg.Subscribes(topic) }

func (sg *shareGroup) currentState() State {
	if sg.Size() == 0 {
		return Empty
	}
	return Stable
}

func (*shareGroup) storesOffsets() bool { return false }

func (*shareGroup) checkCommit(*Shard, *coordinator.Step, *CommitRequest) error {
	return ErrGroupIDNotFound
}

// checkFetch allows every OffsetFetch, which finds no offsets, as in Kafka.
func (*shareGroup) checkFetch(*FetchRequest) error { return nil }

// expiryBase keeps a share group until it is deleted, as in Kafka.
func (*shareGroup) expiryBase() (func(*offset) age, bool) { return nil, false }

// errHasShareState tells Coordinator.Delete to delete the state of the group's share partitions first.
var errHasShareState = errors.New("the share group has share partitions")

func (sg *shareGroup) checkDelete() error {
	if sg.task != nil || len(sg.Topics()) > 0 {
		return errHasShareState
	}
	return nil
}

func (sg *shareGroup) activate(s *Shard, step *coordinator.Step, g *group) {
	if s.shareGroups == nil {
		s.shareGroups = map[*group]*shareGroup{}
	}
	s.shareGroups[g] = sg
	session := s.o.ShareSettings(g.id).SessionTimeout
	for _, m := range sg.Members() {
		s.restartSession(step, g, m.ID, session)
	}
}

// timerDue fences a member whose session has expired.
func (sg *shareGroup) timerDue(s *Shard, step *coordinator.Step, g *group, key timerKey) (converts bool) {
	if key.kind == timerMemberSession && sg.Member(key.member) != nil {
		change := s.beginShareChange(g)
		change.Fence(timeoutReason(key), key.member)
		s.writeShareChange(step, change, s.retryOnError(key))
	}
	return false
}

func (sg *shareGroup) explain(_ *Shard, _ *group, e *Explanation) {
	switch {
	case sg.Incomplete() && sg.initErr != nil:
		e.Waits = "the share coordinator to initialize share partitions; the last attempt failed: " + sg.initErr.Error()
	case sg.task != nil:
		e.Waits = "the share coordinator to initialize or delete share partitions"
	case sg.Epoch > sg.TargetEpoch:
		e.Waits = "the first heartbeat after share.assignment.interval.ms, which computes the next assignment"
	}
}

// A shareChange is the uncommitted change that one step makes to a share group.
type shareChange struct {
	*sharegroup.Change
	g       *group
	sg      *shareGroup
	creates bool
	by      statebudget.Creator
	exempt  bool // see appliedChange
}

// beginShareChange starts a change of a share group. If g is a new group, it becomes a share group. The caller must
// write or undo the change.
func (s *Shard) beginShareChange(g *group) shareChange {
	sg := membershipOf[*shareGroup](g)
	creates := sg == nil
	if creates {
		g.membership = newShareGroup(g.id)
		sg = membershipOf[*shareGroup](g)
	}
	return shareChange{Change: sg.Change(s.o.Metadata()), g: g, sg: sg, creates: creates}
}

func (c shareChange) applied() appliedChange {
	return appliedChange{
		g: c.g, creates: c.creates, undoer: c.Change,
		records: c.Records, removed: c.Removed, epoch: c.sg.Epoch, reason: c.Reason, by: c.by, exempt: c.exempt,
	}
}

func (s *Shard) writeShareChange(step *coordinator.Step, c shareChange, done writeCallback) {
	s.write(step, c.sg, c.applied(), done)
}

// findShareGroup returns a share group. With create, it returns a new group if the ID is unused; the step must then run
// exclusively, so that no offset commit for that ID is in flight. As in Kafka, a share group never takes over a group of
// another type, even an empty one.
func (s *Shard) findShareGroup(id string, create bool) (*group, error) {
	switch g := s.groups[id]; {
	case membershipOf[*shareGroup](g) != nil:
		return g, nil
	case g != nil || !create:
		return nil, errWrongType(g, typeShare)
	case !s.makeRoom(1):
		return nil, ErrTooManyGroups
	}
	return s.groupFor(id), nil
}

// forgetShareTopics removes deleted topics from all share groups. The share coordinator deletes their state by itself.
func (s *Shard) forgetShareTopics(step *coordinator.Step, deleted func(name string, id uuid.UUID) bool) {
	for _, g := range sortedGroups(s.shareGroups) {
		change := s.beginShareChange(g)
		change.Forget(func(t sharegroup.Topic) bool { return deleted(t.Name, t.ID) })
		s.writeShareChange(step, change, s.warnOnError(g, "failed to remove deleted topics from share group"))
	}
}

func sortedGroups(set map[*group]*shareGroup) []*group {
	return slices.SortedFunc(maps.Keys(set), func(a, b *group) int { return cmp.Compare(a.id, b.id) })
}

// A ShareDescription is the result of ShareGroupDescribe for one group.
type ShareDescription struct {
	Err                error
	State              string
	Epoch, TargetEpoch int32
	Assignor           string
	Members            []*sharegroup.Member
}

// DescribeShare handles ShareGroupDescribe for one group.
func (c *Coordinator) DescribeShare(ctx context.Context, id string) ShareDescription {
	d, err := readNamedGroup(ctx, c, id, func(s *Shard) ShareDescription {
		if sg := membershipOf[*shareGroup](s.groups[id]); sg != nil {
			return ShareDescription{nil, sg.currentState().String(), sg.Epoch, sg.TargetEpoch, sharegroup.Assignor, sg.Members()}
		}
		return ShareDescription{Err: errWrongType(s.groups[id], typeShare)}
	})
	d.Err = cmp.Or(err, d.Err)
	return d
}
