package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A ReassignmentPlan lists the moves that Reassign carries out.
type ReassignmentPlan struct {
	Moves    []Move         `json:"moves"`
	Changes  []BrokerChange `json:"brokers,omitempty"`
	Warnings []string       `json:"warnings,omitempty"`

	brokers []int32  // the online brokers, which Reassign throttles
	topics  []string // if not nil, Reassign waits only for these topics, and elects no leaders in others
}

// PlanDrain plans to move all replicas off the given brokers, which may be down.
func (c *Client) PlanDrain(ctx context.Context, brokers ...int32) (*ReassignmentPlan, error) {
	return c.plan(ctx, func(s *clusterState) ([]Move, error) { return planDrain(s, brokers, c.automaticTopics(ctx, s)...) })
}

// PlanRebalance plans to give all brokers about the same replicas, bytes and preferred leaders.
func (c *Client) PlanRebalance(ctx context.Context) (*ReassignmentPlan, error) {
	var full []string
	plan, err := c.plan(ctx, func(s *clusterState) ([]Move, error) {
		full = s.fullBrokers()
		return planRebalance(s)
	})
	if err == nil {
		plan.Warnings = append(plan.Warnings, full...)
	}
	return plan, err
}

func (c *Client) plan(ctx context.Context, compute func(*clusterState) ([]Move, error)) (*ReassignmentPlan, error) {
	switch running, err := c.reassignments(ctx, nil); {
	case err != nil:
		return nil, err
	case len(running) > 0: // metadata lists the old and the new replicas of these partitions together, which would mislead the planner
		if repair := c.activeRepair(ctx); repair != nil && repair.Plan != nil {
			return nil, fmt.Errorf("self-repair is %v: wait for it, or run `gregor cluster repair cancel`", repair.Plan.Cause)
		}
		return nil, fmt.Errorf("a reassignment of %s is already running: run `gregor cluster finish` to wait for it", human.Count(len(running), "partition"))
	}
	s, err := c.planningState(ctx)
	if err != nil {
		return nil, err
	}
	plan := &ReassignmentPlan{brokers: s.brokerIDs()}
	if s.storage, err = c.listDirs(ctx, plan.brokers, nil); err != nil {
		plan.Warnings = []string{"the plan lacks some sizes and free space: " + strings.ReplaceAll(err.Error(), "\n", "; ")}
	}
	s.quorum, s.quorumErr = c.describeQuorum(ctx)
	moves, err := compute(s)
	if err != nil {
		return nil, err
	}
	plan.Moves, plan.Changes = append([]Move{}, moves...), s.brokerChanges(moves)
	return plan, nil
}

// planningState returns all partitions, the online brokers, and which of those are cordoned.
func (c *Client) planningState(ctx context.Context) (*clusterState, error) {
	s, err := c.selectPartitions(ctx, nil)
	if err == nil {
		l, _ := c.listDirs(ctx, s.brokerIDs(), []topic.Partition{}) // if this fails, the controller rejects a cordoned broker
		s.cordoned = l.cordonedBrokers()
	}
	return s, err
}

// ReassignOptions control how Reassign carries out a plan.
type ReassignOptions struct {
	// Throttle limits the bytes per second that each broker sends and fetches for the moves. With 0, existing throttles
	// stay unchanged.
	Throttle uint64

	Progress         func(ReassignProgress) // optional
	ProgressInterval time.Duration          // 0 for five seconds
}

// ReassignProgress is reported periodically while replicas are being moved.
type ReassignProgress struct {
	Elapsed   time.Duration
	Remaining int   // partitions
	Bytes     int64 // still to be copied; 0 if the brokers do not report sizes
}

// resourcesPerRequest limits the partitions or topics that one request changes, because a controller writes at most
// 10,000 records per operation.
const resourcesPerRequest = 1000

// Reassign starts the moves of a plan, waits for them, elects the preferred leaders and removes its throttle. If it
// fails or ctx ends, the moves that it started keep running and FinishReassignments completes the work.
func (c *Client) Reassign(ctx context.Context, plan *ReassignmentPlan, o ReassignOptions) error {
	if o.Throttle > 0 {
		if err := c.alterThrottles(ctx, throttleConfigs(plan.brokers, plan.Moves, o.Throttle)); err != nil {
			return err
		}
	}
	for chunk := range slices.Chunk(plan.Moves, resourcesPerRequest) {
		var req kadm.AlterPartitionAssignmentsReq
		for _, m := range chunk {
			req.Assign(m.Partition.Topic, m.Partition.Partition, m.To)
		}
		responses, err := c.adm().AlterPartitionAssignments(ctx, req)
		if err != nil {
			return err
		}
		for _, r := range responses.Sorted() {
			if r.Err != nil {
				return topicError(r.Topic, r.Err, r.ErrMessage)
			}
		}
	}
	if err := c.awaitReassignments(ctx, plan.topics, o); err != nil {
		return err
	}
	c.awaitMoves(ctx, plan.Moves)
	if err := c.electAfterMoves(ctx, plan); err != nil || o.Throttle == 0 {
		return err
	}
	brokers := plan.brokers
	if others, err := c.reassignments(ctx, nil); err == nil && len(others) > 0 {
		brokers = nil // their rates may limit the other reassignments too
	}
	return c.alterThrottles(ctx, throttleConfigs(brokers, plan.Moves, 0))
}

// awaitMoves waits until the brokers list the new replicas of completed moves.
func (c *Client) awaitMoves(ctx context.Context, moves []Move) {
	var names []string
	targets := map[topic.Partition]Move{}
	for _, m := range moves {
		names, targets[m.Partition] = append(names, m.Partition.Topic), m
	}
	c.awaitMetadata(ctx, names, func(s *clusterState) bool {
		return !slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool {
			m, moved := targets[partitionID(p)]
			return moved && (!slices.Equal(p.Replicas, m.To) || slices.ContainsFunc(m.Added(), func(id int32) bool { return !slices.Contains(p.ISR, id) }))
		})
	})
}

// electAfterMoves elects the preferred leaders that are available.
func (c *Client) electAfterMoves(ctx context.Context, plan *ReassignmentPlan) error {
	var selected []Selection
	for _, m := range plan.Moves {
		if plan.topics != nil && m.From[0] != m.To[0] {
			selected = append(selected, Selection{m.Partition.Topic, []int32{m.Partition.Partition}})
		}
	}
	if plan.topics != nil && selected == nil {
		return nil
	}
	elections, err := c.PlanElections(ctx, false, selected...)
	if elections == nil {
		return err
	}
	if err := c.ElectLeaders(ctx, elections); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
		return err
	}
	return nil
}

// FinishReassignments waits for all running reassignments, elects the preferred leaders, and removes the replication
// throttles of all topics and brokers. It does not use o.Throttle.
func (c *Client) FinishReassignments(ctx context.Context, o ReassignOptions) error {
	if err := c.awaitReassignments(ctx, nil, o); err != nil {
		return err
	}
	if _, err := c.adm().ElectLeaders(ctx, kadm.ElectPreferredReplica, nil); err != nil {
		return err
	}
	s, err := c.selectPartitions(ctx, nil)
	if err != nil {
		return err
	}
	return c.alterThrottles(ctx, throttleConfigs(s.brokerIDs(), newPlanner(s).all, 0))
}

// PreviewFinishReassignments returns the throttles that FinishReassignments would remove.
func (c *Client) PreviewFinishReassignments(ctx context.Context) (list []Change, _ error) {
	resources, err := c.ListConfigs(ctx, BrokerConfigs, TopicConfigs)
	for _, r := range resources {
		for _, config := range r.Configs {
			if strings.Contains(config.Key, ".replication.throttled.") {
				list = append(list, Change{Resource: r.Resource.String() + " " + config.Key, Old: config.Value})
			}
		}
	}
	return list, err
}

type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

// reassignments returns the running reassignments of the given topics, which must be sorted, or of all if topics is nil.
func (c *Client) reassignments(ctx context.Context, topics []string) (map[topic.Partition]reassignment, error) {
	running, err := reassignmentsFrom(ctx, c.kafka)
	maps.DeleteFunc(running, func(p topic.Partition, _ reassignment) bool {
		_, wanted := slices.BinarySearch(topics, p.Topic)
		return !wanted && topics != nil
	})
	return running, err
}

const (
	reassignPollInterval     = 250 * time.Millisecond
	reassignProgressInterval = 5 * time.Second
)

// poll calls check until no partition remains, and reports its results to o.Progress. The argument of check says whether the
// result will be reported.
func poll(ctx context.Context, o ReassignOptions, check func(reported bool) (ReassignProgress, error)) error {
	began := time.Now()
	for next := began; ; {
		reported := o.Progress != nil && !time.Now().Before(next)
		progress, err := check(reported)
		if err != nil || progress.Remaining == 0 {
			return err
		}
		if reported {
			progress.Elapsed, next = time.Since(began), time.Now().Add(cmp.Or(o.ProgressInterval, reassignProgressInterval))
			o.Progress(progress)
		}
		if err := backoff.Sleep(ctx, reassignPollInterval); err != nil {
			return err
		}
	}
}

// awaitReassignments polls until no reassignment of the topics is running.
func (c *Client) awaitReassignments(ctx context.Context, topics []string, o ReassignOptions) error {
	return poll(ctx, o, func(reported bool) (ReassignProgress, error) {
		running, err := c.reassignments(ctx, topics)
		progress := ReassignProgress{Remaining: len(running)}
		if reported && len(running) > 0 {
			progress.Bytes = c.bytesToCopy(ctx, running)
		}
		return progress, err
	})
}

// bytesToCopy estimates how much the adding replicas still lack. It ignores brokers that do not report their sizes.
func (c *Client) bytesToCopy(ctx context.Context, running map[topic.Partition]reassignment) (n int64) {
	online, _ := c.onlineBrokers(ctx)
	l, _ := c.listDirs(ctx, online, slices.Collect(maps.Keys(running)))
	for p, size := range l.partitionSizes() {
		n += size * int64(len(running[p].AddingReplicas))
	}
	for _, r := range l.replicas {
		if !r.Future && slices.Contains(running[r.Partition].AddingReplicas, r.Broker) {
			n -= r.Size
		}
	}
	return n
}

// throttleConfigs returns the config changes that limit the moves to a rate (KIP-73). For rate 0 they remove the limits.
func throttleConfigs(brokers []int32, moves []Move, rate uint64) (list []kmsg.IncrementalAlterConfigsRequestResource) {
	add := func(kind kmsg.ConfigResourceType, name, suffix, leader, follower string) {
		configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "leader.replication.throttled." + suffix, Value: &leader}, {Name: "follower.replication.throttled." + suffix, Value: &follower},
		}
		for i := range configs {
			if rate == 0 {
				configs[i].Op, configs[i].Value = kmsg.IncrementalAlterConfigOpDelete, nil
			}
		}
		list = append(list, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name, Configs: configs})
	}
	for _, id := range brokers {
		add(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), "rate", strconv.FormatUint(rate, 10), strconv.FormatUint(rate, 10))
	}
	leaders, followers := map[string][]string{}, map[string][]string{}
	for _, m := range moves {
		name := func(into map[string][]string, brokers []int32) {
			for _, id := range brokers {
				into[m.Partition.Topic] = append(into[m.Partition.Topic], fmt.Sprintf("%d:%d", m.Partition.Partition, id))
			}
		}
		name(leaders, m.From)
		name(followers, m.Added())
	}
	for _, t := range slices.Sorted(maps.Keys(leaders)) {
		add(kmsg.ConfigResourceTypeTopic, t, "replicas", strings.Join(leaders[t], ","), strings.Join(followers[t], ","))
	}
	return list
}

func (c *Client) alterThrottles(ctx context.Context, resources []kmsg.IncrementalAlterConfigsRequestResource) error {
	var errs []error
	for chunk := range slices.Chunk(resources, resourcesPerRequest) {
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: chunk}).RequestWith(ctx, c.kafka)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := responseError(r.ErrorCode, r.ErrorMessage); err != nil {
				errs = append(errs, fmt.Errorf("change the replication throttle of %s: %w", r.ResourceName, err))
			}
		}
	}
	return errors.Join(errs...)
}
