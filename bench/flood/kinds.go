//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A kind is a kind of state, and the way in which clients leave it behind.
type kind struct {
	killedAt int64 // the number that killed a broker without limits in 64 MiB; for remote segments, that of local ones
	step     int64 // the number that one call of ask creates

	// ask creates the items from first on. It returns one result for all of them, or one for each.
	ask func(ctx context.Context, f *flood, client *kgo.Client, first int64) []error

	settings []string           // of the nodes
	configs  map[string]*string // of the topic
}

// deadly scales killedAt to a memory limit, of which the binary and the kernel take a fixed part.
func (k kind) deadly(limitMiB int) int64 {
	const fixedMiB = 12
	return k.killedAt * int64(limitMiB-fixedMiB) / (64 - fixedMiB)
}

var kinds = map[string]kind{
	"groups":       {killedAt: 5000, step: 1, ask: commitOnce},
	"producers":    {killedAt: 269_000, step: partitions, ask: produceOnce},
	"transactions": {killedAt: 111_000, step: 1, ask: initTransactions},
	"shares":       {killedAt: 2000, step: 1, ask: joinShareGroup}, // an estimate from the size of the stored state
	"segments":     {killedAt: 58_000, step: partitions, ask: rollSegments, configs: rolling()},
	"remote": {
		killedAt: 58_000, step: partitions, ask: rollSegments, settings: []string{"gregor.tier=file://{dir}/tier", "log.retention.check.interval.ms=1000"},
		configs: rolling("remote.storage.enable", "true", "local.retention.ms", "1000"),
	},
	"acls": {
		killedAt: 58_500, step: 100, ask: createACLs,
		settings: []string{"authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:ANONYMOUS"},
	},
	"connections": {killedAt: 6700, step: 1, ask: connect},
}

// rolling returns the configs of a topic in which rollSegments rolls, with further keys and values.
func rolling(more ...string) map[string]*string {
	configs := map[string]*string{"segment.ms": new("1000"), "retention.ms": new("-1")}
	for i := 0; i < len(more); i += 2 {
		configs[more[i]] = &more[i+1]
	}
	return configs
}

func randomName(i int64) string {
	return fmt.Sprintf("%s-%032x", floodName, uint64(i)*0x9e3779b97f4a7c15)
}

// commitOnce commits an offset of each partition for a new group, like a pod that needs all records.
func commitOnce(ctx context.Context, f *flood, client *kgo.Client, first int64) []error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: floodName, TopicID: f.topic.ID}
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = randomName(first), []kmsg.OffsetCommitRequestTopic{topic}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	return []error{err}
}

func initProducer(ctx context.Context, client *kgo.Client, transactionalID *string) (*record.Producer, error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = transactionalID, 60_000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return &record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}, kerr.ErrorForCode(resp.ErrorCode)
}

func initTransactions(ctx context.Context, _ *flood, client *kgo.Client, first int64) []error {
	_, err := initProducer(ctx, client, new(randomName(first)))
	return []error{err}
}

// joinShareGroup joins a new share group, fetches once from each partition, and leaves the session open.
func joinShareGroup(ctx context.Context, f *flood, client *kgo.Client, first int64) []error {
	group, member := randomName(first), "member"
	join := kmsg.NewPtrShareGroupHeartbeatRequest()
	join.GroupID, join.MemberID, join.SubscribedTopicNames = group, member, []string{floodName}
	joined, err := join.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(joined.ErrorCode)
	}
	if err != nil {
		return []error{err}
	}
	topic := kmsg.ShareFetchRequestTopic{TopicID: f.topic.ID}
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.Topics, fetch.MaxRecords = &group, &member, []kmsg.ShareFetchRequestTopic{topic}, 1
	resp, err := fetch.RequestWith(ctx, client.Broker(int(f.topic.Partitions[0].Leader)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	return []error{err}
}

// produceOnce writes one record to each partition with a new producer ID.
func produceOnce(ctx context.Context, f *flood, client *kgo.Client, _ int64) []error {
	producer, err := initProducer(ctx, client, nil)
	if err != nil {
		return []error{err}
	}
	return f.produce(ctx, client, producer, time.Now())
}

// rollSegments writes records whose timestamps are further apart than segment.ms.
func rollSegments(ctx context.Context, f *flood, client *kgo.Client, first int64) []error {
	lastYear := time.Now().AddDate(-1, 0, 0)
	return f.produce(ctx, client, nil, lastYear.Add(time.Duration(first)*time.Second))
}

// produce writes one batch to each partition.
func (f *flood) produce(ctx context.Context, client *kgo.Client, producer *record.Producer, at time.Time) (results []error) {
	builder := record.NewBuilder(record.BuilderOptions{Producer: producer})
	if err := builder.Append(record.Record{Timestamp: at.UnixMilli(), Value: []byte("x")}); err != nil {
		return []error{err}
	}
	batch := builder.Build()
	byLeader := map[int32][]kmsg.ProduceRequestTopicPartition{}
	for _, p := range f.topic.Partitions {
		byLeader[p.Leader] = append(byLeader[p.Leader], kmsg.ProduceRequestTopicPartition{Partition: p.Partition, Records: batch})
	}
	for leader, list := range byLeader {
		req := kmsg.NewPtrProduceRequest()
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: floodName, TopicID: f.topic.ID, Partitions: list}}
		resp, err := req.RequestWith(ctx, client.Broker(int(leader)))
		for i := range list {
			if err != nil {
				results = append(results, err)
			} else {
				results = append(results, kerr.ErrorForCode(resp.Topics[0].Partitions[i].ErrorCode))
			}
		}
	}
	return results
}

func createACLs(ctx context.Context, f *flood, client *kgo.Client, first int64) (results []error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for i := first; i < first+f.kind.step; i++ {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: randomName(i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprint("User:", i), Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return []error{err}
	}
	for _, result := range resp.Results {
		results = append(results, kerr.ErrorForCode(result.ErrorCode))
	}
	return results
}

// openMax keeps connect within the usual limit of file descriptors. It is twice what killed a broker in 64 MiB.
const openMax = 14_000

// connect sends one request on a new connection, and leaves that open.
func connect(ctx context.Context, f *flood, _ *kgo.Client, first int64) []error {
	addresses := f.cluster.addresses()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addresses[int(first)%len(addresses)])
	if err != nil {
		return []error{err}
	}
	_ = c.SetDeadline(time.Now().Add(10 * time.Second)) // it fails only on a closed connection
	var size int32
	_, err = c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(floodName)).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0))
	if err == nil {
		err = binary.Read(c, binary.BigEndian, &size)
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, c, int64(size))
	}
	if err != nil {
		c.Close()
		return []error{err}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = append(f.open, c)
	if len(f.open) > openMax {
		f.open[0].Close()
		f.open = f.open[1:]
	}
	return []error{nil}
}
