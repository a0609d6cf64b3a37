package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// CreateOptions describe new topics.
type CreateOptions struct {
	Partitions        int32 // -1 for the broker's default
	ReplicationFactor int16 // -1 for the broker's default
	Configs           map[string]string
	IfNotExists       bool // an existing topic is not an error
}

// A CreatedTopic is the result of creating one topic.
type CreatedTopic struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"` // Unknown if the topic existed or the user may not describe its configs
	Existed    bool   `json:"existed"`
}

// CreateTopics creates topics and returns them sorted by name. A topic that fails does not keep the others from being created.
func (c *Client) CreateTopics(ctx context.Context, o CreateOptions, names ...string) (created []CreatedTopic, _ error) {
	configs := map[string]*string{}
	for key, value := range o.Configs {
		configs[key] = &value
	}
	responses, err := c.adm().CreateTopics(ctx, o.Partitions, o.ReplicationFactor, configs, names...)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(responses)) {
		switch r := responses[name]; {
		case r.Err == nil:
			created = append(created, CreatedTopic{Topic: r.Topic, Partitions: r.NumPartitions})
		case o.IfNotExists && errors.Is(r.Err, kerr.TopicAlreadyExists):
			created = append(created, CreatedTopic{Topic: r.Topic, Partitions: Unknown, Existed: true})
		default:
			err = errors.Join(err, topicError(r.Topic, r.Err, r.ErrMessage))
		}
	}
	if i := slices.IndexFunc(created, func(t CreatedTopic) bool { return !t.Existed }); i >= 0 { // they are committed together
		c.awaitMetadata(ctx, []string{created[i].Topic}, func(s *clusterState) bool { return len(s.partitions) > 0 })
	}
	return created, err
}

// A Topic is the description of a topic.
type Topic struct {
	Name              string            `json:"name"`
	ID                string            `json:"id"`
	PartitionCount    int               `json:"partitionCount"`
	ReplicationFactor int               `json:"replicationFactor"`
	Configs           map[string]string `json:"configs,omitempty"` // only those set on the topic itself
	Partitions        []Partition       `json:"partitions"`
	Mirror            string            `json:"mirror,omitempty"` // of which it is a read-only copy; see DescribeOptions.Mirrors
}

// A Partition is the description of one partition of a topic.
type Partition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"` // -1 if the partition is offline
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Start       int64   `json:"start"` // log start offset, or Unknown
	End         int64   `json:"end"`   // high watermark, or Unknown
	Size        int64   `json:"size"`  // of the largest replica, in bytes, or Unknown

	Status PartitionStatus `json:"status"`
	Reason string          `json:"reason,omitempty"` // for StatusImpaired and StatusUnknown

	// Adding has the replicas that a reassignment is adding. They are in Replicas, and do not count for Status until they are in sync.
	Adding  []int32 `json:"addingReplicas,omitempty"`
	Offline []int32 `json:"offlineReplicas,omitempty"` // their broker or their log directory is offline
}

// Joining reports whether a replica is outside the ISR only because a reassignment has not finished copying it.
func (p *Partition) Joining(replica int32) bool {
	return slices.Contains(p.Adding, replica) && !slices.Contains(p.ISR, replica)
}

// IsOffline reports whether the broker or the log directory of a replica is offline.
func (p *Partition) IsOffline(replica int32) bool { return slices.Contains(p.Offline, replica) }

// offlineReplicas returns the replicas whose broker or log directory is offline.
func offlineReplicas(online map[int32]kgo.BrokerMetadata, replicas, reported []int32) (list []int32) {
	for _, id := range replicas {
		if _, ok := online[id]; !ok || slices.Contains(reported, id) {
			list = append(list, id)
		}
	}
	return list
}

// DescribeTopics describes the named topics, sorted by name. Without names it describes all except the internal ones.
// Offsets, sizes and configs that the brokers do not report are left out, so that an unhealthy topic can be described.
func (c *Client) DescribeTopics(ctx context.Context, names ...string) ([]Topic, error) {
	return c.DescribeTopicsWith(ctx, DescribeOptions{}, names...)
}

// DescribeOptions select what DescribeTopicsWith returns.
type DescribeOptions struct {
	Internal  bool // without names, include the internal topics
	Unhealthy bool // only partitions whose status is not StatusOK; implies Internal
	Mirrors   bool // set Topic.Mirror, if the user has Describe on the cluster
}

// DescribeTopicsWith is DescribeTopics with options.
func (c *Client) DescribeTopicsWith(ctx context.Context, o DescribeOptions, names ...string) (list []Topic, failures error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	m, err := topicMetadata(ctx, c.kafka, names...)
	if err != nil {
		return nil, err
	}
	m.Topics = slices.DeleteFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool {
		failure := topicFailure(&t)
		failures = errors.Join(failures, failure)
		return failure != nil || isInternal(&t) && len(names) == 0 && !o.Internal && !o.Unhealthy
	})
	if len(m.Topics) == 0 {
		return nil, failures
	}
	settings, err := c.topicSettings(ctx, stateOf(m).topicNames())
	if err != nil {
		return nil, err
	}
	var copies map[string]string
	if o.Mirrors {
		copies, _ = c.mirroredTopics(ctx) // the description is useful without them
	}
	reports, starts, sizes := c.surveyPartitions(ctx, m)
	online := brokersOf(m)
	for _, t := range m.Topics {
		described := Topic{Name: *t.Topic, ID: uuid.UUID(t.TopicID).String(), ReplicationFactor: reports.running.replicationFactor(&t), Configs: settings[*t.Topic].overrides}
		described.PartitionCount, described.Mirror = len(t.Partitions), copies[*t.Topic]
		for _, p := range t.Partitions {
			status, reason := reports.status(*t.Topic, &p, settings[*t.Topic].minISR)
			if o.Unhealthy && status == StatusOK {
				continue
			}
			id := topic.Partition{Topic: *t.Topic, Partition: p.Partition}
			described.Partitions = append(described.Partitions, Partition{
				Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
				Start: valueOrUnknown(starts, id), End: reports.end(*t.Topic, &p), Size: valueOrUnknown(sizes, id), Status: status, Reason: reason,
				Adding: reports.running[id].AddingReplicas, Offline: offlineReplicas(online, p.Replicas, p.OfflineReplicas),
			})
		}
		if !o.Unhealthy || len(described.Partitions) > 0 {
			list = append(list, described)
		}
	}
	return list, errors.Join(failures, ctx.Err())
}

// replicationFactor returns the lowest number of replicas of a topic's partitions, without those that the running
// moves are adding.
func (running runningMoves) replicationFactor(t *kmsg.MetadataResponseTopic) (fewest int) {
	for i, p := range t.Partitions {
		n := topic.ReplicationFactor(p.Replicas, running[topic.Partition{Topic: *t.Topic, Partition: p.Partition}].AddingReplicas)
		if i == 0 || n < fewest {
			fewest = n
		}
	}
	return fewest
}

// surveyPartitions returns what the brokers report in time about the partitions of m.
func (c *Client) surveyPartitions(ctx context.Context, m *kmsg.MetadataResponse) (_ serviceReports, starts, sizes map[topic.Partition]int64) {
	ctx, cancel := c.statusStep(ctx)
	defer cancel()
	s := stateOf(m)
	online, _ := s.withLeader()
	online = slices.DeleteFunc(online, func(p kadm.PartitionDetail) bool { return c.outage.brokers[p.Leader] != nil })
	var l dirListing
	var requests sync.WaitGroup
	requests.Go(func() { starts, _ = c.offsetsAt(ctx, online, EarliestTimestamp) })
	requests.Go(func() { l, _ = c.listDirs(ctx, s.brokerIDs(), s.partitionIDs()) })
	reports := c.askReplicas(ctx, s)
	requests.Wait()
	return reports, starts, l.partitionSizes()
}

type topicSettings struct {
	overrides map[string]string // the configs that are set on the topic itself
	minISR    int

	minISRIsDefault bool // no request and no file has set it, so it follows the number of replicas
}

// topicSettings returns the settings of those topics whose configs the user may describe.
func (c *Client) topicSettings(ctx context.Context, names []string) (map[string]topicSettings, error) {
	all := map[string]topicSettings{}
	for chunk := range slices.Chunk(names, resourcesPerRequest) {
		resources, err := c.adm().DescribeTopicConfigs(ctx, chunk...)
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, err
		}
		for _, r := range resources {
			settings := topicSettings{overrides: map[string]string{}}
			for _, config := range r.Configs {
				if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
					settings.overrides[config.Key] = config.MaybeValue()
				}
				if config.Key == "min.insync.replicas" {
					settings.minISR, _ = strconv.Atoi(config.MaybeValue())
					settings.minISRIsDefault = config.Source == kmsg.ConfigSourceDefaultConfig
				}
			}
			all[r.Name] = settings
		}
	}
	return all, nil
}

// listedOffset returns the offset of a partition from a ListOffsets result, or Unknown.
func listedOffset(offsets kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := offsets.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return Unknown
}
