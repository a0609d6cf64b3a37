package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// describeTopicPartitions describes topics in name order (KIP-966). When the response reaches the partition limit, it
// includes a cursor from which the client continues.
func (s *Server) describeTopicPartitions(_ context.Context, r *Request, req *kmsg.DescribeTopicPartitionsRequest) (*kmsg.DescribeTopicPartitionsResponse, error) {
	resp := kmsg.NewPtrDescribeTopicPartitionsResponse()
	img := s.Metadata()
	if !cursorValid(req) {
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, failedTopicDescription(t.Topic, kerr.InvalidRequest))
		}
		return resp, nil
	}
	m := metadataBuilder{server: s, r: r, img: img, version: 13, listener: r.Listener, withOperations: true}
	limit := max(1, min(s.Config().Int("max.request.partition.size.limit"), int(req.ResponsePartitionLimit)))
	for _, name := range topicsToDescribe(img, req) {
		if len(req.Topics) == 0 && !s.canSeeTopic(r, name) {
			continue
		}
		if !s.authorize(r, acl.Describe, acl.Topic, name) {
			resp.Topics = append(resp.Topics, failedTopicDescription(name, kerr.TopicAuthorizationFailed))
			continue
		}
		first := int32(0)
		if req.Cursor != nil && req.Cursor.Topic == name {
			first = req.Cursor.Partition
		}
		if limit == 0 {
			resp.NextCursor = cursorAt(name, 0)
			break
		}
		t := img.Topic(name)
		if t == nil {
			missing := failedTopicDescription(name, whyMissing(name))
			missing.AuthorizedOperations = s.authorizedOperations(r, true, acl.Topic, name)
			resp.Topics = append(resp.Topics, missing)
			continue
		}
		result, next := m.describePartitions(t, first, limit)
		resp.Topics = append(resp.Topics, result)
		limit -= len(result.Partitions)
		if int(next) < len(t.Partitions) {
			resp.NextCursor = cursorAt(name, next)
			break
		}
	}
	return resp, nil
}

// cursorValid reports whether the cursor is absent or points to a partition of a requested topic.
func cursorValid(req *kmsg.DescribeTopicPartitionsRequest) bool {
	c := req.Cursor
	return c == nil || c.Partition >= 0 && (len(req.Topics) == 0 ||
		slices.ContainsFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == c.Topic }))
}

// topicsToDescribe returns the requested topic names, or all names if none were requested. They are sorted, distinct,
// and start at the cursor.
func topicsToDescribe(img *metadata.Image, req *kmsg.DescribeTopicPartitionsRequest) []string {
	names := mapList(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) string { return t.Topic })
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 {
		names = img.TopicNames()
	}
	if req.Cursor != nil {
		i, _ := slices.BinarySearch(names, req.Cursor.Topic)
		names = names[i:]
	}
	return names
}

func cursorAt(name string, partition int32) *kmsg.DescribeTopicPartitionsResponseNextCursor {
	c := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	c.Topic, c.Partition = name, partition
	return &c
}

func failedTopicDescription(name string, why *kerr.Error) kmsg.DescribeTopicPartitionsResponseTopic {
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic = &name
	t.IsInternal = topic.IsInternal(name)
	t.ErrorCode = why.Code
	return t
}

// whyMissing returns the error for a topic name that does not exist.
func whyMissing(name string) *kerr.Error {
	if topic.ValidateName(name) != nil {
		return kerr.InvalidTopicException
	}
	return kerr.UnknownTopicOrPartition
}

// describePartitions describes at most limit partitions, starting at first. next is the first partition that was not
// included.
func (m *metadataBuilder) describePartitions(t *metadata.Topic, first int32, limit int) (result kmsg.DescribeTopicPartitionsResponseTopic, next int32) {
	result = kmsg.NewDescribeTopicPartitionsResponseTopic()
	result.Topic, result.TopicID = &t.Name, t.ID
	result.IsInternal = topic.IsInternal(t.Name)
	result.AuthorizedOperations = m.operations(t.Name)
	result.Partitions = slices.Grow(result.Partitions, max(0, min(limit, len(t.Partitions)-int(first))))
	for next = max(first, 0); int(next) < len(t.Partitions) && len(result.Partitions) < limit; next++ {
		p := t.Partitions[next]
		described := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		described.Partition = next
		described.ErrorCode = m.leaderError(p)
		described.LeaderID, described.LeaderEpoch = p.Leader, p.LeaderEpoch
		if described.ErrorCode != 0 {
			described.LeaderID = metadata.NoLeader
		}
		described.Replicas, described.ISR = p.Replicas, p.ISR
		described.OfflineReplicas = m.appendOffline(nil, p)
		described.EligibleLeaderReplicas = append([]int32{}, p.ELR...)
		described.LastKnownELR = append([]int32{}, p.LastKnownELR...)
		result.Partitions = append(result.Partitions, described)
	}
	return result, next
}
