package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A RecordDeletion advances the log start offset of one partition.
type RecordDeletion struct {
	Partition topic.Partition `json:"partition"`
	OldStart  int64           `json:"oldStart"`
	NewStart  int64           `json:"newStart"` // equal to OldStart if there is nothing to delete
	End       int64           `json:"end"`      // the high watermark
}

// A DeletionPlan lists the deletions that DeleteRecords carries out.
type DeletionPlan struct {
	Partitions []RecordDeletion `json:"partitions"`
	Warning    string           `json:"warning,omitempty"` // about a position that may not be meant

	topicIDs topicIDs
	// passed has the positions that the log start offset has passed already. The broker gets them too, because it may keep
	// those records for a grace period.
	passed map[topic.Partition]int64
}

// Offsets returns the number of offsets that the plan deletes. Transaction markers and compacted records have offsets too.
func (p *DeletionPlan) Offsets() (n int64) {
	for _, d := range p.Partitions {
		n += d.NewStart - d.OldStart
	}
	return n
}

// PlanDeleteRecords plans to delete the records before a position in the selected partitions. It resolves the position to
// offsets, so that DeleteRecords keeps the records that are produced after the operator has reviewed the plan.
func (c *Client) PlanDeleteRecords(ctx context.Context, before Position, selected ...Selection) (*DeletionPlan, error) {
	return c.planDeletion(ctx, selected, func(topic.Partition) Position { return before }, before)
}

// PlanDeleteRecordsAt is like PlanDeleteRecords, with one offset for each partition.
func (c *Client) PlanDeleteRecordsAt(ctx context.Context, offsets kadm.Offsets) (*DeletionPlan, error) {
	var selected []Selection
	for _, o := range offsets.Sorted() {
		selected = append(selected, Selection{o.Topic, []int32{o.Partition}})
	}
	return c.planDeletion(ctx, selected, func(p topic.Partition) Position {
		return Position{kind: atOffset, offset: offsets[p.Topic][p.Partition].At}
	}, Position{})
}

// planDeletion resolves the position of each partition. common is the position of all partitions, if they share one.
func (c *Client) planDeletion(ctx context.Context, selected []Selection, position func(topic.Partition) Position, common Position) (*DeletionPlan, error) {
	if len(selected) == 0 {
		return nil, errors.New("no partition is selected")
	}
	s, err := c.selectPartitions(ctx, selected)
	if err != nil {
		return nil, err
	}
	if _, err := s.withLeader(); err != nil {
		return nil, err
	}
	if err := c.checkDeletable(ctx, s.topicNames()); err != nil {
		return nil, err
	}
	starts, err := c.offsetsAt(ctx, s.partitions, EarliestTimestamp)
	if err != nil {
		return nil, err
	}
	// The end is read before the time, because a partition without a record after that time is deleted up to the end.
	ends, err := c.offsetsAt(ctx, s.partitions, LatestTimestamp)
	var times map[topic.Partition]int64
	if err == nil && (common.kind == atTime || common.kind == atLocalStart) {
		times, err = c.offsetsAt(ctx, s.partitions, common.millis())
	}
	if err != nil {
		return nil, err
	}
	plan, now, emptied := &DeletionPlan{topicIDs: s.topicIDs, passed: map[topic.Partition]int64{}}, time.Now(), 0
	for _, p := range s.partitions {
		id := partitionID(p)
		start, end, at := starts[id], ends[id], position(id)
		if at.kind == atOffset && at.offset > end {
			if err := checkNotTime("offset", at.offset, end, now); err != nil {
				return nil, fmt.Errorf("%v: %w", id, err)
			}
			return nil, fmt.Errorf("%v: offset %d is past the end of the partition, which is %d; use `--before end` to delete all records", id, at.offset, end)
		}
		plan.Partitions = append(plan.Partitions, RecordDeletion{id, start, max(start, min(end, at.Resolve(start, end, times[id]))), end})
		isEnd := at.kind == beforeEnd && at.offset == 0
		isEmptied := start > 0 && start == end
		switch {
		case at.kind == atOffset && at.offset > 0 && at.offset <= start:
			plan.passed[id] = at.offset
		case isEnd && isEmptied:
			plan.passed[id] = end
		}
		if at.inFuture(now) && times[id] < 0 {
			emptied++
		}
	}
	if emptied > 0 {
		plan.Warning = common.futureWarning(emptied)
	}
	return plan, nil
}

// checkDeletable returns an error if a broker would reject the deletion of records from one of the topics. DeleteRecords
// responses carry no explanation.
func (c *Client) checkDeletable(ctx context.Context, names []string) error {
	const key = "cleanup.policy"
	described, _ := describeConfigs(ctx, c.kafka, topicResources(names), []string{key}) // the user may not be authorized
	for _, name := range names {
		if topic.IsInternal(name) {
			return topicError(name, kerr.InvalidTopicException, "the records of an internal topic cannot be deleted")
		}
		for _, entry := range described[ConfigResource{TopicConfigs, name}] {
			if entry.Name == key && entry.Value != nil && slices.Equal(config.SplitList(*entry.Value), []string{"compact"}) {
				return topicError(name, kerr.PolicyViolation, "records cannot be deleted with cleanup.policy=compact; set it to compact,delete first")
			}
		}
	}
	return nil
}

func topicResources(names []string) (list []ConfigResource) {
	for _, name := range names {
		list = append(list, ConfigResource{TopicConfigs, name})
	}
	return list
}

// changeRetryMax is how long a destructive request is retried.
const changeRetryMax = 15 * time.Second

// DeleteRecords applies a plan, and waits until all online replicas have deleted the records. It removes the partitions that
// fail from the plan. It compares the topic IDs before each attempt, because Kafka ignores extension.TopicIDTag.
func (c *Client) DeleteRecords(ctx context.Context, plan *DeletionPlan) (err error) {
	pending, results := map[topic.Partition]int64{}, map[topic.Partition]error{}
	for _, d := range plan.Partitions {
		if d.NewStart != d.OldStart {
			pending[d.Partition] = d.NewStart
		} else if offset, ok := plan.passed[d.Partition]; ok {
			pending[d.Partition] = offset
		}
	}
	began := time.Now()
	interrupted := backoff.Retry(ctx, backoff.Exponential(100*time.Millisecond, time.Second), func() bool {
		var s *clusterState
		s, err = c.sameTopics(ctx, plan.topicIDs, slices.Collect(maps.Keys(byTopic(slices.Collect(maps.Keys(pending))))))
		if err != nil {
			return true
		}
		maps.Copy(results, c.deleteOnLeaders(ctx, s, pending))
		maps.DeleteFunc(pending, func(p topic.Partition, _ int64) bool {
			return errors.Is(results[p], kerr.RequestTimedOut) || !kerr.IsRetriable(results[p]) && !isTransient(results[p])
		})
		return len(pending) == 0 || time.Since(began) > changeRetryMax
	})
	plan.Partitions = slices.DeleteFunc(plan.Partitions, func(d RecordDeletion) bool {
		failure, sent := results[d.Partition]
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", d.Partition, failure))
		}
		return d.NewStart != d.OldStart && (!sent || failure != nil)
	})
	return errors.Join(err, interrupted)
}

// deleteOnLeaders sends one request to each leader, and returns a result for every partition in starts.
func (c *Client) deleteOnLeaders(ctx context.Context, s *clusterState, starts map[topic.Partition]int64) map[topic.Partition]error {
	results, requests := map[topic.Partition]error{}, map[int32]*kmsg.DeleteRecordsRequest{}
	for p := range starts {
		results[p] = kerr.LeaderNotAvailable
	}
	for _, p := range s.partitions {
		start, wanted := starts[partitionID(p)]
		if !wanted || p.Leader < 0 {
			continue
		}
		req := cmp.Or(requests[p.Leader], kmsg.NewPtrDeleteRecordsRequest())
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions, requests[p.Leader] = append(t.Partitions, PinnedDeletion(s.topicIDs[p.Topic], p.Partition, start)), req
	}
	var mu sync.Mutex
	var sending sync.WaitGroup
	for leader, req := range requests {
		sending.Go(func() {
			resp, err := req.RequestWith(ctx, c.kafka.Broker(int(leader)))
			mu.Lock()
			defer mu.Unlock()
			addDeletionResults(results, req, resp, err)
		})
	}
	sending.Wait()
	return results
}

// PinnedDeletion returns the part of a DeleteRecords request for a partition of the topic with an ID, which may be zero.
func PinnedDeletion(id uuid.UUID, partition int32, start int64) kmsg.DeleteRecordsRequestTopicPartition {
	p := kmsg.DeleteRecordsRequestTopicPartition{Partition: partition, Offset: start}
	if !id.IsZero() {
		p.UnknownTags.Set(extension.TopicIDTag, id[:])
	}
	return p
}

func addDeletionResults(results map[topic.Partition]error, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, err error) {
	if err != nil {
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = err
			}
		}
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			failure := kerr.ErrorForCode(p.ErrorCode)
			if errors.Is(failure, kerr.RequestTimedOut) {
				failure = withMessage(failure, "the leader has deleted the records, but a follower has not confirmed it yet")
			}
			if internal := config.InternalTopicNamed(t.Topic); internal != nil && errors.Is(failure, kerr.InvalidTopicException) {
				failure = withMessage(failure, internal.Rejection("its records are still needed").Error())
			}
			results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = failure
		}
	}
}
