package group

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// StreamsOptions configure streams groups.
type StreamsOptions struct {
	MaxSize  int                                 // group.streams.max.size
	Settings func(group string) streams.Settings // called only for streams groups
	// StoreDescriptions makes the coordinator request topology descriptions from members, and keep them in memory
	// (group.streams.topology.description.plugin.class).
	StoreDescriptions bool
}

func defaultStreamsOptions() StreamsOptions {
	return StreamsOptions{MaxSize: math.MaxInt32, Settings: func(string) streams.Settings {
		return streams.Settings{
			SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, AssignmentInterval: time.Second,
			InitialDelay: 3 * time.Second, TaskOffsetInterval: time.Minute, AcceptableRecoveryLag: 10_000,
		}
	}}
}

// A streamsGroup is the membership of a group that uses the streams protocol (KIP-1071).
type streamsGroup struct {
	*streams.Group
	epochGroup
	creation    topicCreation
	description storedDescription
	lastStatus  []streams.Status // of the latest heartbeat, for explain
}

func newStreamsGroup(id string) epochMembership { return &streamsGroup{Group: streams.NewGroup(id)} }

func (*streamsGroup) kind() string { return typeStreams }

func (sg *streamsGroup) size() int { return sg.Size() }

func (sg *streamsGroup) tombstones() []coordinator.Record { return sg.Tombstones() }

func (sg *streamsGroup) isSubscribed(topic string) bool { return sg.Subscribes(topic) }

func (sg *streamsGroup) memberIDs() (ids []string) {
	for _, m := range sg.Members() {
		ids = append(ids, m.ID)
	}
	return ids
}

func (sg *streamsGroup) assignedPartitions(_ *metadata.Image, t *metadata.Topic) int32 {
	return sg.TargetPartitions(t.Name)
}

func (sg *streamsGroup) currentState() State {
	switch {
	case sg.Size() == 0:
		return Empty
	case !sg.Ready():
		return NotReady
	case sg.Epoch > sg.TargetEpoch:
		return Assigning
	case !sg.Reconciled():
		return Reconciling
	}
	return Stable
}

// join handles JoinGroup. An empty streams group becomes a classic group, and keeps its offsets.
func (sg *streamsGroup) join(s *Shard, step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	if sg.Size() > 0 {
		sg.epochGroup.join(s, step, g, r, reply)
		return
	}
	s.convertEmptyAndJoin(step, g, r, reply)
}

// checkCommit accepts an older member epoch if the member has held the active tasks of all the partitions since that
// epoch (KIP-1251).
func (sg *streamsGroup) checkCommit(_ *Shard, _ *coordinator.Step, r *CommitRequest) error {
	m := sg.Member(r.MemberID)
	lost := func(o CommitOffset) bool { return !sg.HeldSince(m, o.Topic, o.Partition, r.Generation) }
	switch {
	case m == nil:
		return ErrUnknownMemberID
	case !r.KnowsEpochs && r.Transaction == nil:
		return ErrNoMemberEpochs
	case r.Generation == m.Epoch, r.Generation < m.Epoch && !slices.ContainsFunc(r.Offsets, lost):
		return nil
	case !r.KnowsEpochs:
		return ErrIllegalGeneration
	}
	return ErrStaleMemberEpoch
}

func (sg *streamsGroup) checkFetch(r *FetchRequest) error {
	switch m := sg.Member(orBlank(r.MemberID)); {
	case m == nil:
		return ErrUnknownMemberID
	case m.Epoch != r.Epoch:
		return ErrStaleMemberEpoch
	}
	return nil
}

// A streamsChange is the uncommitted change that one step makes to a streams group.
type streamsChange struct {
	*streams.Change
	g        *group
	sg       *streamsGroup
	creates  bool // the group was not a streams group before this change
	settings streams.Settings
	by       statebudget.Creator
}

// beginStreamsChange starts a change, and makes g a streams group if it is not one yet. The caller must write or undo
// the change.
func (s *Shard) beginStreamsChange(step *coordinator.Step, g *group) *streamsChange {
	change := &streamsChange{g: g, creates: g.kind() != typeStreams, settings: s.o.Streams.Settings(g.id)}
	if change.creates {
		g.membership = newStreamsGroup(g.id)
	}
	change.sg = membershipOf[*streamsGroup](g)
	change.Change = change.sg.Change(streams.Inputs{NowMs: step.NowMs(), Image: s.o.Metadata(), Settings: change.settings})
	return change
}

func (change *streamsChange) applied() appliedChange {
	return appliedChange{
		g: change.g, creates: change.creates, undoer: change.Change,
		records: change.Records, removed: change.Removed, epoch: change.sg.Epoch, reason: change.Reason, by: change.by,
	}
}

func (sg *streamsGroup) activate(s *Shard, step *coordinator.Step, g *group) {
	for _, m := range sg.Members() {
		s.scheduleStreamsTimeouts(step, g, m, s.o.Streams.Settings(g.id).SessionTimeout)
	}
}

// scheduleStreamsTimeouts restarts a member's session timer, and starts its rebalance timer if it must revoke tasks.
func (s *Shard) scheduleStreamsTimeouts(step *coordinator.Step, g *group, m *streams.Member, session time.Duration) {
	rebalance := (timerKey{timerMemberRebalance, g.id, m.ID})
	if len(m.Revoking) > 0 {
		s.timers.SetIfAbsent(rebalance, step.Now.Add(m.RebalanceTimeout))
	} else {
		s.timers.Cancel(rebalance)
	}
	s.restartSession(step, g, m.ID, session)
}

// initialDelayTimer returns the key of the timer that ends a group's initial rebalance delay. No member has an empty ID.
func initialDelayTimer(g *group) timerKey { return timerKey{kind: timerMemberRebalance, group: g.id} }

// timerDue computes the first assignment after the initial rebalance delay, or fences a member whose session or
// rebalance timer has expired.
func (sg *streamsGroup) timerDue(s *Shard, step *coordinator.Step, g *group, key timerKey) (converts bool) {
	change := s.beginStreamsChange(step, g)
	if key == initialDelayTimer(g) {
		change.Assign()
		s.write(step, sg, change.applied(), func(*coordinator.Step, error) {}) // after an error, the next heartbeat assigns
	} else if m := sg.Member(key.member); m != nil {
		change.Fence(timeoutReason(key), m)
		s.write(step, sg, change.applied(), s.retryOnError(key))
	}
	return false
}

func (sg *streamsGroup) explain(s *Shard, g *group, e *Explanation) {
	switch state := sg.currentState(); {
	case state == NotReady:
		e.Waits = "the topics of its topology"
		if sg.Topology != nil {
			e.Topics = sg.Topology.Topics()
		}
		for _, status := range sg.lastStatus {
			if status.Code >= streams.MissingSourceTopics && status.Code <= streams.MissingInternalTopics {
				e.Waits += ": " + status.Detail
			}
		}
	case state == Assigning && e.Now.UnixMilli() < sg.DelayedToMs:
		e.Waits = "more members to join (streams.initial.rebalance.delay.ms)"
	case state == Assigning:
		e.Waits = "the first heartbeat after streams.assignment.interval.ms, which computes the next assignment"
	}
	for _, m := range sg.Members() {
		why := "has not sent a heartbeat to receive its new assignment"
		switch {
		case m.Epoch == streams.EpochStaticLeave:
			why = fmt.Sprintf("left temporarily; %d tasks are reserved for instance %s", len(m.Assigned), orBlank(m.InstanceID))
		case m.State == streams.Unrevoked:
			why = fmt.Sprintf("has not revoked %d tasks", len(m.Revoking))
		case !sg.CanProgress(m):
			continue
		}
		until := s.timers.First(timerKey{timerMemberSession, g.id, m.ID}, timerKey{timerMemberRebalance, g.id, m.ID})
		e.Holdups = append(e.Holdups, BlockingMember{m.ID, m.ClientID, m.ClientHost, why, until})
	}
}
