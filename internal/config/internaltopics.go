package config

import (
	"cmp"
	"maps"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An InternalTopic describes a topic in which the brokers store their own state.
type InternalTopic struct {
	Name  string
	Holds string // for messages

	// The broker keys that apply when the topic is created. MinISRKey is "" if the topic follows min.insync.replicas.
	PartitionsKey, FactorKey, MinISRKey string
	segmentBytesKey                     string

	created map[string]string // the fixed configs with which Kafka creates the topic
	needs   []requirement     // in addition to commonNeeds
}

// InternalTopics lists the internal topics, sorted by name. It must not be modified.
var InternalTopics = []*InternalTopic{
	{
		Name: topic.ConsumerOffsets, Holds: "the offsets and members of groups",
		PartitionsKey: "offsets.topic.num.partitions", FactorKey: "offsets.topic.replication.factor",
		segmentBytesKey: "offsets.topic.segment.bytes",
		created:         map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
		needs:           []requirement{onlyCompacted, lastRecordWins},
	},
	{
		Name: topic.RemoteLogMetadata, Holds: "the state of tiered storage",
		PartitionsKey: "rlmm.config.remote.log.metadata.topic.num.partitions",
		FactorKey:     "rlmm.config.remote.log.metadata.topic.replication.factor",
		MinISRKey:     "rlmm.config.remote.log.metadata.topic.min.isr",
		created:       map[string]string{"cleanup.policy": "delete", tieredKey: "false"},
		needs:         []requirement{neverCompacted, noTimeLimit, noSizeLimit, cleanElections, syncedAppends},
	},
	{
		Name: topic.ShareGroupState, Holds: "the state of share groups", // its coordinator deletes obsolete records
		PartitionsKey: "share.coordinator.state.topic.num.partitions", FactorKey: "share.coordinator.state.topic.replication.factor",
		MinISRKey: "share.coordinator.state.topic.min.isr", segmentBytesKey: "share.coordinator.state.topic.segment.bytes",
		created: map[string]string{"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1"},
		needs:   []requirement{neverCompacted, noTimeLimit, noSizeLimit},
	},
	{
		Name: topic.TransactionState, Holds: "the state of transactions",
		PartitionsKey: "transaction.state.log.num.partitions", FactorKey: "transaction.state.log.replication.factor",
		MinISRKey: "transaction.state.log.min.isr", segmentBytesKey: "transaction.state.log.segment.bytes",
		created: map[string]string{"cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": "false"},
		needs:   []requirement{onlyCompacted, lastRecordWins, cleanElections},
	},
}

// InternalTopicNamed returns the entry of InternalTopics with that name, or nil.
func InternalTopicNamed(name string) *InternalTopic {
	for _, t := range InternalTopics {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// A TopicSpec holds the settings with which a topic is created.
type TopicSpec struct {
	Partitions, ReplicationFactor int
	Configs                       map[string]string
}

// NewInternalTopic returns the settings for creating an internal topic in a cluster with that many brokers.
func (b *Broker) NewInternalTopic(t *InternalTopic, brokers int) (spec TopicSpec) {
	if t.Name == topic.RemoteLogMetadata {
		spec = b.tierMetadata().NewTopic(brokers)
	} else {
		spec = TopicSpec{1, cmp.Or(b.InFile(t.FactorKey), DefaultFactor(brokers)), maps.Clone(t.created)}
		if t.PartitionsKey != "" {
			spec.Partitions, spec.Configs["segment.bytes"] = b.Int(t.PartitionsKey), strconv.Itoa(b.Int(t.segmentBytesKey))
		}
		if t.MinISRKey != "" {
			minISR := cmp.Or(b.InFile(t.MinISRKey), DefaultMinISR(spec.ReplicationFactor))
			spec.Configs["min.insync.replicas"] = strconv.Itoa(minISR)
		}
	}
	maps.Copy(spec.Configs, b.MissingOverrides(t.Name, spec.Configs))
	return spec
}

// NewTopic returns the settings of __remote_log_metadata that do not depend on a broker's defaults.
func (m TierMetadata) NewTopic(brokers int) TopicSpec {
	configs := maps.Clone(InternalTopicNamed(topic.RemoteLogMetadata).created)
	configs["retention.ms"] = strconv.FormatInt(m.RetentionMs, 10)
	configs["min.insync.replicas"] = strconv.Itoa(m.MinISR(brokers))
	return TopicSpec{m.Partitions, m.ReplicationFactor(brokers), configs}
}

func (b *Broker) tierMetadata() TierMetadata {
	if b.tier == nil {
		return defaultTierMetadata()
	}
	return b.tier.Metadata
}
