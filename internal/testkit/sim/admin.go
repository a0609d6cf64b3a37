package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createTopics creates the clients' topics, configures the share group, and looks up each kind of coordinator so that the
// internal topics are created. A focused plan needs neither the compacted topic nor the share group.
func (s *simulation) createTopics(replicas int16) bool {
	at := s.nodes[0]
	topics := []kmsg.CreateTopicsRequestTopic{
		{Topic: topicName, NumPartitions: partitions, ReplicationFactor: replicas, Configs: s.plan.tieredConfigs()},
		{Topic: txnTopic, NumPartitions: transactors, ReplicationFactor: replicas, Configs: s.plan.tieredConfigs()},
	}
	if !s.plan.focused {
		topics = append(topics, []kmsg.CreateTopicsRequestTopic{
			{Topic: tableTopic, NumPartitions: 1, ReplicationFactor: replicas, Configs: tableConfigs()},
			{Topic: deadLetterTopic, NumPartitions: 1, ReplicationFactor: replicas, Configs: []kmsg.CreateTopicsRequestTopicConfig{
				{Name: "errors.deadletterqueue.group.enable", Value: new("true")},
			}},
		}...)
	}
	return s.operate("creating the topics", at, createRequest(topics...)) &&
		(s.plan.focused || s.prepareShareGroup(at)) &&
		s.operate("finding a group coordinator", at, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{groupName}}) &&
		s.operate("finding a transaction coordinator", at, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x0"}}) &&
		s.secure(at)
}

func (s *simulation) prepareShareGroup(at *node) bool {
	return s.operate("configuring the share group", at, s.plan.shareGroupConfigs()) &&
		s.operate("finding a share coordinator", at, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{shareGroupName + ":AAAAAAAAAAAAAAAAAAAAAQ:0"}})
}

func createRequest(topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 2500, Topics: topics}
}

func deleteRequest(name string) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{TimeoutMillis: 2500, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}
}

// deleteRecordsRequest deletes the records below an offset from a partition of the main topic.
func deleteRecordsRequest(partition int32, offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topicName, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}},
	}}}
}

// reassignRequest moves partitions of a topic to replicas. If replicas is nil, it cancels their reassignments.
func reassignRequest(name string, replicas []int32, partitions ...int32) *kmsg.AlterPartitionAssignmentsRequest {
	moves := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
	for _, p := range partitions {
		moves.Partitions = append(moves.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: replicas})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = append(req.Topics, moves)
	return req
}

// operate repeats an admin request until it has taken effect, and reports whether that happened in time.
func (s *simulation) operate(what string, at *node, req kmsg.Request) bool {
	c := s.connect(at)
	defer c.Close()
	return s.insist(what, recoveryTimeout, func(ctx context.Context) error {
		resp, err := c.Request(ctx, req, req.MaxVersion())
		if err != nil {
			return err
		}
		return adminError(resp)
	})
}

// insist calls do in another goroutine until it succeeds, and reports whether that happened in time. It does nothing after a violation.
func (s *simulation) insist(what string, within time.Duration, do func(context.Context) error) bool {
	if s.checker.firstViolation() != nil {
		return false
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	results := make(chan error)
	s.running.Go(func() {
		for {
			err := do(ctx)
			select {
			case results <- err:
			case <-ctx.Done():
			}
			if err == nil || ctx.Err() != nil {
				return
			}
			time.Sleep(retryBackoff)
		}
	})
	last := errors.New("no response")
	return s.await(what, within, func() error {
		select {
		case last = <-results:
		default:
		}
		return last
	})
}

// adminError returns the errors of an admin response, except those that mean that an earlier attempt has succeeded.
func adminError(resp kmsg.Response) error {
	var errs []error
	add := func(code int16, done *kerr.Error) {
		if done == nil || code != done.Code {
			errs = append(errs, kerr.ErrorForCode(code))
		}
	}
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range r.Topics {
			add(t.ErrorCode, kerr.TopicAlreadyExists)
		}
	case *kmsg.CreateACLsResponse:
		for _, result := range r.Results {
			add(result.ErrorCode, nil)
		}
	case *kmsg.DeleteTopicsResponse:
		add(r.Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
	case *kmsg.DeleteRecordsResponse:
		add(r.Topics[0].Partitions[0].ErrorCode, nil)
	case *kmsg.FindCoordinatorResponse:
		add(r.Coordinators[0].ErrorCode, nil)
	case *kmsg.IncrementalAlterConfigsResponse:
		add(r.Resources[0].ErrorCode, nil)
	case *kmsg.UpdateFeaturesResponse:
		add(r.ErrorCode, nil)
	case *kmsg.AlterPartitionAssignmentsResponse:
		add(r.ErrorCode, nil)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode, nil)
			}
		}
	default:
		panic(fmt.Sprintf("BUG: the errors of %T are not known", resp))
	}
	return errors.Join(errs...)
}
