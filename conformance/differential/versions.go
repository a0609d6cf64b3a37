package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A probe is a request that is sent in each version that Kafka 4 serves.
type probe struct {
	name    string
	request kmsg.Request
}

// oldestVersions has the APIs whose first versions Kafka 4 has removed (KIP-896).
var oldestVersions = map[kmsg.Key]int16{
	kmsg.Produce: 3, kmsg.Fetch: 4, kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1, kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1,
	kmsg.OffsetForLeaderEpoch: 2, kmsg.DescribeConfigs: 1,
}

// inAllVersions returns the responses to the probes. Addresses and IDs differ between the brokers, so it shows only whether they are set.
func (s *target) inAllVersions(probes []probe) (results []string) {
	newest := map[int16]int16{}
	for _, api := range call[*kmsg.ApiVersionsResponse](s, 0, &kmsg.ApiVersionsRequest{}).ApiKeys {
		newest[api.ApiKey] = api.MaxVersion
	}
	for _, p := range probes {
		key := kmsg.Key(p.request.Key())
		for version := oldestVersions[key]; version <= min(newest[key.Int16()], p.request.MaxVersion()); version++ {
			response := call[kmsg.Response](s, version, p.request)
			maskIdentities(response)
			results = append(results, fmt.Sprintf("%s v%d %s: %s", key.Name(), version, p.name, s.render(response)))
		}
	}
	return results
}

// versions compares the common APIs of a single node, in their error cases too.
func versions(s *target) []string {
	missing := place{topic: s.name + "-missing", id: [16]byte{7}}
	probes := slices.Concat(
		partitionProbes("", place{s.name, s.topicID, 0}),
		partitionProbes("of a missing partition", place{s.name, s.topicID, partitions}),
		partitionProbes("of a missing topic", missing),
		s.errorProbes(),
		s.coordinatorProbes(),
	)
	return s.inAllVersions(probes)
}

// otherLeader compares what broker 1 says about partitions that broker 2 leads.
func otherLeader(s *target) (results []string) {
	name := s.name + "-elsewhere"
	targets := [][]int32{{2, 1}, {2}}
	id := s.createTopic(name, int32(len(targets)))
	await("broker 2 as the leader", func() bool {
		move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
			{Partition: 0, Replicas: targets[0]}, {Partition: 1, Replicas: targets[1]},
		}}}
		call[kmsg.Response](s, 0, move)
		call[kmsg.Response](s, 2, &kmsg.ElectLeadersRequest{TimeoutMillis: 60_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}}})
		described := call[*kmsg.MetadataResponse](s, 9, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).Topics[0].Partitions
		return len(described) == len(targets) && !slices.ContainsFunc(described, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader != 2 || len(p.ISR) != len(targets[p.Partition])
		})
	})
	time.Sleep(time.Second) // Kafka's replica manager applies a change after its metadata cache
	follower, stale := place{name, id, 0}, fetchOf(place{name, id, 0}, 0)
	stale.Topics[0].Partitions[0].CurrentLeaderEpoch = 0
	return s.inAllVersions(slices.Concat(
		partitionProbes("at a follower", follower),
		partitionProbes("at a former replica", place{name, id, 1}),
		[]probe{{"in an earlier leader epoch", stale}},
	))
}

// A place is a partition, with both names of its topic.
type place struct {
	topic     string
	id        [16]byte
	partition int32
}

func partitionProbes(name string, at place) []probe {
	topics := []kmsg.MetadataRequestTopic{{Topic: &at.topic}}
	epoch := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	epoch.Partition = at.partition
	return []probe{
		{name, produceOf(at, -1, oneRecord())},
		{name, fetchOf(at, 0)},
		{name + " (latest)", listOffsetsOf(at, -1)},
		{name + " (earliest)", listOffsetsOf(at, -2)},
		{name + " (by time)", listOffsetsOf(at, 0)},
		{name, &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: at.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{epoch}},
		}}},
		{name, &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: at.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: at.partition}}},
		}}},
		// Before version 4, a Metadata request cannot decline the creation of a topic. The suite turns that off.
		{name, &kmsg.MetadataRequest{Topics: topics}},
	}
}

func (s *target) errorProbes() []probe {
	at := place{s.name, s.topicID, 0}
	call[kmsg.Response](s, 9, produceOf(place{s.name, s.topicID, 1}, -1, batchOf(nil, &record.Producer{ID: 1 << 40, BaseSequence: 5})))
	corrupt := oneRecord()
	corrupt[len(corrupt)-1] ^= 1
	laterEpoch, diverging := fetchOf(at, 0), fetchOf(at, 1)
	laterEpoch.Topics[0].Partitions[0].CurrentLeaderEpoch = 5
	diverging.Topics[0].Partitions[0].LastFetchedEpoch = 5
	unknownSession := fetchOf(at, 0)
	unknownSession.SessionID, unknownSession.SessionEpoch = 12345, 3
	lookupInLaterEpoch := listOffsetsOf(at, -1)
	lookupInLaterEpoch.Topics[0].Partitions[0].CurrentLeaderEpoch = 5
	return []probe{
		{"with a wrong checksum", produceOf(at, 1, corrupt)},
		{"with invalid acks", produceOf(at, 2, oneRecord())},
		{"that is too large", produceOf(at, 1, batchOf(make([]byte, 2<<20), nil))},
		{"with a gap in the sequence", produceOf(place{s.name, s.topicID, 1}, -1, batchOf(nil, &record.Producer{ID: 1 << 40, BaseSequence: 9}))},
		{"out of range", fetchOf(at, 1000)},
		{"in a later leader epoch", laterEpoch},
		{"after a later leader epoch", diverging},
		{"in an unknown session", unknownSession},
		{"in a later leader epoch", lookupInLaterEpoch},
		{"after the last record", listOffsetsOf(at, 1<<60)},
		{"with two partitions", &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}, {Partition: 1}}},
		}}},
		{"that is rejected", &kmsg.UpdateFeaturesRequest{TimeoutMillis: 60_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "x", MaxVersionLevel: 1, UpgradeType: 1}}}},
		{"of an invalid name", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("a b")}}}},
		{"of an existing topic", &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: s.name, NumPartitions: 1, ReplicationFactor: 1}}}},
		{"of a missing topic", &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"missing"}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("missing")}}}},
		{"with fewer partitions", &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: s.name, Count: 1}}}},
		{"of a topic", &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.name, ConfigNames: []string{"cleanup.policy"}},
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "missing"},
		}}},
	}
}

func (s *target) coordinatorProbes() []probe {
	commit := func(generation int32, member string) *kmsg.OffsetCommitRequest {
		offsets := []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}, {Partition: partitions, LeaderEpoch: -1}}
		return &kmsg.OffsetCommitRequest{Group: s.name, Generation: generation, MemberID: member, RetentionTimeMillis: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: s.name, TopicID: s.topicID, Partitions: offsets}}}
	}
	fetchOffsets := func(group string) *kmsg.OffsetFetchRequest {
		return &kmsg.OffsetFetchRequest{
			Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: s.name, Partitions: []int32{0, 1}}},
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1,
				Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: s.name, TopicID: s.topicID, Partitions: []int32{0, 1}}}}},
		}
	}
	join := func(sessionMs int32, member string) *kmsg.JoinGroupRequest {
		return &kmsg.JoinGroupRequest{Group: s.name, SessionTimeoutMillis: sessionMs, RebalanceTimeoutMillis: 1000, MemberID: member,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
	}
	newProducer := &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1}
	await("a block of producer IDs", func() bool { return call[*kmsg.InitProducerIDResponse](s, 4, newProducer).ErrorCode == 0 })
	const unknown = "unknown"
	return []probe{
		{"of a group", &kmsg.FindCoordinatorRequest{CoordinatorKey: s.name, CoordinatorKeys: []string{s.name}}},
		{"without a member", commit(-1, "")},
		{"of an unknown member", commit(3, unknown)},
		{"of a group", fetchOffsets(s.name)},
		{"of an unknown group", fetchOffsets(unknown)},
		{"with a short session", join(1, "")},
		{"of an unknown member", join(30_000, unknown)},
		{"of an unknown member", &kmsg.SyncGroupRequest{Group: s.name, MemberID: unknown}},
		{"of an unknown member", &kmsg.HeartbeatRequest{Group: s.name, MemberID: unknown}},
		{"of an unknown member", &kmsg.LeaveGroupRequest{Group: s.name, MemberID: unknown, Members: []kmsg.LeaveGroupRequestMember{{MemberID: unknown}}}},
		{"of an empty and an unknown group", &kmsg.DescribeGroupsRequest{Groups: []string{s.name, unknown}}},
		{"of an unknown group", &kmsg.DeleteGroupsRequest{Groups: []string{unknown}}},
		{"without a transactional ID", newProducer},
		{"with a long timeout", &kmsg.InitProducerIDRequest{TransactionalID: &s.name, TransactionTimeoutMillis: 1 << 30, ProducerID: -1, ProducerEpoch: -1}},
		{"of an unknown producer", &kmsg.AddOffsetsToTxnRequest{TransactionalID: s.name, ProducerID: 1 << 40, Group: s.name}},
		{"of an unknown producer", &kmsg.EndTxnRequest{TransactionalID: s.name, ProducerID: 1 << 40}},
	}
}

func oneRecord() []byte { return batchOf([]byte("value"), nil) }

func batchOf(value []byte, producer *record.Producer) []byte {
	b := record.NewBuilder(record.BuilderOptions{Producer: producer})
	if err := b.Append(record.Record{Timestamp: time.Now().Truncate(24 * time.Hour).UnixMilli(), Value: value}); err != nil {
		panic(err)
	}
	return b.Build()
}

func produceOf(at place, acks int16, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: acks, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: at.topic, TopicID: at.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: at.partition, Records: batch}}},
	}}
}

func fetchOf(at place, offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.partition, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: at.topic, TopicID: at.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return request
}

func listOffsetsOf(at place, timestamp int64) *kmsg.ListOffsetsRequest {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = at.partition, timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: at.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return request
}
