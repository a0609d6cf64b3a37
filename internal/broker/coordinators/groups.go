package coordinators

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// groupOptions returns the options of the group coordinator. It copies read-only keys; dynamic keys are read at each use.
func (cs *Set) groupOptions() group.Options {
	c := cs.opts.Settings.Now()
	return group.Options{
		Config: groupConfig(c),
		Log: &coordinatorLog{
			replicas: cs.opts.Replicas,
			timeout:  func() time.Duration { return cs.opts.Settings.Now().Milliseconds("offsets.commit.timeout.ms") },
			loadBuffer: func() int {
				return budget.LoadBufferBytes(cs.opts.Settings.Now(), "offsets.load.buffer.size", cs.opts.Pools.Heap())
			},
			loads: &cs.opts.Pools.CoordinatorLoads,
		},
		Partitions:    cs.partitionCount(topic.ConsumerOffsets),
		Metadata:      cs.opts.Quorum.Image,
		ShareSettings: cs.shareGroupSettings,
		ShareStates:   cs.ShareStates,
		Settings:      cs.groupSettings,
		Streams:       cs.streamsOptions(c),
		MaxBatch:      cs.maxMessageBytes(topic.ConsumerOffsets),
		Codec:         record.Codec(c.Int("offsets.topic.compression.codec")),
		OffsetsRetention: func() time.Duration {
			return min(time.Duration(cs.opts.Settings.Now().Long("offsets.retention.minutes")), config.Never/time.Minute) * time.Minute
		},
		KeepsUnread: func() bool { return !cs.opts.Settings.Now().IsSet("offsets.retention.minutes") },
		Memory:      cs.opts.Pools.State.Account(statebudget.Groups),
		LogRanges:   cs.readLogRanges,
		Random: func(partition int32) io.Reader {
			return cs.opts.Env.Random(fmt.Sprintf("members in partition %d", partition))
		},
		Holds:  cs.opts.Holds,
		Logger: cs.opts.Logger,
	}
}

// partitionCount returns a function that counts a topic's partitions. The count is 0 while the topic does not exist.
func (cs *Set) partitionCount(name string) func() int32 {
	return func() int32 {
		t := cs.opts.Quorum.Image().Topic(name)
		if t == nil {
			return 0
		}
		return int32(len(t.Partitions))
	}
}

// maxMessageBytes returns a function that reads the current max.message.bytes of a topic.
func (cs *Set) maxMessageBytes(name string) func() int {
	type parsed struct {
		config   *config.Broker
		override string // of the topic; empty if it has none
		value    int
	}
	var last atomic.Pointer[parsed] // every append of a coordinator needs the value
	return func() int {
		const key = "max.message.bytes"
		c, overrides, p := cs.opts.Settings.Now(), cs.opts.Quorum.Image().TopicConfigs(name), last.Load()
		if p == nil || p.config != c || p.override != overrides[key] {
			p = &parsed{c, overrides[key], c.TopicNamed(name, overrides).Int(key)}
			last.Store(p)
		}
		return p.value
	}
}

// groupSettings returns the current settings of a consumer group.
func (cs *Set) groupSettings(id string) group.Settings {
	c, own := cs.opts.Settings.Now(), cs.opts.Quorum.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return group.Settings{
		SessionTimeout:     c.GroupMilliseconds(own, "group.consumer.session.timeout.ms"),
		HeartbeatInterval:  c.GroupMilliseconds(own, "group.consumer.heartbeat.interval.ms"),
		AssignmentInterval: c.GroupMilliseconds(own, "group.consumer.assignment.interval.ms"),
	}
}

// shareGroupSettings returns the current settings of a share group's membership.
func (cs *Set) shareGroupSettings(id string) group.Settings {
	c, own := cs.opts.Settings.Now(), cs.opts.Quorum.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return group.Settings{
		SessionTimeout:     c.GroupMilliseconds(own, "group.share.session.timeout.ms"),
		HeartbeatInterval:  c.GroupMilliseconds(own, "group.share.heartbeat.interval.ms"),
		AssignmentInterval: c.GroupMilliseconds(own, "group.share.assignment.interval.ms"),
	}
}

func groupConfig(c *config.Broker) group.Config {
	policy := strings.ToLower(c.String("group.consumer.migration.policy"))
	return group.Config{
		MinSessionTimeout:     c.Milliseconds("group.min.session.timeout.ms"),
		MaxSessionTimeout:     c.Milliseconds("group.max.session.timeout.ms"),
		InitialRebalanceDelay: c.Milliseconds("group.initial.rebalance.delay.ms"),
		MaxSize:               c.Int("group.max.size"),
		OffsetMetadataMax:     c.Int("offset.metadata.max.bytes"),
		ExpiryInterval:        c.Milliseconds("offsets.retention.check.interval.ms"),
		MaxGroups:             c.Int("gregor.groups.max"),
		ConsumerMaxSize:       c.Int("group.consumer.max.size"),
		Assignors:             c.Assignors(),
		Upgrade:               policy == "upgrade" || policy == "bidirectional",
		Downgrade:             policy == "downgrade" || policy == "bidirectional",
		ShareMaxSize:          c.Int("group.share.max.size"),
		ShareRetryMax:         c.Milliseconds("group.share.initialize.retry.interval.ms"),
		PatternRefresh:        c.Milliseconds("group.consumer.regex.refresh.interval.ms"),
	}
}

func (cs *Set) streamsOptions(c *config.Broker) group.StreamsOptions {
	return group.StreamsOptions{MaxSize: c.Int("group.streams.max.size"), Settings: cs.streamsSettings, StoreDescriptions: c.StoresTopologyDescriptions()}
}

// streamsSettings returns the current settings of a streams group.
func (cs *Set) streamsSettings(id string) streams.Settings {
	c, own := cs.opts.Settings.Now(), cs.opts.Quorum.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return streams.Settings{
		SessionTimeout:        c.GroupMilliseconds(own, "group.streams.session.timeout.ms"),
		HeartbeatInterval:     c.GroupMilliseconds(own, "group.streams.heartbeat.interval.ms"),
		AssignmentInterval:    c.GroupMilliseconds(own, "group.streams.assignment.interval.ms"),
		InitialDelay:          c.GroupMilliseconds(own, "group.streams.initial.rebalance.delay.ms"),
		TaskOffsetInterval:    c.GroupMilliseconds(own, "group.streams.task.offset.interval.ms"),
		AcceptableRecoveryLag: c.GroupLong(own, "group.streams.acceptable.recovery.lag"),
		Standbys:              int(c.GroupLong(own, "group.streams.num.standby.replicas")),
		RackTags:              c.GroupList(own, "group.streams.rack.aware.assignment.tags"),
	}
}
