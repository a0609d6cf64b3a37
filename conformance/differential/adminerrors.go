package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// adminErrors returns the codes and messages for everyday mistakes with topics, configs, quotas, features and reassignments.
func adminErrors(s *target) (results []string) {
	for _, list := range [][]probe{s.topicMistakes(), s.configMistakes(), quotaMistakes(), featureMistakes(), s.reassignmentMistakes()} {
		for _, p := range list {
			response := call[kmsg.Response](s, p.request.MaxVersion(), p.request)
			text := strings.ReplaceAll(firstError(reflect.ValueOf(response)), s.name, "T")
			results = append(results, fmt.Sprintf("%s %s: %s", kmsg.NameForKey(p.request.Key()), p.name, text))
		}
	}
	return results
}

// firstError returns the first error code in a response together with its message, or "".
func firstError(v reflect.Value) string {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && !code.IsZero() {
			message := v.FieldByName("ErrorMessage")
			if !message.IsValid() || message.IsNil() {
				return nameOf(int16(code.Int()))
			}
			return nameOf(int16(code.Int())) + " " + message.Elem().String()
		}
		for _, field := range v.Fields() {
			if text := firstError(field); text != "" {
				return text
			}
		}
	case reflect.Slice:
		for _, item := range v.Seq2() {
			if text := firstError(item); text != "" {
				return text
			}
		}
	}
	return ""
}

func (s *target) topicMistakes() []probe {
	type topic = kmsg.CreateTopicsRequestTopic
	create := func(topics ...topic) kmsg.Request {
		return &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, ValidateOnly: true, Topics: topics}
	}
	named := func(name string) topic { return topic{Topic: name, NumPartitions: 1, ReplicationFactor: 1} }
	sized := func(count int32, factor int16) kmsg.Request {
		return create(topic{Topic: "new", NumPartitions: count, ReplicationFactor: factor})
	}
	configured := func(key string, value *string) kmsg.Request {
		t := named("new")
		t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: value}}
		return create(t)
	}
	assigned := func(count int32, factor int16, first int32, replicas ...[]int32) kmsg.Request {
		t := topic{Topic: "new", NumPartitions: count, ReplicationFactor: factor}
		for i, list := range replicas {
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: first + int32(i), Replicas: list})
		}
		return create(t)
	}
	grow := func(name string, count int32, replicas ...[]int32) kmsg.Request {
		t := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}
		for _, list := range replicas {
			t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: list})
		}
		return &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{t}}
	}
	remove := func(topics ...kmsg.DeleteTopicsRequestTopic) kmsg.Request {
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: topics}
	}
	one := []int32{1}
	return []probe{
		{"that exists", create(named(s.name))},
		{"twice", create(named("new"), named("new"))},
		{"with a space", create(named("a b"))},
		{"without a name", create(named(""))},
		{"named .", create(named("."))},
		{"named ..", create(named(".."))},
		{"with a long name", create(named(strings.Repeat("x", 250)))},
		{"that collides", create(named("..consumer.offsets"))},
		{"of the metadata log", create(named("__cluster_metadata"))},
		{"without partitions", sized(0, 1)},
		{"without replicas", sized(1, 0)},
		{"with too many replicas", sized(1, 3)},
		{"with an unknown config", configured("bad_option", new("x"))},
		{"with a null config", configured("retention.ms", nil)},
		{"with an assignment and a count", assigned(1, -1, 0, one)},
		{"with an assignment and a factor", assigned(-1, 1, 0, one)},
		{"without partition 0", assigned(-1, -1, 1, one)},
		{"on an unknown broker", assigned(-1, -1, 0, []int32{9})},
		{"twice on a broker", assigned(-1, -1, 0, []int32{1, 1})},
		{"on no broker", assigned(-1, -1, 0, []int32{})},
		{"of a missing topic", grow("missing", 5)},
		{"with fewer", grow(s.name, 1)},
		{"with as many", grow(s.name, partitions)},
		{"with too few assignments", grow(s.name, partitions+2, one)},
		{"on an unknown broker", grow(s.name, partitions+1, []int32{9})},
		{"that is missing", remove(kmsg.DeleteTopicsRequestTopic{Topic: new("missing")})},
		{"with an unknown ID", remove(kmsg.DeleteTopicsRequestTopic{TopicID: [16]byte{7}})},
		{"twice", remove(kmsg.DeleteTopicsRequestTopic{Topic: &s.name}, kmsg.DeleteTopicsRequestTopic{Topic: &s.name})},
		{"with a name and an ID", remove(kmsg.DeleteTopicsRequestTopic{Topic: &s.name, TopicID: s.topicID})},
		{"without a name or an ID", remove(kmsg.DeleteTopicsRequestTopic{})},
	}
}

func (s *target) configMistakes() (probes []probe) {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	alter := func(name string, kind kmsg.ConfigResourceType, resource string, changes ...change) {
		probes = append(probes, probe{name, &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kind, ResourceName: resource, Configs: changes},
		}}})
	}
	set := func(kind kmsg.ConfigResourceType, resource string, settings ...string) {
		for _, setting := range settings {
			key, value, _ := strings.Cut(setting, "=")
			alter(fmt.Sprint(kind, " ", setting), kind, resource, change{Name: key, Value: &value})
		}
	}
	const topic = kmsg.ConfigResourceTypeTopic
	set(topic, s.name, "bad_option=x", "cleanup.policy=x", "compression.type=x", "retention.ms=x", "retention.ms=-5", "segment.bytes=1",
		"segment.bytes=x", "min.insync.replicas=0", "preallocate=x", "min.cleanable.dirty.ratio=2", "min.cleanable.dirty.ratio=x",
		"message.timestamp.type=x", "compression.gzip.level=99", "compression.zstd.level=99", "leader.replication.throttled.replicas=x")
	set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms=x", "node.id=5", "log.cleaner.threads=-1")
	set(kmsg.ConfigResourceTypeBroker, "1", "log.dirs=/x", "compression.type=x")
	set(kmsg.ConfigResourceTypeGroupConfig, "g", "bad_option=x", "share.auto.offset.reset=x", "consumer.session.timeout.ms=x")
	set(kmsg.ConfigResourceTypeClientMetrics, "m", "bad_option=x", "interval.ms=1")
	retention := change{Name: "retention.ms", Value: new("1")}
	alter("of a missing topic", topic, "missing", retention)
	alter("of a key twice", topic, s.name, retention, retention)
	alter("without a value", topic, s.name, change{Name: "retention.ms"})
	alter("appending to a number", topic, s.name, change{Name: "retention.ms", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("1")})
	alter("with contradicting lags", topic, s.name, change{Name: "min.compaction.lag.ms", Value: new("9")}, change{Name: "max.compaction.lag.ms", Value: new("1")})
	return append(probes, probe{"of a missing topic", &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: topic, ResourceName: "missing"}}}})
}

func quotaMistakes() []probe {
	alter := func(entity, key string, value float64) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity, Name: new("127.0.0.1")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
		}}}
	}
	return []probe{
		{"of an unknown entity type", alter("x", "producer_byte_rate", 1)},
		{"with an unknown key", alter("user", "x", 1)},
		{"with a key of another entity type", alter("ip", "producer_byte_rate", 1)},
		{"below 0", alter("user", "producer_byte_rate", -1)},
		{"with a fraction", alter("user", "producer_byte_rate", 1.5)},
		{"of an unknown entity type", &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "x", MatchType: 2}}}},
	}
}

func featureMistakes() []probe {
	const upgrade, safeDowngrade = 1, 2
	update := func(feature string, level int16, kind int8) kmsg.Request {
		return &kmsg.UpdateFeaturesRequest{TimeoutMillis: 60_000, ValidateOnly: true, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: feature, MaxVersionLevel: level, UpgradeType: kind},
		}}
	}
	return []probe{
		{"that is unknown", update("x", 1, upgrade)},
		{"above the highest level", update("group.version", 9, upgrade)},
		{"below 0", update("group.version", -1, safeDowngrade)},
		{"down without the flag", update("transaction.version", 1, upgrade)},
		{"with an unknown type", update("group.version", 1, 9)},
	}
}

func (s *target) reassignmentMistakes() []probe {
	move := func(topic string, partition int32, replicas []int32) kmsg.Request {
		request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}},
		}
		return request
	}
	elect := func(topic string, partition int32) kmsg.Request {
		return &kmsg.ElectLeadersRequest{TimeoutMillis: 60_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}}
	}
	return []probe{
		{"of a missing topic", move("missing", 0, []int32{1})},
		{"of a missing partition", move(s.name, 9, []int32{1})},
		{"to an unknown broker", move(s.name, 0, []int32{9})},
		{"twice to a broker", move(s.name, 0, []int32{1, 1})},
		{"to no broker", move(s.name, 0, []int32{})},
		{"cancelling nothing", move(s.name, 0, nil)},
		{"of a missing topic", elect("missing", 0)},
		{"of a missing partition", elect(s.name, 9)},
		{"that leads already", elect(s.name, 0)},
	}
}
