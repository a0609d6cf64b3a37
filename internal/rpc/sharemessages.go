package rpc

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// shareResults returns the result for each request from a response.
func shareResults(resp kmsg.Response, requests []sharestate.Request) []sharestate.Result {
	received := map[sharestate.Key]sharestate.Result{}
	visitShareResults(resp, func(id uuid.UUID, partition int32, state sharestate.State, err error) {
		received[sharestate.Key{TopicID: id, Partition: partition}] = sharestate.Result{State: state, Err: err}
	})
	results := make([]sharestate.Result, len(requests))
	for i, r := range requests {
		var ok bool
		if results[i], ok = received[sharestate.Key{TopicID: r.Key.TopicID, Partition: r.Key.Partition}]; !ok {
			results[i].Err = errUnexpectedResponse
		}
	}
	return results
}

// byTopicID converts each request with partition, and calls topic once for each topic with its converted partitions.
func byTopicID[P any](requests []sharestate.Request, partition func(index int32, s *sharestate.State) P, topic func(uuid.UUID, []P)) {
	lists := map[uuid.UUID][]P{}
	for i := range requests {
		r := &requests[i]
		lists[r.Key.TopicID] = append(lists[r.Key.TopicID], partition(r.Key.Partition, &r.State))
	}
	for i := range requests {
		id := requests[i].Key.TopicID
		if list := lists[id]; list != nil {
			topic(id, list)
			lists[id] = nil
		}
	}
}

func shareStateMessage(requests []sharestate.Request) kmsg.Request {
	switch group := requests[0].Key.Group; requests[0].Op {
	case sharestate.Initialize:
		type partition = kmsg.InitializeShareGroupStateRequestTopicPartition
		req := &kmsg.InitializeShareGroupStateRequest{GroupID: group}
		byTopicID(requests, func(index int32, s *sharestate.State) partition {
			return partition{Partition: index, StateEpoch: s.StateEpoch, StartOffset: s.StartOffset}
		}, func(id uuid.UUID, list []partition) {
			req.Topics = append(req.Topics, kmsg.InitializeShareGroupStateRequestTopic{TopicID: id, Partitions: list})
		})
		return req
	case sharestate.Read:
		type partition = kmsg.ReadShareGroupStateRequestTopicPartition
		req := &kmsg.ReadShareGroupStateRequest{GroupID: group}
		byTopicID(requests, func(index int32, s *sharestate.State) partition {
			return partition{Partition: index, LeaderEpoch: s.LeaderEpoch}
		}, func(id uuid.UUID, list []partition) {
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: id, Partitions: list})
		})
		return req
	case sharestate.Write:
		req := &kmsg.WriteShareGroupStateRequest{GroupID: group}
		byTopicID(requests, writtenPartition, func(id uuid.UUID, list []kmsg.WriteShareGroupStateRequestTopicPartition) {
			req.Topics = append(req.Topics, kmsg.WriteShareGroupStateRequestTopic{TopicID: id, Partitions: list})
		})
		return req
	case sharestate.Delete:
		type partition = kmsg.DeleteShareGroupStateRequestTopicPartition
		req := &kmsg.DeleteShareGroupStateRequest{GroupID: group}
		byTopicID(requests, func(index int32, _ *sharestate.State) partition { return partition{Partition: index} }, func(id uuid.UUID, list []partition) {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupStateRequestTopic{TopicID: id, Partitions: list})
		})
		return req
	default:
		type partition = kmsg.ReadShareGroupStateSummaryRequestTopicPartition
		req := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: group}
		byTopicID(requests, func(index int32, _ *sharestate.State) partition { return partition{Partition: index} }, func(id uuid.UUID, list []partition) {
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: id, Partitions: list})
		})
		return req
	}
}

func writtenPartition(index int32, s *sharestate.State) kmsg.WriteShareGroupStateRequestTopicPartition {
	batches := make([]kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch, len(s.Batches))
	for i, b := range s.Batches {
		batches[i].FirstOffset, batches[i].LastOffset, batches[i].DeliveryState, batches[i].DeliveryCount = b.First, b.Last, int8(b.State), b.DeliveryCount
	}
	p := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: index, StateEpoch: s.StateEpoch, LeaderEpoch: s.LeaderEpoch, StartOffset: s.StartOffset,
		DeliveryCompleteCount: s.DeliveryCompleteCount, StateBatches: batches,
	}
	s.LogEpoch.AddTo(&p.UnknownTags)
	return p
}

// visitShareResults calls visit for each partition in a response of the share coordinator.
func visitShareResults(resp kmsg.Response, visit func(id uuid.UUID, partition int32, state sharestate.State, err error)) {
	switch resp := resp.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(t.TopicID, p.Partition, sharestate.State{}, shareStateError(p.ErrorCode, p.ErrorMessage))
			}
		}
	case *kmsg.ReadShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				state := sharestate.State{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset, LogEpoch: sharestate.LogEpochIn(&p.UnknownTags)}
				for _, b := range p.StateBatches {
					state.Batches = append(state.Batches, sharestate.Batch{
						First: b.FirstOffset, Last: b.LastOffset, State: sharestate.RecordState(b.DeliveryState), DeliveryCount: b.DeliveryCount,
					})
				}
				visit(t.TopicID, p.Partition, state, shareStateError(p.ErrorCode, p.ErrorMessage))
			}
		}
	case *kmsg.WriteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(t.TopicID, p.Partition, sharestate.State{}, shareStateError(p.ErrorCode, p.ErrorMessage))
			}
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(t.TopicID, p.Partition, sharestate.State{}, shareStateError(p.ErrorCode, p.ErrorMessage))
			}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				state := sharestate.State{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset, DeliveryCompleteCount: -1}
				if resp.Version >= 1 {
					state.DeliveryCompleteCount = p.DeliveryCompleteCount
				}
				visit(t.TopicID, p.Partition, state, shareStateError(p.ErrorCode, p.ErrorMessage))
			}
		}
	}
}

// shareStateError converts an error in a response to the error that a local coordinator would have returned.
func shareStateError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	switch err {
	case nil:
		return nil
	case kerr.FencedLeaderEpoch:
		return sharestate.ErrFencedLeaderEpoch
	case kerr.FencedStateEpoch:
		return sharestate.ErrFencedStateEpoch
	case kerr.UnknownTopicOrPartition:
		return sharestate.ErrUnknownTopicOrPartition
	case kerr.InvalidRequest:
		err = sharestate.ErrInvalidRequest
	}
	if message == nil {
		return err
	}
	return fmt.Errorf("%w: %.500s", err, *message)
}
