package group

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A CommitRequest commits offsets, either for a group member or for a client that only uses the group to store offsets.
// The shard retains its strings.
type CommitRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32 // -1 if the sender is not a member
	// RetentionMs is the retention time that the client requests (versions 2 to 4), or -1 for the broker's retention
	// rules.
	RetentionMs int64
	Offsets     []CommitOffset
	// KnowsEpochs is set if the request version supports the member epochs and error codes of KIP-848.
	KnowsEpochs bool
	// Transaction, if not nil, keeps the offsets pending until the transaction's marker is written.
	Transaction *coordinator.InTransaction
	By          statebudget.Creator

	// IsReset is set if the sender is known to be an operator's tool.
	IsReset bool
	// Resets is a result: the offsets that the commit has replaced, if it counts as a reset (see resetsOf).
	Resets []Reset
}

// A CommitOffset is the position at which the group resumes consuming a partition.
type CommitOffset struct {
	Topic       string
	TopicID     uuid.UUID // zero if not known
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // -1 if not known
	Metadata    string
}

// Commit stores offsets. It replies with one error per offset, or with one error for the whole request. The caller
// must not modify the list.
func (s *Shard) Commit(step *coordinator.Step, r *CommitRequest, reply func(errs []error, err error)) {
	if err := s.checkCommit(step, r); err != nil {
		reply(nil, err)
		return
	}
	g := s.groups[r.Group]
	if err := s.checkMovedOut(g, r.Offsets); err != nil {
		reply(nil, err)
		return
	}
	errs := noErrors(len(r.Offsets))
	for i := range r.Offsets {
		if len(r.Offsets[i].Metadata) > s.cfg.OffsetMetadataMax {
			errs = withError(errs, i, ErrOffsetMetadataTooLarge)
		}
	}
	reserved, errs, err := s.admitCommit(g, r, errs)
	if err != nil {
		reply(nil, err)
		return
	}
	c := s.encodeCommit(g, r, step.NowMs(), errs)
	if len(c.records) == 0 {
		reply(errs, nil)
		return
	}
	s.count(reserved) // so that the commits of one batch are not all admitted to the same room
	step.Writes = append(step.Writes, coordinator.Write{Records: c.records, Transaction: r.Transaction, Done: func(step *coordinator.Step, first int64, err error) {
		defer c.release()
		s.count(-reserved)
		if err != nil {
			reply(nil, &AppendError{r.Group, err})
			return
		}
		r.Resets = s.groupFor(r.Group).resetsOf(r, errs, step.NowMs())
		s.store(r, c.values, errs, first)
		reply(errs, nil)
	}})
}

// nilErrors is the result of all commits that succeed, which saves each an allocation. It is never modified.
var nilErrors [1024]error

func noErrors(n int) []error {
	if n > len(nilErrors) {
		return make([]error, n)
	}
	return nilErrors[:n:n]
}

// withError sets an element in a result of noErrors, unless that has an error already.
func withError(errs []error, i int, err error) []error {
	if &errs[0] == &nilErrors[0] {
		errs = make([]error, len(errs))
	}
	if errs[i] == nil {
		errs[i] = err
	}
	return errs
}

// An encodedCommit is the memory that a CommitRequest needs until it is written.
type encodedCommit struct {
	values  []offset             // one for each offset of the request
	records []coordinator.Record // only of the accepted offsets
	bytes   []byte               // their keys and values
}

func (c encodedCommit) release() {
	pools.values.Put(c.values)
	pools.records.Put(c.records)
	pools.bytes.Put(c.bytes)
}

// encodeCommit encodes the offsets of r, except those that have an error in errs. g may be nil.
func (s *Shard) encodeCommit(g *group, r *CommitRequest, nowMs int64, errs []error) encodedCommit {
	size := 0
	for i := range r.Offsets {
		size += offsetKeyOverhead + len(r.Group) + len(r.Offsets[i].Topic) + offsetValueOverhead + len(r.Offsets[i].Metadata)
	}
	values, records, b := pools.values.Get(len(r.Offsets)), pools.records.Get(len(r.Offsets))[:0], pools.bytes.Get(size)[:0]
	var known int32
	for i := range r.Offsets {
		c := &r.Offsets[i]
		if i == 0 || c.Topic != r.Offsets[i-1].Topic {
			known = s.knownPartitionsOfCommit(g, c.Topic)
		}
		if errs[i] != nil {
			continue
		}
		values[i] = c.value(nowMs, r.RetentionMs)
		values[i].knownPartitions = known
		g.keepCommitOrder(c.Topic, c.Partition, &values[i])
		key := len(b)
		b = appendOffsetKey(b, r.Group, c.Topic, c.Partition)
		value := len(b)
		b = values[i].appendTo(b)
		records = append(records, coordinator.Record{Key: b[key:value], Value: b[value:]})
	}
	return encodedCommit{values, records, b}
}

// WriteMarker writes the marker that ends a transaction, and then applies it.
func (s *Shard) WriteMarker(step *coordinator.Step, m coordinator.Marker, reply func(error)) {
	step.Writes = append(step.Writes, coordinator.Write{Marker: &m, Done: func(_ *coordinator.Step, _ int64, err error) {
		if err == nil {
			s.EndTransaction(m.ProducerID, m.Commit)
		}
		reply(err)
	}})
}

func (c *CommitOffset) value(nowMs int64, retentionMs int64) offset {
	v := offset{
		offset: c.Offset, leaderEpoch: c.LeaderEpoch, metadata: c.Metadata, topicID: c.TopicID,
		committedMs: nowMs,
	}
	if retentionMs >= 0 {
		v.setExpiry(nowMs + min(retentionMs, math.MaxInt64-nowMs))
	}
	return v
}

// store applies the offsets without an error, as committed offsets or as pending offsets of a transaction. first is
// the log offset of their first record.
func (s *Shard) store(r *CommitRequest, values []offset, errs []error, first int64) {
	g := s.groupFor(r.Group)
	for i := range values {
		if errs[i] != nil {
			continue
		}
		c, v := &r.Offsets[i], &values[i]
		v.position = first
		first++
		if r.Transaction != nil {
			v.producerEpoch = r.Transaction.Producer.Epoch
			s.putPending(r.Transaction.Producer.ID, g, c.Topic, c.Partition, new(*v))
		} else {
			s.putOffset(g, c.Topic, c.Partition, v)
		}
	}
	s.moveIfOvertaken(r.Offsets)
}

// checkCommit returns an error if the sender may not commit.
func (s *Shard) checkCommit(step *coordinator.Step, r *CommitRequest) error {
	g := s.groups[r.Group]
	switch {
	case g == nil && r.Generation < 0 && !s.makeRoom(1):
		return ErrTooManyGroups
	case g != nil && !g.storesOffsets():
		return errWrongType(g, typeConsumer)
	case r.Generation < 0 && (g == nil || g.currentState() == Empty):
		return nil
	case g == nil && r.KnowsEpochs:
		return ErrGroupIDNotFound
	case g == nil:
		return ErrIllegalGeneration
	case r.Generation < 0 && r.MemberID == topic.ResetMember:
		return s.checkIdle(g, r.Offsets)
	case r.Transaction != nil && r.Generation < 0 && r.MemberID == "" && r.InstanceID == nil: // a producer older than KIP-447
		return nil
	}
	return g.checkCommit(s, step, r)
}

// checkCommit validates a commit to a classic group. A valid commit from a consumer refreshes its session.
func (c classicGroup) checkCommit(s *Shard, step *coordinator.Step, r *CommitRequest) error {
	g := c.g
	m, err := g.validateMember(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return err
	case r.Generation != g.generation:
		return ErrIllegalGeneration
	case r.Transaction != nil: // a request from the producer does not show that the consumer is alive
		return nil
	case g.state == CompletingRebalance:
		return ErrRebalanceInProgress
	}
	s.refreshSession(step, g, m)
	return nil
}

// checkCommit validates a commit to a consumer group. It accepts an older member epoch if the member has held all the
// partitions since that epoch (KIP-1251).
func (c *consumerGroup) checkCommit(_ *Shard, _ *coordinator.Step, r *CommitRequest) error {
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
	return epochError(m)
}

func (c *CommitOffset) partition() consumer.Partition {
	return consumer.Partition{Topic: c.TopicID, Index: c.Partition}
}

// epochError returns the error for a wrong epoch or generation in the protocol that m uses.
func epochError(m *consumer.Member) error {
	if m.Classic != nil {
		return ErrIllegalGeneration
	}
	return ErrStaleMemberEpoch
}

// checkIdle validates an operator's offset reset for a group that has members. It allows the reset only if no member
// can be consuming the partitions: either no member subscribes to the topic, or the leader of a stable classic group
// has not assigned them.
func (s *Shard) checkIdle(g *group, list []CommitOffset) error {
	if !g.knowsSubscriptions() {
		return ErrNonEmptyGroup
	}
	assigned, known := map[consumer.Partition]bool{}, g.state == Stable
	for _, m := range g.members {
		a, _, err := parseAssignment(m.assignment, s.o.Metadata())
		known = known && err == nil
		for _, p := range a {
			assigned[p.Partition] = true
		}
	}
	if slices.ContainsFunc(list, func(o CommitOffset) bool { return assigned[o.partition()] || !known && g.isSubscribed(o.Topic) }) {
		return ErrGroupSubscribedToTopic
	}
	return nil
}
