package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// describeProducers lists the producer state of partitions that this broker leads (KIP-664).
func (s *Server) describeProducers(ctx context.Context, r *Request, req *kmsg.DescribeProducersRequest) (*kmsg.DescribeProducersResponse, error) {
	resp := kmsg.NewPtrDescribeProducersResponse()
	for _, requested := range req.Topics {
		result := kmsg.NewDescribeProducersResponseTopic()
		result.Topic = requested.Topic
		for _, number := range requested.Partitions {
			producers, err := gather(r, func() ([]commitlog.ProducerInfo, error) {
				return s.producersOf(topic.Partition{Topic: requested.Topic, Partition: number})
			}, func(list []commitlog.ProducerInfo) int { return len(list) })
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = number, errcode.Of(err), errcode.Message(err)
			for i := range producers {
				p.ActiveProducers = append(p.ActiveProducers, activeProducer(&producers[i]))
			}
			result.Partitions = append(result.Partitions, p)
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, s.addLogView(ctx, r, req, resp)
}

// addLogView adds extension.LogViewTag to the response if the request has it. It describes only the first partition, which limits
// the work for one request. The topics that the client may not read have already been removed from the request.
// The topic's configs need DescribeConfigs, as they do in every other response.
func (s *Server) addLogView(ctx context.Context, r *Request, req *kmsg.DescribeProducersRequest, resp *kmsg.DescribeProducersResponse) (err error) {
	if s.Inspector == nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil
	}
	p := &resp.Topics[0].Partitions[0]
	req.UnknownTags.Each(func(tag uint32, query []byte) {
		if tag != extension.LogViewTag || p.ErrorCode != 0 {
			return
		}
		id := topic.Partition{Topic: resp.Topics[0].Topic, Partition: p.Partition}
		view, denied := s.Inspector.Respond(ctx, id, query, s.authorizeSilently(r, acl.DescribeConfigs, acl.Topic, id.Topic))
		if denied != nil {
			s.authorize(r, acl.DescribeConfigs, acl.Topic, id.Topic) // logs the denial, because the permission was not optional
			p.ErrorCode, p.ErrorMessage, p.ActiveProducers = kerr.TopicAuthorizationFailed.Code, new(denied.Error()), nil
			return
		}
		p.UnknownTags.Set(extension.LogViewTag, view)
		err = r.Reserve(2 * int64(len(view))) // the value, and its copy in the encoded response
	})
	return err
}

func (s *Server) producersOf(id topic.Partition) ([]commitlog.ProducerInfo, error) {
	if err := topic.ValidateName(id.Topic); err != nil {
		return nil, errcode.New(kerr.InvalidTopicException, err.Error())
	}
	p, err := s.Replicas.Partition(id)
	if err != nil {
		return nil, err
	}
	if !p.State().Leading {
		return nil, replica.ErrNotLeaderOrFollower
	}
	log, err := p.Log()
	if err != nil {
		return nil, err
	}
	return log.Producers(), nil
}

func activeProducer(info *commitlog.ProducerInfo) kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
	p.ProducerID, p.ProducerEpoch = info.ProducerID, int32(info.ProducerEpoch)
	p.LastSequence, p.LastTimestamp = info.LastSequence, info.LastTimestamp
	p.CoordinatorEpoch, p.CurrentTxnStartOffset = info.CoordinatorEpoch, info.TxnStartOffset
	return p
}
