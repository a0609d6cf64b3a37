package api

import (
	"context"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// NewTopic returns the settings for auto-creating a topic. Internal topics have their own partition counts, replication
// factors and configs.
func NewTopic(c *config.Broker, img *metadata.Image, name string) controller.NewTopic {
	brokers := replicaHosts(img)
	switch name {
	case topic.ConsumerOffsets:
		return internalTopic(name, c.Int("offsets.topic.num.partitions"), c.InternalTopicFactor("offsets.topic.replication.factor", brokers),
			map[string]string{
				"cleanup.policy":   "compact",
				"compression.type": "producer",
				"segment.bytes":    strconv.Itoa(c.Int("offsets.topic.segment.bytes")),
			})
	case topic.TransactionState:
		return internalTopic(name, c.Int("transaction.state.log.num.partitions"), c.InternalTopicFactor("transaction.state.log.replication.factor", brokers),
			map[string]string{
				"cleanup.policy":                 "compact",
				"compression.type":               "uncompressed",
				"segment.bytes":                  strconv.Itoa(c.Int("transaction.state.log.segment.bytes")),
				"min.insync.replicas":            strconv.Itoa(c.InternalTopicFactor("transaction.state.log.min.isr", brokers)),
				"unclean.leader.election.enable": "false",
			})
	case topic.ShareGroupState: // its coordinator deletes the records that it no longer needs
		t := internalTopic(name, c.Int("share.coordinator.state.topic.num.partitions"), c.InternalTopicFactor("share.coordinator.state.topic.replication.factor", brokers),
			map[string]string{
				"cleanup.policy":      "delete",
				"compression.type":    "producer",
				"segment.bytes":       strconv.Itoa(c.Int("share.coordinator.state.topic.segment.bytes")),
				"min.insync.replicas": strconv.Itoa(c.InternalTopicFactor("share.coordinator.state.topic.min.isr", brokers)),
				"retention.ms":        "-1",
			})
		if c.Long("log.retention.bytes") >= 0 { // unlike Kafka, do not let that limit delete live state
			t.Configs["retention.bytes"] = new("-1")
		}
		return t
	case topic.RemoteLogMetadata:
		if tier := c.Tier(); tier != nil {
			return remoteLogTopic(c, tier.Metadata, brokers)
		}
	}
	return controller.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1}
}

// remoteLogTopic returns the settings of __remote_log_metadata.
func remoteLogTopic(c *config.Broker, m config.TierMetadata, brokers int) controller.NewTopic {
	t := internalTopic(topic.RemoteLogMetadata, m.Partitions, m.ReplicationFactor(brokers), map[string]string{
		"cleanup.policy":        "delete",
		"retention.ms":          strconv.FormatInt(m.RetentionMs, 10),
		"remote.storage.enable": "false",
		"min.insync.replicas":   strconv.Itoa(m.MinISR(brokers)),
	})
	// Unlike Kafka, do not let the broker's defaults delete live metadata.
	if c.Long("log.retention.bytes") >= 0 {
		t.Configs["retention.bytes"] = new("-1")
	}
	if c.Bool("unclean.leader.election.enable") {
		t.Configs["unclean.leader.election.enable"] = new("false")
	}
	return t
}

// internalTopic returns the settings of an internal topic.
func internalTopic(name string, partitions, replicas int, configs map[string]string) controller.NewTopic {
	t := controller.NewTopic{
		Name: name, Partitions: int32(partitions), ReplicationFactor: int16(replicas),
		Configs: make(map[string]*string, len(configs)),
	}
	for key, value := range configs {
		t.Configs[key] = &value
	}
	return t
}

// replicaHosts counts the brokers that can be assigned a new replica. Fenced brokers count, because they are expected back.
func replicaHosts(img *metadata.Image) int {
	return len(slices.DeleteFunc(img.Brokers(), (*metadata.Broker).Cordoned))
}

// autoCreate creates missing topics for a client and returns the number of partitions created. Errors are only logged,
// and the client then sees an unknown topic. It is not an error if another client has just created a topic. The wait
// for the controller is limited by rpc.ControllerWait.
func (s *Server) autoCreate(ctx context.Context, names []string) (partitions int) {
	slices.Sort(names)
	var topics []controller.NewTopic
	for _, name := range slices.Compact(names) {
		topics = append(topics, NewTopic(s.Config(), s.Metadata(), name))
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.ControllerWait(s.Mode.Clustered()))
	defer cancel()
	results, err := s.Controller.CreateTopics(ctx, topics, false)
	if err != nil && controller.KindOf(err) != controller.NotController { // heartbeats report a missing controller once, instead of at every client retry
		s.Logger.Warn("topics could not be created automatically", "topics", names, "err", err)
	}
	for _, r := range results {
		partitions += int(max(r.Partitions, 0))
		if r.Err != nil && controller.KindOf(r.Err) != controller.TopicAlreadyExists {
			s.Logger.Warn("topic could not be created automatically", "topic", r.Name, "err", r.Err)
		}
	}
	return partitions
}
