package released

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
)

// A Failer ends a test or a program. Fatalf must not return.
type Failer interface {
	Fatalf(format string, args ...any)
}

// A Client uses only the network, so the same code runs against a released binary and against the current broker.
// Its methods report failures to the Failer.
type Client struct {
	ctx    context.Context
	fail   Failer
	set    golden.ReleasedSet
	seed   string
	dial   Dialer
	kafka  *kgo.Client
	admin  *kadm.Client
	gregor *admin.Client // see operator
}

// A Dialer connects to a node.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// NewClient returns a client for the nodes of a set. The seed is a node's PLAINTEXT listener.
func NewClient(ctx context.Context, fail Failer, set golden.ReleasedSet, seed string, dial Dialer) *Client {
	c := &Client{ctx: ctx, fail: fail, set: set, seed: seed, dial: dial}
	c.kafka = c.open()
	c.admin = kadm.NewClient(c.kafka)
	return c
}

// Close closes the client's connections.
func (c *Client) Close() {
	c.kafka.Close()
	if c.gregor != nil {
		c.gregor.Close()
		c.gregor = nil
	}
}

// operator returns the client of gregor's own commands. It connects on first use.
func (c *Client) operator() *admin.Client {
	if c.gregor == nil {
		var err error
		c.gregor, err = admin.Connect(c.ctx, admin.Brokers{Addresses: []string{c.seed}, Dial: c.dial})
		c.must(err)
	}
	return c.gregor
}

// open returns another franz-go client, which the caller closes.
func (c *Client) open(options ...kgo.Opt) *kgo.Client {
	defaults := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50 * time.Millisecond), kgo.DisableClientMetrics()}
	kafka, err := kgo.NewClient(slices.Concat(defaults, []kgo.Opt{kgo.SeedBrokers(c.seed), kgo.Dialer(c.dial)}, options)...)
	c.must(err)
	return kafka
}

func (c *Client) must(err error) {
	if err != nil {
		c.fail.Fatalf("%v", err)
	}
}

const awaitTimeout = 2 * time.Minute

// await calls try until it returns nil.
func (c *Client) await(what string, try func() error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(began) > awaitTimeout {
			c.fail.Fatalf("%s: %v", what, err)
		}
	}
}

// call sends a request to the broker that is responsible for it, until the response has no error code.
func call[Response kmsg.Response](c *Client, req kmsg.Request) Response {
	return callAt[Response](c, func() kmsg.Requestor { return c.kafka }, req)
}

// callLeader is like call, for the requests that franz-go does not route. It also returns the accepted errors.
func callLeader[Response kmsg.Response](c *Client, topic string, partition int32, req kmsg.Request, accepted ...error) Response {
	return callAt[Response](c, func() kmsg.Requestor { return c.kafka.Broker(int(c.leader(topic, partition))) }, req, accepted...)
}

// callCoordinator is like callLeader, for a group's coordinator.
func callCoordinator[Response kmsg.Response](c *Client, group string, req kmsg.Request) Response {
	return callAt[Response](c, func() kmsg.Requestor {
		return c.kafka.Broker(int(c.admin.FindGroupCoordinators(c.ctx, group)[group].NodeID))
	}, req)
}

func callAt[Response kmsg.Response](c *Client, target func() kmsg.Requestor, req kmsg.Request, accepted ...error) Response {
	var resp kmsg.Response
	c.await(kmsg.NameForKey(req.Key()), func() (err error) {
		if resp, err = target().Request(c.ctx, req); err != nil {
			return err
		}
		if err = errorIn(resp); slices.Contains(accepted, err) {
			return nil
		}
		if err != nil && !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			c.fail.Fatalf("%s: %v: %+v", kmsg.NameForKey(req.Key()), err, resp)
		}
		return err
	})
	return resp.(Response)
}

// errorIn returns the first error code at any depth of a response.
func errorIn(resp kmsg.Response) error { return errorInValue(reflect.ValueOf(resp)) }

func errorInValue(v reflect.Value) (err error) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = errorInValue(v.Index(i))
		}
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() {
			err = kerr.ErrorForCode(int16(code.Int()))
		}
		for i := 0; i < v.NumField() && err == nil; i++ {
			err = errorInValue(v.Field(i))
		}
	}
	return err
}

func (c *Client) describe(topic string) kmsg.MetadataResponseTopic {
	return call[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).Topics[0]
}

func (c *Client) leader(topic string, partition int32) int32 {
	for _, p := range c.describe(topic).Partitions {
		if p.Partition == partition {
			return p.Leader
		}
	}
	return -1
}

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	maxTimestamp  = -3
	earliestLocal = -4
	latestTiered  = -5
)

// The isolation levels of Fetch and ListOffsets.
const (
	uncommitted = 0
	committed   = 1
)

func (c *Client) listOffset(topic string, partition int32, timestamp int64, isolation int8) int64 {
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: isolation, TimeoutMillis: 30000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
	return call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0].Offset
}

// read returns the records of a partition including its markers, and the offsets that the leader reports as corrupt.
func (c *Client) read(topic string, partition int32, isolation int8) (records []*kgo.Record, corrupt []int64) {
	level := kgo.ReadUncommitted()
	if isolation == committed {
		level = kgo.ReadCommitted()
	}
	id := c.describe(topic).TopicID
	offset, end := c.listOffset(topic, partition, earliest, isolation), c.listOffset(topic, partition, latest, isolation)
	for offset < end {
		c.await(fmt.Sprintf("reading %s-%d at offset %d", topic, partition, offset), func() error {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
			req := kmsg.NewPtrFetchRequest()
			req.IsolationLevel, req.MaxWaitMillis, req.MinBytes = isolation, 500, 1
			req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp := &callLeader[*kmsg.FetchResponse](c, topic, partition, req, kerr.CorruptMessage).Topics[0].Partitions[0]
			if resp.ErrorCode != 0 {
				corrupt = append(corrupt, offset)
				offset++
				return nil
			}
			o := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, IsolationLevel: level, Topic: topic, Partition: partition}
			fetched, next := kgo.ProcessFetchPartition(o, resp, kgo.DefaultDecompressor(), nil)
			c.must(fetched.Err)
			if next <= offset {
				return errors.New("the response has no batch")
			}
			records, offset = append(records, fetched.Records...), next
			return nil
		})
	}
	return records, corrupt
}
