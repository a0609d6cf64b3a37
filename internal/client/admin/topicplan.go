package admin

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A TopicOutline identifies a topic. Its ID tells it from an earlier or later topic of the same name.
type TopicOutline struct {
	Name              string
	ID                uuid.UUID // zero before Kafka 2.8
	Partitions        int
	ReplicationFactor int
}

// OutlineTopics returns the outlines of the named topics, sorted by name, from metadata that is not cached.
func (c *Client) OutlineTopics(ctx context.Context, names ...string) ([]TopicOutline, error) {
	if len(names) == 0 {
		return nil, nil
	}
	list, err := c.outline(ctx, names)
	if err == nil && len(list) == 0 {
		err = errors.New("the Metadata response does not list the requested topics")
	}
	return list, err
}

// OutlineAllTopics is OutlineTopics for all topics that the user may describe, including the internal ones.
func (c *Client) OutlineAllTopics(ctx context.Context) ([]TopicOutline, error) {
	return c.outline(ctx, nil)
}

func (c *Client) outline(ctx context.Context, names []string) (list []TopicOutline, _ error) {
	source, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	m, err := topicMetadata(ctx, source, names...)
	if err != nil {
		return nil, err
	}
	for _, t := range m.Topics {
		if err := topicFailure(&t); err != nil {
			return nil, err
		}
		list = append(list, TopicOutline{*t.Topic, t.TopicID, len(t.Partitions), runningMoves{}.replicationFactor(&t)})
	}
	return list, nil
}

// OutlineTopic is OutlineTopics for one topic.
func (c *Client) OutlineTopic(ctx context.Context, name string) (TopicOutline, error) {
	list, err := c.OutlineTopics(ctx, name)
	if err != nil {
		return TopicOutline{}, err
	}
	return list[0], nil
}

// TopicOverrides returns the configs that are set on each of the named topics itself. The value of a sensitive config is nil.
// It leaves out the throttles of reassignments, which are temporary.
func (c *Client) TopicOverrides(ctx context.Context, names ...string) (map[string]map[string]*string, error) {
	described, err := describeConfigs(ctx, c.kafka, topicResources(names), nil)
	if err != nil {
		return nil, err
	}
	all := make(map[string]map[string]*string, len(described))
	for r, entries := range described {
		all[r.Name] = map[string]*string{}
		for _, entry := range entries {
			if entry.Source == kmsg.ConfigSourceDynamicTopicConfig && !IsReplicaThrottle(entry.Name) {
				all[r.Name][entry.Name] = entry.Value
			}
		}
	}
	return all, nil
}

// IsReplicaThrottle reports whether a topic config lists the replicas that a reassignment throttles.
func IsReplicaThrottle(key string) bool {
	return key == leaderReplicasKey || key == followerReplicasKey
}

// ForgetTopic drops the metadata that the client has cached for a topic. A long-lived client calls it after it has
// created, extended or deleted the topic.
func (c *Client) ForgetTopic(name string) { c.kafka.PurgeTopicsFromClient(name) }

// A CreatePlan describes the topic that CreateTopics would create.
type CreatePlan struct {
	// Options have the broker's defaults in place of -1, if the user may describe the topic's configs.
	Options CreateOptions

	Sensitive map[string]bool // by the keys of Options.Configs
}

// PlanCreateTopic has the controller validate a new topic.
func (c *Client) PlanCreateTopic(ctx context.Context, o CreateOptions, name string) (*CreatePlan, error) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: o.Partitions, ReplicationFactor: o.ReplicationFactor}
	plan := &CreatePlan{Options: o, Sensitive: map[string]bool{}}
	for _, key := range slices.Sorted(maps.Keys(o.Configs)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(o.Configs[key])})
		plan.Sensitive[key] = config.MayBeSecret(config.ScopeTopic, key, o.Configs[key])
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.ValidateOnly = []kmsg.CreateTopicsRequestTopic{t}, true
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Topics {
		if err := responseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, topicError(name, err, "")
		}
		if r.NumPartitions > 0 && r.ReplicationFactor > 0 {
			plan.Options.Partitions, plan.Options.ReplicationFactor = r.NumPartitions, r.ReplicationFactor
		}
		for _, described := range r.Configs {
			if _, set := o.Configs[described.Name]; set {
				plan.Sensitive[described.Name] = described.IsSensitive
			}
		}
	}
	return plan, nil
}
