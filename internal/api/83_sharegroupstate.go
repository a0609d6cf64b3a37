package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file serves the five APIs of the share coordinator, keys 83 to 87. Only brokers send them. As in Kafka, they do
// not depend on share.version, because the sender has checked it and may have newer metadata.

// A shareStateCall collects the partitions of one request for the share coordinator.
type shareStateCall struct {
	op       sharestate.Op
	group    string
	requests []sharestate.Request
	invalid  bool                    // a topic has no partitions
	read     map[sharestate.Key]bool // a state can be large, so each is returned once
}

// A shareStateResult is the result for one partition.
type shareStateResult struct {
	sharestate.State
	partition int32
	code      int16
	message   *string
}

func (c *shareStateCall) addTopic(id uuid.UUID, partitions int, partition func(i int) (index int32, state sharestate.State)) {
	c.invalid = c.invalid || partitions == 0
	for i := range partitions {
		index, state := partition(i)
		if c.read != nil {
			k := sharestate.Key{TopicID: id, Partition: index}
			if c.read[k] {
				continue
			}
			c.read[k] = true
		}
		c.requests = append(c.requests, sharestate.Request{Op: c.op, Key: sharestate.Key{Group: c.group, TopicID: id, Partition: index}, State: state})
	}
}

// runShareStateCall runs a call. It converts each result with partition, and passes the partitions of each topic to topic. As
// in Kafka, a request without a group ID or with an empty topic has no effect and gets an empty response.
func runShareStateCall[P any](ctx context.Context, s *Server, c *shareStateCall, partition func(shareStateResult) P, topic func(uuid.UUID, []P)) {
	if c.invalid || c.group == "" {
		return
	}
	var list []P
	for i, result := range s.ShareCoordinator.DoAll(ctx, c.requests) {
		k := c.requests[i].Key
		list = append(list, partition(shareStateResult{result.State, k.Partition, errcode.OfShareState(result.Err), errcode.Message(result.Err)}))
		if i+1 == len(c.requests) || c.requests[i+1].Key.TopicID != k.TopicID {
			topic(k.TopicID, list)
			list = nil
		}
	}
}

func (s *Server) initializeShareGroupState(ctx context.Context, _ *Request, req *kmsg.InitializeShareGroupStateRequest) (*kmsg.InitializeShareGroupStateResponse, error) {
	c := &shareStateCall{op: sharestate.Initialize, group: req.GroupID}
	for _, t := range req.Topics {
		c.addTopic(t.TopicID, len(t.Partitions), func(i int) (int32, sharestate.State) {
			p := &t.Partitions[i]
			return p.Partition, sharestate.State{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset}
		})
	}
	type partition = kmsg.InitializeShareGroupStateResponseTopicPartition
	resp := kmsg.NewPtrInitializeShareGroupStateResponse()
	runShareStateCall(ctx, s, c, func(r shareStateResult) partition {
		return partition{Partition: r.partition, ErrorCode: r.code, ErrorMessage: r.message}
	}, func(id uuid.UUID, list []partition) {
		resp.Topics = append(resp.Topics, kmsg.InitializeShareGroupStateResponseTopic{TopicID: id, Partitions: list})
	})
	return resp, nil
}

func (s *Server) readShareGroupState(ctx context.Context, _ *Request, req *kmsg.ReadShareGroupStateRequest) (*kmsg.ReadShareGroupStateResponse, error) {
	c := &shareStateCall{op: sharestate.Read, group: req.GroupID, read: map[sharestate.Key]bool{}}
	for _, t := range req.Topics {
		c.addTopic(t.TopicID, len(t.Partitions), func(i int) (int32, sharestate.State) {
			return t.Partitions[i].Partition, sharestate.State{LeaderEpoch: t.Partitions[i].LeaderEpoch}
		})
	}
	type partition = kmsg.ReadShareGroupStateResponseTopicPartition
	resp := kmsg.NewPtrReadShareGroupStateResponse()
	runShareStateCall(ctx, s, c, func(r shareStateResult) partition {
		batches := make([]kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch, len(r.Batches))
		for i, b := range r.Batches {
			batches[i].FirstOffset, batches[i].LastOffset, batches[i].DeliveryState, batches[i].DeliveryCount = b.First, b.Last, int8(b.State), b.DeliveryCount
		}
		p := partition{
			Partition: r.partition, ErrorCode: r.code, ErrorMessage: r.message, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset, StateBatches: batches,
		}
		r.LogEpoch.AddTo(&p.UnknownTags)
		return p
	}, func(id uuid.UUID, list []partition) {
		resp.Topics = append(resp.Topics, kmsg.ReadShareGroupStateResponseTopic{TopicID: id, Partitions: list})
	})
	return resp, nil
}

func (s *Server) writeShareGroupState(ctx context.Context, _ *Request, req *kmsg.WriteShareGroupStateRequest) (*kmsg.WriteShareGroupStateResponse, error) {
	c := &shareStateCall{op: sharestate.Write, group: req.GroupID}
	for _, t := range req.Topics {
		c.addTopic(t.TopicID, len(t.Partitions), func(i int) (int32, sharestate.State) {
			p := &t.Partitions[i]
			change := sharestate.State{
				StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset, DeliveryCompleteCount: p.DeliveryCompleteCount,
				Batches: make([]sharestate.Batch, len(p.StateBatches)), LogEpoch: sharestate.LogEpochIn(&p.UnknownTags),
			}
			for n, b := range p.StateBatches {
				change.Batches[n] = sharestate.Batch{First: b.FirstOffset, Last: b.LastOffset, State: sharestate.RecordState(b.DeliveryState), DeliveryCount: b.DeliveryCount}
			}
			return p.Partition, change
		})
	}
	type partition = kmsg.WriteShareGroupStateResponseTopicPartition
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	runShareStateCall(ctx, s, c, func(r shareStateResult) partition {
		return partition{Partition: r.partition, ErrorCode: r.code, ErrorMessage: r.message}
	}, func(id uuid.UUID, list []partition) {
		resp.Topics = append(resp.Topics, kmsg.WriteShareGroupStateResponseTopic{TopicID: id, Partitions: list})
	})
	return resp, nil
}

func (s *Server) deleteShareGroupState(ctx context.Context, _ *Request, req *kmsg.DeleteShareGroupStateRequest) (*kmsg.DeleteShareGroupStateResponse, error) {
	c := &shareStateCall{op: sharestate.Delete, group: req.GroupID}
	for _, t := range req.Topics {
		c.addTopic(t.TopicID, len(t.Partitions), func(i int) (int32, sharestate.State) { return t.Partitions[i].Partition, sharestate.State{} })
	}
	type partition = kmsg.DeleteShareGroupStateResponseTopicPartition
	resp := kmsg.NewPtrDeleteShareGroupStateResponse()
	runShareStateCall(ctx, s, c, func(r shareStateResult) partition {
		return partition{Partition: r.partition, ErrorCode: r.code, ErrorMessage: r.message}
	}, func(id uuid.UUID, list []partition) {
		resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupStateResponseTopic{TopicID: id, Partitions: list})
	})
	return resp, nil
}

func (s *Server) readShareGroupStateSummary(ctx context.Context, _ *Request, req *kmsg.ReadShareGroupStateSummaryRequest) (*kmsg.ReadShareGroupStateSummaryResponse, error) {
	c := &shareStateCall{op: sharestate.Summarize, group: req.GroupID}
	for _, t := range req.Topics {
		c.addTopic(t.TopicID, len(t.Partitions), func(i int) (int32, sharestate.State) { return t.Partitions[i].Partition, sharestate.State{} })
	}
	type partition = kmsg.ReadShareGroupStateSummaryResponseTopicPartition
	resp := kmsg.NewPtrReadShareGroupStateSummaryResponse()
	runShareStateCall(ctx, s, c, func(r shareStateResult) partition {
		if r.code != 0 {
			r.DeliveryCompleteCount = -1
		}
		return partition{
			Partition: r.partition, ErrorCode: r.code, ErrorMessage: r.message,
			StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch, StartOffset: r.StartOffset, DeliveryCompleteCount: r.DeliveryCompleteCount,
		}
	}, func(id uuid.UUID, list []partition) {
		resp.Topics = append(resp.Topics, kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: id, Partitions: list})
	})
	return resp, nil
}
