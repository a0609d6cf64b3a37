package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// repairAbsence is shorter than many of the overlapping faults, so that they start and interrupt repairs too.
	repairAbsence = 3 * time.Second
	repairTimeout = time.Minute
)

// repair keeps a node down until self-repair has recreated its replicas on the other nodes. From the node's fencing
// until the cluster is healthy with the node again, no change may cost a partition an in-sync replica that it needs.
func (s *simulation) repair() bool {
	f, b := s.draw([]fault{{killed, 1, (*injection).kill}, {stopped, 1, (*injection).stop}})
	b.duration = time.Hour
	began := time.Now()
	s.inject("gone until repaired: "+f.name, f, b)
	fenced := func() error {
		if _, ok := s.metadata.fencedSince(b.node.id, began); !ok {
			return fmt.Errorf("node %d is not fenced", b.node.id)
		}
		return nil
	}
	if !s.await("fencing before a repair", serviceTimeout, fenced) {
		return false
	}
	s.metadata.setCheck(s.keepsInSyncReplicas("self-repair"))
	defer s.metadata.setCheck(nil)
	if !s.await("self-repair without node "+b.node.Name, repairTimeout, func() error { return s.replicatedWithout(b.node) }) {
		return false
	}
	s.heal()
	return s.await("the return of node "+b.node.Name+" after a repair", recoveryTimeout, s.healthy)
}

// repairEnded returns an error while self-repair has work left. A node whose replicas were replaced counts as new when it
// returns, and gets its share some seconds after the cluster has become healthy.
func (s *simulation) repairEnded() error {
	if !s.plan.repairs {
		return nil
	}
	img, _ := s.metadata.image()
	stored := img.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})[selfrepair.StateKey]
	var state struct {
		Known     []int32            `json:"known"`
		Cancelled []selfrepair.Cause `json:"cancelled"`
		Plan      *selfrepair.Cause  `json:"plan"`
	}
	if err := json.Unmarshal([]byte(stored), &state); err != nil {
		return fmt.Errorf("the state of self-repair: %w", err)
	}
	done := state.Known
	for _, c := range state.Cancelled { // the faults that reassign partitions can cancel a plan
		if c.Reason == selfrepair.NewBroker {
			done = append(done, c.Brokers...)
		}
	}
	if state.Plan != nil || slices.ContainsFunc(s.nodes, func(n *node) bool { return !slices.Contains(done, n.id) }) {
		return fmt.Errorf("self-repair has not ended: %s", stored)
	}
	return nil
}

// keepsInSyncReplicas returns a check that no ISR shrinks, except from more than the replication factor down to it.
func (s *simulation) keepsInSyncReplicas(cause string) func(*metadata.Image) {
	reached := map[topic.Partition]int{}
	return func(img *metadata.Image) {
		for t := range img.Topics() {
			for i, p := range t.Partitions {
				key := topic.Partition{Topic: t.Name, Partition: int32(i)}
				if len(p.ISR) < reached[key] {
					s.checker.violate("%s has lowered the in-sync replicas of %v from %d to %v", cause, key, reached[key], p.ISR)
				}
				reached[key] = min(len(p.ISR), replicationFactor)
			}
		}
	}
}

// replicatedWithout returns an error unless every partition is fully replicated on other nodes than n.
func (s *simulation) replicatedWithout(n *node) error {
	img, _ := s.metadata.image()
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			if slices.Contains(p.Replicas, n.id) || len(p.Replicas) != replicationFactor || len(p.ISR) != replicationFactor {
				return fmt.Errorf("%s-%d has the replicas %v and the ISR %v", t.Name, i, p.Replicas, p.ISR)
			}
		}
	}
	return nil
}
