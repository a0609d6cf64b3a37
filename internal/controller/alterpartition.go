package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An ISRChange is a leader's request for a new ISR.
type ISRChange struct {
	TopicID        uuid.UUID
	Partition      int32
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []int32
	BrokerEpochs   []int64 // of the ISR's members, as of their last fetch; anyBrokerEpoch skips the check
	Recovering     bool
}

// anyBrokerEpoch is sent by a leader that does not know a follower's broker epoch.
const anyBrokerEpoch = -1

// An ISRState is the state of a partition after an ISRChange, or the error that rejected the change.
type ISRState struct {
	Err            error
	Leader         int32
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []int32
	Recovering     bool
}

// AlterPartition changes the ISR of each partition independently. The returned error applies to the whole request.
// (KIP-497, KIP-841 and KIP-903.)
func (c *Controller) AlterPartition(
	ctx context.Context, broker int32, brokerEpoch int64, changes []ISRChange,
) ([]ISRState, error) {
	return c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, []ISRState, error) {
		return alterPartitions(img, broker, brokerEpoch, changes, &g.Rules)
	})
}

func alterPartitions(
	img *metadata.Image, broker int32, brokerEpoch int64, changes []ISRChange, rules *Rules,
) (records []metadata.Record, states []ISRState, err error) {
	if err := checkBrokerEpoch(img.Broker(broker), broker, brokerEpoch); err != nil {
		return nil, nil, err
	}
	states = make([]ISRState, len(changes))
	changed := map[*metadata.Partition]bool{}
	set := newPartitionChanges(img, rules, nil)
	for i := range changes {
		c := &changes[i]
		p, err := checkISRChange(img, broker, c)
		// The second change would be decided on the partition from before the first one.
		if err == nil && changed[p] {
			err = reject(InvalidUpdateVersion, "the request changes partition %d twice", c.Partition)
		}
		if err != nil {
			states[i].Err = err
			continue
		}
		r, after := set.altered(img.TopicByID(c.TopicID), p, c).record()
		if r != nil {
			changed[p] = true
			r.TopicID, r.PartitionID = c.TopicID, c.Partition
			records = append(records, r)
		}
		states[i] = stateOf(after, broker)
		if invariant.Enabled() && states[i].Err == nil {
			invariant.Assert(checkAcknowledgedISR(c, after))
		}
	}
	return records, states, nil
}

// checkAcknowledgedISR returns an error unless the ISR that a leader is told is the one that it has requested, less the
// replicas that a completed reassignment has dropped. Any other member could be elected without the records that the
// leader commits next.
func checkAcknowledgedISR(request *ISRChange, after *metadata.Partition) error {
	if !slices.Equal(after.ISR, include(request.ISR, after.Replicas)) {
		return fmt.Errorf("a request for the ISR %v of partition %d is acknowledged with the ISR %v of the replicas %v",
			request.ISR, request.Partition, after.ISR, after.Replicas)
	}
	return nil
}

// altered returns the change that a leader requests. The partition leaves the recovering state when its leader reports
// that.
func (s *partitionChanges) altered(t *metadata.Topic, p *metadata.Partition, request *ISRChange) *partitionChange {
	c := s.of(t, p)
	c.isr = request.ISR
	if !request.Recovering {
		c.recovery = metadata.Recovered
	}
	return c
}

// stateOf returns the response for the requesting leader. If the change completed a reassignment that elected another
// leader, the response is NEW_LEADER_ELECTED, and the requester must wait for the metadata.
func stateOf(p *metadata.Partition, requester int32) ISRState {
	if p.Leader != requester {
		return ISRState{
			Err: reject(NewLeaderElected, "the ISR change was applied, and broker %d is the new leader", p.Leader),
		}
	}
	return ISRState{
		Leader:         p.Leader,
		LeaderEpoch:    p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch,
		ISR:            p.ISR,
		Recovering:     recovering(p),
	}
}

func recovering(p *metadata.Partition) bool { return p.RecoveryState == metadata.Recovering }

// checkISRChange validates a change, in the same order as Kafka, and returns its partition.
func checkISRChange(img *metadata.Image, broker int32, c *ISRChange) (*metadata.Partition, error) {
	t := img.TopicByID(c.TopicID)
	switch {
	case t == nil:
		return nil, reject(UnknownTopicID, "no topic has the id %s", c.TopicID)
	case c.Partition < 0 || int(c.Partition) >= len(t.Partitions):
		return nil, reject(UnknownTopicOrPartition, "topic %s has no partition %d", t.Name, c.Partition)
	}
	p := t.Partitions[c.Partition]
	switch {
	case c.LeaderEpoch > p.LeaderEpoch || c.PartitionEpoch > p.PartitionEpoch:
		// Only a controller creates epochs, so a later controller has changed this partition.
		return nil, reject(NotController,
			"the request has a newer epoch of %s-%d than this controller, which is therefore no longer active",
			t.Name, c.Partition)
	case c.LeaderEpoch < p.LeaderEpoch:
		// A deposed leader does not know which followers have the records that were committed since.
		return nil, reject(FencedLeaderEpoch, "stale leader epoch for %s-%d: the current one is %d",
			t.Name, c.Partition, p.LeaderEpoch)
	case p.Leader != broker:
		return nil, reject(InvalidRequest, "only the leader of %s-%d, broker %d, may change its ISR",
			t.Name, c.Partition, p.Leader)
	case c.PartitionEpoch < p.PartitionEpoch:
		// A delayed request would undo a later change, for example by adding a replica that has since fallen behind.
		return nil, reject(InvalidUpdateVersion, "stale partition epoch for %s-%d: the current one is %d",
			t.Name, c.Partition, p.PartitionEpoch)
	case !isValidISR(c.ISR, p, broker):
		return nil, reject(InvalidRequest,
			"invalid ISR %v: it must be a subset of the replicas %v, include the leader and have no duplicates",
			c.ISR, p.Replicas)
	case c.Recovering && len(c.ISR) > 1:
		// Followers may replicate only after the leader has recovered from its unclean election (KIP-704).
		return nil, reject(InvalidRequest,
			"the ISR of %s-%d must contain only the leader while the leader is recovering", t.Name, c.Partition)
	case c.Recovering && !recovering(p):
		return nil, reject(InvalidRequest,
			"the leader of %s-%d has recovered and cannot return to the recovering state", t.Name, c.Partition)
	}
	return p, checkEligible(img, p, c)
}

// isValidISR reports whether an ISR includes the leader, and consists of distinct replicas of the partition.
func isValidISR(isr []int32, p *metadata.Partition, leader int32) bool {
	// A duplicate would count twice toward min.insync.replicas.
	if !slices.Contains(isr, leader) || hasDuplicates(isr) {
		return false
	}
	return !slices.ContainsFunc(isr, func(id int32) bool { return !slices.Contains(p.Replicas, id) })
}

// checkEligible rejects an ISR with a member that is fenced, is shutting down, has an offline replica, or has restarted
// since it fetched.
func checkEligible(img *metadata.Image, p *metadata.Partition, c *ISRChange) error {
	for i, id := range c.ISR {
		b := img.Broker(id)
		epochKnown := i < len(c.BrokerEpochs) && c.BrokerEpochs[i] != anyBrokerEpoch
		switch {
		case !b.Active() || !img.Online(p, id):
			// The controller has removed such a replica from the ISR. A leader with stale metadata would undo that
			// (KIP-841).
			return reject(IneligibleReplica,
				"broker %d cannot be in the ISR: it is fenced or shutting down, or its replica is offline", id)
		case epochKnown && c.BrokerEpochs[i] != b.Epoch:
			// The follower has restarted since it caught up, and may have returned with an empty disk (KIP-903).
			return reject(IneligibleReplica,
				"broker %d cannot be in the ISR: its broker epoch is %d, but the request has %d",
				id, b.Epoch, c.BrokerEpochs[i])
		}
	}
	return nil
}

func hasDuplicates(ids []int32) bool {
	sorted := slices.Sorted(slices.Values(ids))
	return len(slices.Compact(sorted)) != len(ids)
}
