package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// AlterOptions describe changes to topics.
type AlterOptions struct {
	Partitions int // the new, larger number of partitions; 0 for no change
	Replicas   int // the new replication factor; 0 for no change
	Configs    []ConfigEdit
}

// A CountChange is the old and the new value of a number.
type CountChange struct {
	Old int `json:"old"`
	New int `json:"new"`
}

// An AlteredTopic lists the changes to one topic.
type AlteredTopic struct {
	Topic      string         `json:"topic"`
	Partitions *CountChange   `json:"partitions,omitempty"`
	Replicas   *CountChange   `json:"replicas,omitempty"`
	Configs    []ConfigChange `json:"configs,omitempty"`
}

// An AlterPlan lists the changes that AlterTopics makes.
type AlterPlan struct {
	Topics    []AlteredTopic   `json:"topics"` // sorted by name
	Moves     []Move           `json:"moves,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`
	Throttles []ThrottleChange `json:"throttles,omitempty"` // set by PlanAlterThrottle
	Forecast  *Forecast        `json:"forecast,omitempty"`  // nil unless the caller sets it to the result of ForecastDeletions

	options  AlterOptions
	brokers  []int32
	configs  []*ConfigPlan
	topicIDs topicIDs
}

// PlanAlterTopics validates the changes to all named topics, and returns their old and new values.
func (c *Client) PlanAlterTopics(ctx context.Context, o AlterOptions, names ...string) (*AlterPlan, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) == 0 {
		return nil, errors.New("there is no topic to alter")
	}
	topics, pinErr := c.PinTopics(ctx, names...) // the steps explain a missing topic better
	plan := &AlterPlan{options: o, topicIDs: idsOf(topics)}
	for _, name := range names {
		plan.Topics = append(plan.Topics, AlteredTopic{Topic: name})
	}
	for _, step := range []struct {
		needed bool
		plan   func(context.Context, *AlterPlan, []string) error
	}{{len(o.Configs) > 0, c.planTopicConfigs}, {o.Partitions > 0, c.planPartitionCounts}, {o.Replicas > 0, c.planReplicationFactor}} {
		if step.needed {
			if err := step.plan(ctx, plan, names); err != nil {
				return nil, err
			}
		}
	}
	if pinErr != nil {
		return nil, pinErr
	}
	for _, configs := range plan.configs {
		configs.topicIDs = plan.topicIDs
	}
	return plan, nil
}

func (c *Client) planTopicConfigs(ctx context.Context, plan *AlterPlan, names []string) error {
	var keys []string
	for _, e := range plan.options.Configs {
		keys = append(keys, e.Key)
	}
	resources := topicResources(names)
	described, err := describeConfigs(ctx, c.kafka, resources, keys)
	if err != nil {
		return err
	}
	c.addTimeSynonyms(ctx, described)
	for i, r := range resources {
		current := map[string]Config{}
		for _, entry := range described[r] {
			current[entry.Name] = configOf(TopicConfigs, entry)
		}
		configs, err := planConfigs(r, current, plan.options.Configs, false)
		if err != nil {
			return err
		}
		plan.configs, plan.Topics[i].Configs = append(plan.configs, configs), configs.Changes
	}
	_, err = c.sendConfigs(ctx, plan.configs, true)
	return err
}

func wholeTopics(names []string) (list []Selection) {
	for _, name := range names {
		list = append(list, Selection{Topic: name})
	}
	return list
}

func (c *Client) planPartitionCounts(ctx context.Context, plan *AlterPlan, names []string) error {
	s, err := c.selectPartitions(ctx, wholeTopics(names))
	if err != nil {
		return err
	}
	numbers := byTopic(s.partitionIDs())
	for i, name := range names {
		plan.Topics[i].Partitions = &CountChange{len(numbers[name]), plan.options.Partitions}
	}
	_, err = c.addPartitions(ctx, plan, names, true)
	return err
}

// addPartitions sends CreatePartitions requests, and returns the topics that succeeded.
func (c *Client) addPartitions(ctx context.Context, plan *AlterPlan, names []string, validateOnly bool) (done map[string]bool, failures error) {
	done = map[string]bool{}
	count := plan.options.Partitions
	for chunk := range slices.Chunk(names, max(1, resourcesPerRequest/count)) {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.ValidateOnly, req.TimeoutMillis = validateOnly, int32(min(cmp.Or(c.timeout, changeRetryMax).Milliseconds(), math.MaxInt32))
		for _, name := range chunk {
			req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(count)})
		}
		resp, err := req.RequestWith(ctx, pinnedController{c, plan.topicIDs.only(chunk)})
		if err != nil {
			return done, errors.Join(failures, err)
		}
		for _, r := range resp.Topics {
			done[r.Topic] = r.ErrorCode == 0
			if r.ErrorCode != 0 {
				failures = errors.Join(failures, topicError(r.Topic, kerr.ErrorForCode(r.ErrorCode), *cmp.Or(r.ErrorMessage, new(""))))
			}
		}
	}
	return done, failures
}

func (c *Client) planReplicationFactor(ctx context.Context, plan *AlterPlan, names []string) error {
	if _, err := c.selectPartitions(ctx, wholeTopics(names)); err != nil {
		return err
	}
	s, err := c.planningState(ctx)
	if err != nil {
		return err
	}
	factor := plan.options.Replicas
	for _, p := range s.beforeMoves().partitions {
		at, named := slices.BinarySearch(names, p.Topic)
		if !named {
			continue
		}
		if t := &plan.Topics[at]; t.Replicas == nil || t.Replicas.Old == factor {
			t.Replicas = &CountChange{len(p.Replicas), factor}
		}
	}
	after := s.afterMoves()
	moves, warnings, err := after.withLastResort(nil, func() ([]Move, error) { return planReplicas(after, names, factor) })
	if err != nil {
		return err
	}
	plan.brokers, plan.Moves = s.brokerIDs(), s.running.replacedBy(moves)
	plan.Warnings = append(warnings, c.minISRWarnings(ctx, plan)...)
	return nil
}

// minISRWarnings names the topics that shrink so far that the loss of one replica stops writes with acks=all.
func (c *Client) minISRWarnings(ctx context.Context, plan *AlterPlan) (list []string) {
	var shrinking []string
	for _, t := range plan.Topics {
		if t.Replicas != nil && t.Replicas.New < t.Replicas.Old {
			shrinking = append(shrinking, t.Topic)
		}
	}
	if slices.ContainsFunc(plan.options.Configs, func(e ConfigEdit) bool { return e.Key == "min.insync.replicas" }) {
		return nil
	}
	settings, _ := c.topicSettings(ctx, shrinking) // the warning is optional
	for _, name := range shrinking {
		if settings[name].minISRIsDefault {
			continue
		}
		if minISR := settings[name].minISR; minISR > 1 && minISR >= plan.options.Replicas {
			list = append(list, fmt.Sprintf("%s has min.insync.replicas=%d, so with %s it cannot lose one and still accept writes with acks=all",
				name, minISR, human.Count(plan.options.Replicas, "replica")))
		}
	}
	return list
}

// PlanAlterThrottle sets plan.Throttles to the configs that AlterTopics would change for a rate.
func (c *Client) PlanAlterThrottle(ctx context.Context, plan *AlterPlan, rate uint64) (err error) {
	plan.Throttles, err = c.planThrottle(ctx, c.reassignmentWork(plan.brokers, plan.Moves, rate))
	return err
}

// AlterTopics applies a plan, and returns the changes that it made, or nil if it made none. It changes the replicas first and
// waits for them, so that new partitions get the new replication factor and a higher min.insync.replicas stops no producer.
// It stops after a step that fails for any topic.
func (c *Client) AlterTopics(ctx context.Context, plan *AlterPlan, o ReassignOptions) (*AlterPlan, error) {
	var names []string
	for _, t := range plan.Topics {
		names = append(names, t.Topic)
	}
	if plan.options.Replicas > 0 {
		if err := c.checkIDs(ctx, plan.topicIDs); err != nil {
			return nil, err
		}
		if len(plan.Moves) == 0 && o.Throttle > 0 {
			o.notice("throttle: no new move starts, so no config is changed or restored; `gregor configs list` shows those of an interrupted command")
		}
		if err := c.Reassign(ctx, &ReassignmentPlan{Moves: plan.Moves, brokers: plan.brokers, topics: names}, o); err != nil {
			return nil, err
		}
	}
	var err error
	var extended map[string]bool
	if count := plan.options.Partitions; count > 0 {
		extended, err = c.addPartitions(ctx, plan, names, false)
		if err == nil {
			c.awaitMetadata(ctx, names[len(names)-1:], func(s *clusterState) bool { return len(s.partitions) >= count })
		}
	}
	configured := map[string]bool{}
	if err == nil {
		var accepted []*ConfigPlan
		accepted, err = c.sendConfigs(ctx, plan.configs, false)
		var last *ConfigPlan
		for _, p := range accepted {
			configured[p.Resource.Name] = true
			if p.Changed() > 0 {
				last = p
			}
		}
		if last != nil {
			c.awaitConfigs(ctx, last)
		}
	}
	done := &AlterPlan{Moves: plan.Moves, Warnings: plan.Warnings, Forecast: plan.Forecast}
	for _, t := range plan.Topics {
		if !extended[t.Topic] {
			t.Partitions = nil
		}
		if !configured[t.Topic] {
			t.Configs = nil
		}
		if t.Replicas != nil || t.Partitions != nil || t.Configs != nil {
			done.Topics = append(done.Topics, t)
		}
	}
	if done.Topics == nil {
		return nil, err
	}
	return done, err
}
