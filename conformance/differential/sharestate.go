package main

import (
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A stateScenario sends the requests that brokers send to the share coordinator.
type stateScenario struct {
	*target
	current kmsg.ReadShareGroupStateSummaryResponseTopicPartition // of partition 0
}

// A stateKey identifies a share partition, together with the epochs that a request uses for it.
type stateKey struct {
	group                              string
	topicID                            [16]byte
	partition, stateEpoch, leaderEpoch int32
}

func shareState(s *target) func() string {
	s.awaitShareCoordinator()
	x := &stateScenario{target: s}
	return func() string {
		state, leader := max(0, x.current.StateEpoch), max(0, x.current.LeaderEpoch)
		k := stateKey{s.name, s.topicID, 0, mostly(s, state, state+1, state-1, -1), mostly(s, leader, leader+1, leader+1, leader-1, -1)}
		switch s.IntN(30) {
		case 0:
			k.group = ""
		case 1:
			k.topicID = pick(s, [16]byte{}, [16]byte{7})
		case 2, 3:
			k.partition = pick[int32](s, -1, 1, partitions)
		}
		do := mostly(s, pick(s, x.write, x.write, x.read), x.initialize, x.summarize, x.remove)
		if x.current.StartOffset <= 0 {
			do = pick(s, x.initialize, do)
		}
		version, req := do(k)
		text := kmsg.NameForKey(req.Key()) + s.render(req) + ": " + s.render(call[kmsg.Response](s, version, req))
		x.current = s.summary(0)
		return text + " | " + s.render(x.current)
	}
}

func (s *target) shareKey(partition int32) string {
	return fmt.Sprintf("%s:%s:%d", s.name, base64.RawURLEncoding.EncodeToString(s.topicID[:]), partition)
}

// awaitShareCoordinator creates the share coordinator's topic, and waits until it serves all partitions of the target.
func (s *target) awaitShareCoordinator() {
	for p := range int32(partitions) {
		await("the share coordinator", func() bool {
			found := call[*kmsg.FindCoordinatorResponse](s, 6, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{s.shareKey(p)}})
			return found.Coordinators[0].ErrorCode == 0 && s.summary(p).ErrorCode == 0
		})
	}
}

func (s *target) summary(partition int32) kmsg.ReadShareGroupStateSummaryResponseTopicPartition {
	return call[*kmsg.ReadShareGroupStateSummaryResponse](s, 1, summaryRequest(stateKey{group: s.name, topicID: s.topicID, partition: partition})).Topics[0].Partitions[0]
}

func summaryRequest(k stateKey) kmsg.Request {
	return &kmsg.ReadShareGroupStateSummaryRequest{GroupID: k.group, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{
		{TopicID: k.topicID, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: k.partition, LeaderEpoch: k.leaderEpoch}}},
	}}
}

func (x *stateScenario) summarize(k stateKey) (int16, kmsg.Request) {
	return pick[int16](x.target, 0, 1), summaryRequest(k)
}

func (x *stateScenario) initialize(k stateKey) (int16, kmsg.Request) {
	p := kmsg.InitializeShareGroupStateRequestTopicPartition{Partition: k.partition, StateEpoch: k.stateEpoch, StartOffset: pick[int64](x.target, -1, 0, 5)}
	if p.StartOffset == -1 && p.StateEpoch == x.current.StateEpoch { // gregor may ignore this as a delayed copy of the first request
		p.StateEpoch++
	}
	topics := []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: k.topicID, Partitions: rarelyNone(x.target, p)}}
	return 0, &kmsg.InitializeShareGroupStateRequest{GroupID: k.group, Topics: rarelyNone(x.target, topics...)}
}

func (x *stateScenario) read(k stateKey) (int16, kmsg.Request) {
	p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: k.partition, LeaderEpoch: k.leaderEpoch}
	topics := []kmsg.ReadShareGroupStateRequestTopic{{TopicID: k.topicID, Partitions: rarelyNone(x.target, p)}}
	return 0, &kmsg.ReadShareGroupStateRequest{GroupID: k.group, Topics: rarelyNone(x.target, topics...)}
}

// write sends batches that overlap those of earlier writes, but not each other, as a partition leader does.
func (x *stateScenario) write(k stateKey) (int16, kmsg.Request) {
	start := max(0, x.current.StartOffset)
	p := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: k.partition, StateEpoch: k.stateEpoch, LeaderEpoch: k.leaderEpoch,
		StartOffset: pick(x.target, start, start, start+x.Int64N(6), max(0, start-2), -1), DeliveryCompleteCount: x.Int32N(9),
	}
	next := max(0, start-2)
	for range x.IntN(4) {
		first := next + x.Int64N(6)
		next = first + 1 + x.Int64N(8)
		p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: first, LastOffset: next - 1, DeliveryState: pick[int8](x.target, 0, 0, 2, 3, 4), DeliveryCount: int16(1 + x.IntN(3)),
		})
	}
	topics := []kmsg.WriteShareGroupStateRequestTopic{{TopicID: k.topicID, Partitions: rarelyNone(x.target, p)}}
	return mostly[int16](x.target, 1, 0), &kmsg.WriteShareGroupStateRequest{GroupID: k.group, Topics: rarelyNone(x.target, topics...)}
}

func (x *stateScenario) remove(k stateKey) (int16, kmsg.Request) {
	topics := []kmsg.DeleteShareGroupStateRequestTopic{
		{TopicID: k.topicID, Partitions: rarelyNone(x.target, kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: k.partition})},
	}
	return 0, &kmsg.DeleteShareGroupStateRequest{GroupID: k.group, Topics: rarelyNone(x.target, topics...)}
}

// rarelyNone returns items, or one time in thirty an empty list.
func rarelyNone[T any](s *target, items ...T) []T {
	if s.IntN(30) == 0 {
		return nil
	}
	return items
}
