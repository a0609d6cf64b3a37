package released

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// facts are lines that start with their kind and subject, such as "record codecs-0".
type facts []string

func (f *facts) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

// Observe returns the stored state that the cluster serves, as sorted lines. It omits what a restart may change, such as
// leaders, and what a release may change, such as default configs.
func (c *Client) Observe() []string {
	var f facts
	c.observeTopics(&f)
	c.observeConfigs(&f, "cluster", kmsg.ConfigResourceTypeBroker, "", kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	c.observeConfigs(&f, "broker 1", kmsg.ConfigResourceTypeBroker, "1", kmsg.ConfigSourceDynamicBrokerConfig)
	c.observeGroups(&f)
	if c.set.Format >= 2 {
		c.observeQuorum(&f)
		c.observeTransactions(&f)
		c.observeAccess(&f)
	}
	if c.set.Format >= 3 {
		c.observeConfigs(&f, "group "+shareGroup, kmsg.ConfigResourceTypeGroupConfig, shareGroup, kmsg.ConfigSourceGroupConfig)
		c.observeConfigs(&f, "client-metrics "+subscription, kmsg.ConfigResourceTypeClientMetrics, subscription, kmsg.ConfigSourceClientMetricsConfig)
	}
	if c.set.Format >= 4 {
		c.observeSchemas(&f)
		c.observeMirrors(&f)
		c.observeKept(&f)
	}
	if c.set.Format >= 5 {
		c.observeHolds(&f)
	}
	slices.Sort(f)
	return f
}

// text formats an optional string.
func text(s *string) string {
	if s == nil {
		return "null"
	}
	return strconv.Quote(*s)
}

// content formats a key or a value, and distinguishes null from empty.
func content(b []byte) string {
	if b == nil {
		return "null"
	}
	return strconv.Quote(string(b))
}

func (c *Client) observeTopics(f *facts) {
	metadata := call[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{})
	f.add("cluster id=%s", text(metadata.ClusterID))
	for _, t := range metadata.Topics {
		name := *t.Topic
		if strings.HasPrefix(name, "__") || name == schemasTopic {
			continue // their contents are observed as groups, transactions, schemas and tiered records
		}
		f.add("topic %s id=%x partitions=%d", name, t.TopicID, len(t.Partitions))
		c.observeConfigs(f, "topic "+name, kmsg.ConfigResourceTypeTopic, name, kmsg.ConfigSourceDynamicTopicConfig)
		for _, p := range t.Partitions {
			f.add("replicas %s-%d %v", name, p.Partition, p.Replicas)
			c.observePartition(f, name, p.Partition)
		}
	}
}

func (c *Client) observePartition(f *facts, topic string, partition int32) {
	name := fmt.Sprintf("%s-%d", topic, partition)
	f.add("offsets %s start=%d stable=%d end=%d", name, c.listOffset(topic, partition, earliest, uncommitted),
		c.listOffset(topic, partition, latest, committed), c.listOffset(topic, partition, latest, uncommitted))
	records, corrupt := c.read(topic, partition, uncommitted)
	for _, r := range records {
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, h.Key+"="+content(h.Value))
		}
		f.add("record %s %03d epoch=%d time=%d/%d codec=%d producer=%d/%d transactional=%t control=%t key=%s value=%s headers=%v",
			name, r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), r.Attrs.CompressionType(),
			r.ProducerID, r.ProducerEpoch, r.Attrs.IsTransactional(), r.Attrs.IsControl(), content(r.Key), content(r.Value), headers)
	}
	for _, offset := range corrupt {
		f.add("corrupt %s %03d", name, offset)
	}
	if len(records) > 0 && topic != CorruptTopic {
		middle := records[len(records)/2].Timestamp.UnixMilli()
		f.add("lookup %s time=%d offset=%d newest=%d", name, middle, c.listOffset(topic, partition, middle, uncommitted),
			c.listOffset(topic, partition, maxTimestamp, uncommitted))
	}
	records, corrupt = c.read(topic, partition, committed)
	var visible []int64
	for _, r := range records {
		if !r.Attrs.IsControl() {
			visible = append(visible, r.Offset)
		}
	}
	f.add("read_committed %s %v corrupt=%v", name, visible, corrupt)
	if topic == TieredTopic {
		f.add("tier %s last=%d", name, c.listOffset(topic, partition, latestTiered, uncommitted))
	}
	for _, p := range c.producers(topic, partition) {
		f.add("producer %s %d/%d sequence=%d time=%d open=%d", name, p.ProducerID, p.ProducerEpoch, p.LastSequence, p.LastTimestamp, p.CurrentTxnStartOffset)
	}
}

func (c *Client) producers(topic string, partition int32) []kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}}
	return call[*kmsg.DescribeProducersResponse](c, req).Topics[0].Partitions[0].ActiveProducers
}

func (c *Client) observeConfigs(f *facts, subject string, kind kmsg.ConfigResourceType, name string, source kmsg.ConfigSource) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
	for _, config := range call[*kmsg.DescribeConfigsResponse](c, req).Resources[0].Configs {
		if config.Source == source {
			f.add("config %s %s=%s", subject, config.Name, text(config.Value))
		}
	}
}

func (c *Client) observeGroups(f *facts) {
	for _, g := range call[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{}).Groups {
		kind := strings.ToLower(g.GroupType)
		f.add("group %s type=%s protocol=%q state=%s", g.Group, kind, g.ProtocolType, g.GroupState)
		switch kind {
		case "share":
			c.observeShareGroup(f, g.Group)
			continue
		case "streams":
			c.observeStreamsGroup(f, g.Group)
		case "consumer":
			c.observeConsumerGroup(f, g.Group)
		default:
			for _, m := range c.describeClassic(g.Group).Members {
				f.add("member %s %s instance=%s metadata=%q assignment=%q", g.Group, m.MemberID, text(m.InstanceID), m.ProtocolMetadata, m.MemberAssignment)
			}
		}
		c.await("fetching the offsets of "+g.Group, func() error {
			offsets, err := c.admin.FetchOffsets(c.ctx, g.Group)
			if err != nil {
				return err
			}
			c.must(offsets.Error())
			for _, o := range offsets.Sorted() {
				f.add("commit %s %s-%d offset=%d epoch=%d metadata=%q", g.Group, o.Topic, o.Partition, o.At, o.LeaderEpoch, o.Metadata)
			}
			return nil
		})
	}
}

func (c *Client) describeClassic(group string) kmsg.DescribeGroupsResponseGroup {
	return call[*kmsg.DescribeGroupsResponse](c, &kmsg.DescribeGroupsRequest{Groups: []string{group}}).Groups[0]
}

func (c *Client) describeConsumer(group string) kmsg.ConsumerGroupDescribeResponseGroup {
	return call[*kmsg.ConsumerGroupDescribeResponse](c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}).Groups[0]
}

func (c *Client) describeStreams(group string) kmsg.StreamsGroupDescribeResponseGroup {
	return callCoordinator[*kmsg.StreamsGroupDescribeResponse](c, group, &kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).Groups[0]
}

func (c *Client) observeConsumerGroup(f *facts, group string) {
	g := c.describeConsumer(group)
	f.add("epochs %s group=%d assignment=%d", group, g.Epoch, g.AssignmentEpoch)
	for _, m := range g.Members {
		f.add("member %s %s epoch=%d topics=%v", group, m.MemberID, m.MemberEpoch, m.SubscribedTopics)
		for _, t := range m.Assignment.TopicPartitions {
			f.add("assignment %s %s %s %v", group, m.MemberID, t.Topic, slices.Sorted(slices.Values(t.Partitions)))
		}
	}
}

func (c *Client) observeShareGroup(f *facts, group string) {
	g := callCoordinator[*kmsg.ShareGroupDescribeResponse](c, group, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}).Groups[0]
	for _, m := range g.Members {
		f.add("member %s %s epoch=%d topics=%v", group, m.MemberID, m.MemberEpoch, m.SubscribedTopicNames)
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	for _, t := range callCoordinator[*kmsg.DescribeShareGroupOffsetsResponse](c, group, req).Groups[0].Topics {
		for _, p := range t.Partitions {
			f.add("share %s %s-%d start=%d lag=%d", group, t.Topic, p.Partition, p.StartOffset, c.withoutMargins(p.Lag))
		}
	}
}

func (c *Client) observeStreamsGroup(f *facts, group string) {
	g := c.describeStreams(group)
	f.add("epochs %s group=%d assignment=%d", group, g.Epoch, g.AssignmentEpoch)
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			f.add("subtopology %s %s epoch=%d sources=%v", group, s.SubtopologyID, g.Topology.Epoch, s.SourceTopics)
			for _, t := range s.StateChangelogTopics {
				f.add("changelog %s %s %s", group, s.SubtopologyID, t.Topic)
			}
		}
	}
	for _, m := range g.Members {
		f.add("member %s %s epoch=%d process=%s", group, m.MemberID, m.MemberEpoch, m.ProcessID)
		for _, t := range m.Assignment.ActiveTasks {
			f.add("assignment %s %s %s %v", group, m.MemberID, t.SubtopologyID, slices.Sorted(slices.Values(t.Partitions)))
		}
	}
}

func (c *Client) observeQuorum(f *facts) {
	versions := &kmsg.ApiVersionsRequest{ClientSoftwareName: "released", ClientSoftwareVersion: "1"}
	for _, feature := range call[*kmsg.ApiVersionsResponse](c, versions).FinalizedFeatures {
		f.add("feature %s=%d", feature.Name, feature.MaxVersionLevel)
	}
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
	for _, voter := range call[*kmsg.DescribeQuorumResponse](c, req).Topics[0].Partitions[0].CurrentVoters {
		f.add("voter %d", voter.ReplicaID)
	}
}

func (c *Client) describeTransaction(id string) kmsg.DescribeTransactionsResponseTransactionState {
	return call[*kmsg.DescribeTransactionsResponse](c, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).TransactionStates[0]
}

func (c *Client) observeTransactions(f *facts) {
	for _, listed := range call[*kmsg.ListTransactionsResponse](c, kmsg.NewPtrListTransactionsRequest()).TransactionStates {
		t := c.describeTransaction(listed.TransactionalID)
		f.add("transaction %s %s producer=%d/%d timeout=%d", t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch, t.TimeoutMillis)
		for _, topic := range t.Topics {
			f.add("transaction %s has %s %v since %d", t.TransactionalID, topic.Topic, slices.Sorted(slices.Values(topic.Partitions)), t.StartTimestamp)
		}
	}
}

func (c *Client) observeTokens(f *facts) {
	for _, t := range c.tokens() {
		f.add("token %s owner=%s issued=%d expires=%d max=%d hmac=%x", t.TokenID, t.PrincipalName, t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp, t.HMAC)
	}
}

func (c *Client) observeAccess(f *facts) {
	for _, u := range call[*kmsg.DescribeUserSCRAMCredentialsResponse](c, &kmsg.DescribeUserSCRAMCredentialsRequest{}).Results {
		for _, credential := range u.CredentialInfos {
			f.add("user %s mechanism=%d iterations=%d", u.User, credential.Mechanism, credential.Iterations)
		}
		if u.User == user { // only an authenticated client can list tokens
			c.observeTokens(f)
		}
	}
	all := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	for _, r := range call[*kmsg.DescribeACLsResponse](c, all).Resources {
		for _, a := range r.ACLs {
			f.add("acl %s %s %d %d on %d %d %s", a.Principal, a.Host, a.PermissionType, a.Operation, r.ResourceType, r.ResourcePatternType, r.ResourceName)
		}
	}
	for _, entry := range call[*kmsg.DescribeClientQuotasResponse](c, &kmsg.DescribeClientQuotasRequest{}).Entries {
		var entity []string
		for _, e := range entry.Entity {
			entity = append(entity, e.Type+"="+text(e.Name))
		}
		slices.Sort(entity)
		for _, v := range entry.Values {
			f.add("quota %v %s=%v", entity, v.Key, v.Value)
		}
	}
}
