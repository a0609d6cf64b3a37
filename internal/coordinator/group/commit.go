package group

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A CommitRequest commits offsets, of a member or of somebody who only stores them. The
// shard keeps its strings.
type CommitRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32 // -1 if the sender is no member
	// RetentionMs is for how long the client wants the offsets kept (versions 2 to 4), -1
	// for as long as the group needs them.
	RetentionMs int64
	Offsets     []CommitOffset
	// KnowsEpochs: the request is of a version that has the epochs and errors of KIP-848.
	KnowsEpochs bool
	// Transaction, unless nil, keeps the offsets pending until its marker.
	Transaction *coordinator.InTransaction
}

// A CommitOffset is where the group goes on reading a partition.
type CommitOffset struct {
	Topic       string
	TopicID     uuid.UUID // zero if not known
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // -1 if not known
	Metadata    string
}

// Commit stores offsets. The errors of the reply stand for the offsets; err for all.
func (s *Shard) Commit(t *coordinator.Turn, r *CommitRequest, reply func(errs []error, err error)) {
	if err := s.checkCommit(t, r); err != nil {
		reply(nil, err)
		return
	}
	errs := make([]error, len(r.Offsets))
	values := make([]*offset, len(r.Offsets)) // nil where the offset is refused
	var records []coordinator.Record
	for i, c := range r.Offsets {
		if len(c.Metadata) > s.cfg.OffsetMetadataMax {
			errs[i] = ErrOffsetMetadataTooLarge
			continue
		}
		values[i] = c.value(t.NowMs(), r.RetentionMs)
		records = append(records, offsetRecord(r.Group, c.Topic, c.Partition, values[i]))
	}
	if len(records) == 0 {
		reply(errs, nil)
		return
	}
	t.Writes = append(t.Writes, coordinator.Write{Records: records, Transaction: r.Transaction, Done: func(_ *coordinator.Turn, first int64, err error) {
		if err != nil {
			reply(nil, &AppendError{r.Group, err})
			return
		}
		s.store(r, values, first)
		reply(errs, nil)
	}})
}

// Mark writes the marker that ends a transaction, and applies it.
func (s *Shard) Mark(t *coordinator.Turn, m coordinator.Marker, reply func(error)) {
	t.Writes = append(t.Writes, coordinator.Write{Marker: &m, Done: func(_ *coordinator.Turn, _ int64, err error) {
		if err == nil {
			s.EndTransaction(m.ProducerID, m.Commit)
		}
		reply(err)
	}})
}

func (c *CommitOffset) value(nowMs int64, retentionMs int64) *offset {
	v := &offset{
		offset: c.Offset, leaderEpoch: c.LeaderEpoch, metadata: c.Metadata, topicID: c.TopicID,
		committedMs: nowMs, expiresMs: noExpiry,
	}
	if retentionMs >= 0 {
		v.expiresMs = nowMs + min(retentionMs, math.MaxInt64-nowMs)
	}
	return v
}

// store makes committed offsets current, or pending. first is where their records begin.
func (s *Shard) store(r *CommitRequest, values []*offset, first int64) {
	g := s.groupFor(r.Group)
	for i, v := range values {
		if v == nil {
			continue
		}
		v.position = first
		first++
		if c := &r.Offsets[i]; r.Transaction != nil {
			s.putPending(r.Transaction.Producer.ID, g, c.Topic, c.Partition, v)
		} else {
			g.offsets.put(c.Topic, c.Partition, v)
		}
	}
}

// checkCommit says why the sender may not commit. A member's session is refreshed.
func (s *Shard) checkCommit(t *coordinator.Turn, r *CommitRequest) error {
	g := s.groups[r.Group]
	switch {
	case g == nil && r.Generation < 0 && s.isFull():
		return ErrTooManyGroups
	case r.Generation < 0 && (g == nil || g.currentState() == Empty):
		return nil
	case g == nil && r.KnowsEpochs:
		return ErrGroupIDNotFound
	case g == nil:
		return ErrIllegalGeneration
	case r.Generation < 0 && r.MemberID == topic.ResetMember:
		return s.checkIdle(g, r.Offsets)
	case r.Transaction != nil && r.Generation < 0 && r.MemberID == "" && r.InstanceID == nil: // from before KIP-447
		return nil
	case g.consumer != nil:
		return g.consumer.checkCommit(r)
	}
	m, err := g.validateMember(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return err
	case r.Generation != g.generation:
		return ErrIllegalGeneration
	case r.Transaction != nil: // the producer is no sign of the consumer's life
		return nil
	case g.state == CompletingRebalance:
		return ErrRebalanceInProgress
	}
	s.refreshSession(t, g, m)
	return nil
}

// checkCommit takes an earlier epoch for partitions that the member has had since (KIP-1251).
func (c *consumerGroup) checkCommit(r *CommitRequest) error {
	m, err := c.find(r.MemberID, nil)
	lost := func(o CommitOffset) bool { return !m.HeldSince(o.partition(), r.Generation) }
	switch {
	case err != nil:
		return err
	case !r.KnowsEpochs && r.Transaction == nil && m.Classic == nil:
		return ErrNoMemberEpochs
	case r.Generation == m.Epoch, r.Generation < m.Epoch && !slices.ContainsFunc(r.Offsets, lost):
		return nil
	case !r.KnowsEpochs:
		return ErrIllegalGeneration
	}
	return errEpochOf(m)
}

func (c *CommitOffset) partition() consumer.Partition {
	return consumer.Partition{Topic: c.TopicID, Index: c.Partition}
}

// errEpochOf refuses an epoch that is not a member's, in the words of its protocol.
func errEpochOf(m *consumer.Member) error {
	if m.Classic != nil {
		return ErrIllegalGeneration
	}
	return ErrStaleMemberEpoch
}

// checkIdle refuses an operator's offsets for a group with members, unless none of those can be reading the partitions: nobody subscribes
// to the topic, or the leader of a stable classic group has left them out.
func (s *Shard) checkIdle(g *group, list []CommitOffset) error {
	if g.consumer == nil && !g.isConsumer() {
		return ErrNonEmptyGroup
	}
	assigned, known := map[consumer.Partition]bool{}, g.state == Stable
	for _, m := range g.members {
		a, _, err := parseAssignment(m.assignment, s.o.Metadata())
		known = known && err == nil
		for _, share := range a {
			assigned[share.Partition] = true
		}
	}
	if slices.ContainsFunc(list, func(o CommitOffset) bool { return assigned[o.partition()] || !known && g.isSubscribed(o.Topic) }) {
		return ErrGroupSubscribedToTopic
	}
	return nil
}
