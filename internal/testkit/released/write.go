package released

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The topics that the generator and the tests treat specially.
const (
	// CorruptTopic has one replica per partition, on node 1. The generator corrupts a batch of partition 0. From format 2
	// on, it also removes a segment of partition 1, and corrupts the first marker of partition 2.
	CorruptTopic = "corrupt"
	// TieredTopic has records that are only in the tier.
	TieredTopic = "tiered"
	// SkippedPartition is a directory of node 1 that belongs to no topic, from format 2 on.
	SkippedPartition = "unknown-0"
)

const (
	codecsTopic     = "codecs"
	idempotentTopic = "idempotent"
	ledgerTopic     = "ledger"
	queueTopic      = "queue"

	classicGroup    = "classic"
	consumerGroup   = "consumer"
	shareGroup      = "share"
	streamsGroup    = "streams"
	pendingGroup    = "pending" // has an offset in the open transaction
	memberID        = "AAAAAAAAAAAAAAAAAAAABw"
	openTransaction = "open"
	subscription    = "subscription"

	user     = "alice"
	password = "pencil"

	idempotentBatches = 3
	smallSegments     = "internal.segment.bytes=1024"
)

// Write stores the data that precedes the generator's restart.
func (c *Client) Write() {
	c.createTopic(codecsTopic, 2, smallSegments, "retention.ms=-1")
	c.writeCodecs(codecsTopic)

	c.createTopic("trimmed", 1, smallSegments, "message.timestamp.type=LogAppendTime", "compression.type=lz4")
	c.produceEach(c.kafka, "trimmed", 0, 20)
	c.deleteRecords("trimmed", 13)

	c.createTopic("compacted", 1, smallSegments, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "gregor.compaction.strategy=timestamp")
	c.writeCompacted("compacted")

	for _, topic := range []string{"deleted", "recreated"} {
		c.createTopic(topic, 1)
		c.produceEach(c.kafka, topic, 0, 3)
		_, err := c.admin.DeleteTopic(c.ctx, topic)
		c.must(err)
	}
	c.createTopic("recreated", 1)
	call[*kmsg.CreatePartitionsResponse](c, &kmsg.CreatePartitionsRequest{TimeoutMillis: 30000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "recreated", Count: 2}}})

	c.writeCorruptible()
	c.setConfig(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1209600000")
	c.setConfig(kmsg.ConfigResourceTypeBroker, "1", "message.max.bytes", "2000000")
	if c.set.Format >= 2 {
		c.writeAccess()
		c.writeToken()
	}
	if c.set.Format >= 3 {
		c.writeTiered()
	}
	if c.set.Format >= 4 {
		c.writeSchemas()
	}
	if c.set.Format >= 5 {
		c.writeAfterPowerLoss()
	}
}

// WriteAfterRestart stores the remaining data. It is in a later leader epoch, and after the last clean shutdown.
func (c *Client) WriteAfterRestart() {
	c.writeCodecs(codecsTopic)
	c.produceEach(c.kafka, "recreated", 1, 2)
	c.setConfig(kmsg.ConfigResourceTypeTopic, codecsTopic, "max.message.bytes", "500000")

	c.createTopic(idempotentTopic, 1)
	producer := call[*kmsg.InitProducerIDResponse](c, kmsg.NewPtrInitProducerIDRequest())
	for sequence := range int32(idempotentBatches) {
		c.produceSequence(producer.ProducerID, sequence)
	}

	c.writeClassicGroups()
	if c.set.Format >= 2 {
		c.writeTransactions()
		c.writeConsumerGroup()
	}
	if c.set.Format >= 3 {
		c.writeShareGroup()
		c.writeStreamsGroup()
		c.setConfig(kmsg.ConfigResourceTypeClientMetrics, subscription, "interval.ms", "600000")
		c.produceEach(c.kafka, TieredTopic, 0, 3)
		c.commit("archive", TieredTopic, 0, 17)
		c.awaitTiered()
	}
}

func (c *Client) createTopic(name string, partitions int32, configs ...string) {
	c.create(kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: int16(c.set.Nodes)}, configs...)
}

func (c *Client) create(t kmsg.CreateTopicsRequestTopic, configs ...string) {
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	call[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{TimeoutMillis: 30000, Topics: []kmsg.CreateTopicsRequestTopic{t}})
	c.describe(t.Topic)
}

func (c *Client) setConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	call[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
}

func (c *Client) deleteRecords(topic string, before int64) {
	call[*kmsg.DeleteRecordsResponse](c, &kmsg.DeleteRecordsRequest{TimeoutMillis: 30000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}},
	}}})
}

func (c *Client) produce(kafka *kgo.Client, records ...*kgo.Record) {
	c.must(kafka.ProduceSync(c.ctx, records...).FirstErr())
}

// padding makes values compressible, and fills small segments quickly.
const padding = "................................................................................"

// produceEach writes records with distinct keys, each in its own batch.
func (c *Client) produceEach(kafka *kgo.Client, topic string, partition int32, count int) {
	for i := range count {
		c.produce(kafka, &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, "key", i), Value: fmt.Append(nil, topic, i, padding)})
	}
}

func (c *Client) writeCodecs(topic string) {
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		kafka := c.open(kgo.ProducerBatchCompression(codec), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(50*time.Millisecond))
		for partition := range int32(2) {
			c.produce(kafka,
				&kgo.Record{Topic: topic, Partition: partition, Value: []byte(padding + padding), Timestamp: time.Now().Add(-time.Hour)},
				&kgo.Record{Topic: topic, Partition: partition, Key: []byte{}, Value: []byte{0, 0xff}, Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h"}}},
				&kgo.Record{Topic: topic, Partition: partition, Key: []byte("null")})
		}
		kafka.Close()
	}
}

// writeCompacted overwrites and deletes keys, and waits until compaction has nothing left to remove.
func (c *Client) writeCompacted(topic string) {
	const keys = 12
	for range 3 {
		c.produceEach(c.kafka, topic, 0, 4)
	}
	c.produce(c.kafka, &kgo.Record{Topic: topic, Key: []byte("key0")})
	for i := 4; i < keys; i++ {
		c.produce(c.kafka, &kgo.Record{Topic: topic, Key: fmt.Append(nil, "key", i), Value: []byte(strings.Repeat("-", 300))})
	}
	c.produce(c.kafka, &kgo.Record{Topic: topic, Key: []byte("last"), Value: []byte(padding)})
	c.await("compaction", func() error {
		if records, _ := c.read(topic, 0, uncommitted); len(records) != keys+1 {
			return fmt.Errorf("%d records are left, want %d", len(records), keys+1)
		}
		return nil
	})
}

// createOnFirstNode creates a topic with small segments, whose only replicas are on node 1.
func (c *Client) createOnFirstNode(name string, partitions int32) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for partition := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: partition, Replicas: []int32{1}})
	}
	c.create(t, smallSegments, "min.insync.replicas=1")
}

func (c *Client) writeCorruptible() {
	c.createOnFirstNode(CorruptTopic, 3)
	plain := c.open(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer plain.Close()
	c.produceEach(plain, CorruptTopic, 0, 16)
	c.produceEach(plain, CorruptTopic, 1, 20)
	if c.set.Format >= 2 {
		c.transact("undecided", kgo.TryCommit, CorruptTopic, 2)
	}
	c.produceEach(plain, CorruptTopic, 2, 10)
}

// produceSequence writes one batch of an idempotent producer, and returns its offset.
func (c *Client) produceSequence(producer int64, sequence int32) int64 {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: producer, BaseSequence: sequence}})
	c.must(b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: fmt.Append(nil, "sequence", sequence)}))
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: idempotentTopic, TopicID: c.describe(idempotentTopic).TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
	}}}
	return callLeader[*kmsg.ProduceResponse](c, idempotentTopic, 0, req).Topics[0].Partitions[0].BaseOffset
}

// begin starts a transaction with two records in each of the partitions. The caller closes the client.
func (c *Client) begin(id, topic string, partitions ...int32) *kgo.Client {
	kafka := c.open(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	c.must(kafka.BeginTransaction())
	for _, partition := range partitions {
		c.produceEach(kafka, topic, partition, 2)
	}
	return kafka
}

func (c *Client) transact(id string, end kgo.TransactionEndTry, topic string, partitions ...int32) {
	kafka := c.begin(id, topic, partitions...)
	defer kafka.Close()
	c.must(kafka.EndTransaction(c.ctx, end))
	c.awaitMarkers(id)
}

func (c *Client) awaitMarkers(id string) {
	c.await("ending transaction "+id, func() error {
		if state := c.describeTransaction(id).State; !strings.HasPrefix(state, "Complete") {
			return errors.New("its state is " + state)
		}
		return nil
	})
}

func (c *Client) writeTransactions() {
	c.createTopic(ledgerTopic, 2, smallSegments)
	c.setConfig(kmsg.ConfigResourceTypeTopic, "__transaction_state", "internal.segment.bytes", "2048")
	for range 3 {
		c.transact("committed", kgo.TryCommit, ledgerTopic, 0, 1)
		c.transact("aborted", kgo.TryAbort, ledgerTopic, 0, 1)
	}
	kafka := c.begin(openTransaction, ledgerTopic, 0)
	defer kafka.Close()
	id, epoch, err := kafka.ProducerID(c.ctx)
	c.must(err)
	call[*kmsg.AddOffsetsToTxnResponse](c, &kmsg.AddOffsetsToTxnRequest{TransactionalID: openTransaction, ProducerID: id, ProducerEpoch: epoch, Group: pendingGroup})
	call[*kmsg.TxnOffsetCommitResponse](c, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: openTransaction, Group: pendingGroup, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: codecsTopic, TopicID: c.describe(codecsTopic).TopicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}},
		}},
	})
	c.transact("committed", kgo.TryCommit, ledgerTopic, 0, 1) // past the last stable offset of partition 0
}

func (c *Client) writeTiered() {
	c.createTopic(TieredTopic, 2, smallSegments, "remote.storage.enable=true", "retention.ms=-1", "local.retention.ms=1000")
	c.writeCodecs(TieredTopic)
	c.transact("tiered", kgo.TryAbort, TieredTopic, 0, 1)
	c.transact("tiered", kgo.TryCommit, TieredTopic, 0, 1)
	c.awaitTiered()
	c.deleteRecords(TieredTopic, 4)
}

// awaitTiered waits until all records of TieredTopic are uploaded, and the leaders have deleted their local copies.
func (c *Client) awaitTiered() {
	for partition := range int32(2) {
		c.await("tiering", func() error {
			if local, end := c.listOffset(TieredTopic, partition, earliestLocal, uncommitted), c.listOffset(TieredTopic, partition, latest, uncommitted); local < end {
				return fmt.Errorf("partition %d has the local offsets %d to %d", partition, local, end)
			}
			return nil
		})
	}
}

func (c *Client) writeAccess() {
	users, err := c.admin.AlterUserSCRAMs(c.ctx, nil, []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password},
		{User: "bob", Mechanism: kadm.ScramSha512, Iterations: 4100, Password: password},
		{User: "removed", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password},
	})
	c.must(errors.Join(err, users.Error()))
	call[*kmsg.AlterUserSCRAMCredentialsResponse](c, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "removed", Mechanism: int8(kadm.ScramSha256)}},
	})

	acl := func(principal string, permission kmsg.ACLPermissionType, pattern kmsg.ACLResourcePatternType, topic string) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: pattern,
			Principal: "User:" + principal, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: permission,
		}
	}
	call[*kmsg.CreateACLsResponse](c, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		acl(user, kmsg.ACLPermissionTypeAllow, kmsg.ACLResourcePatternTypePrefixed, "co"),
		acl(user, kmsg.ACLPermissionTypeDeny, kmsg.ACLResourcePatternTypeLiteral, CorruptTopic),
		acl("bob", kmsg.ACLPermissionTypeAllow, kmsg.ACLResourcePatternTypeLiteral, "trimmed"),
		acl("removed", kmsg.ACLPermissionTypeAllow, kmsg.ACLResourcePatternTypeLiteral, "*"),
	}})
	call[*kmsg.DeleteACLsResponse](c, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal: new("User:removed"), Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})

	type entity = []kmsg.AlterClientQuotasRequestEntryEntity
	type ops = []kmsg.AlterClientQuotasRequestEntryOp
	call[*kmsg.AlterClientQuotasResponse](c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		{Entity: entity{{Type: "user", Name: new(user)}}, Ops: ops{{Key: "producer_byte_rate", Value: 1e6}, {Key: "request_percentage", Value: 250.5}}},
		{Entity: entity{{Type: "user", Name: new("bob")}, {Type: "client-id"}}, Ops: ops{{Key: "consumer_byte_rate", Value: 2e6}}},
		{Entity: entity{{Type: "ip", Name: new("192.0.2.1")}}, Ops: ops{{Key: "connection_creation_rate", Value: 10}}},
	}})
}
