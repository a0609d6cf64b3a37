package source

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// fetchWaitMax limits a fetch's MaxWait, so that one timeout fits all requests of a connection.
const fetchWaitMax = 5 * time.Second

// A foreign implements rpc.Foreign for the fetch session of one leader.
type foreign struct {
	topicNames
	view *view
}

// errCannotRead is shared by all partitions, so that a denial allocates nothing.
var errCannotRead = denied(readRight)

// TopicName implements rpc.Foreign.
func (f *foreign) TopicName(id uuid.UUID) string { return f.names[id] }

// TopicID implements rpc.Foreign.
func (f *foreign) TopicID(name []byte) uuid.UUID { return f.ids[string(name)] }

// CurrentEpoch implements rpc.Foreign.
func (f *foreign) CurrentEpoch(epoch int32) int32 { return f.view.currentEpoch(epoch) }

// ErrorFor implements rpc.Foreign.
func (*foreign) ErrorFor(code int16) error {
	if isDenial(code) {
		return errCannotRead
	}
	return rpc.LeaderError(code)
}

// A leader implements replica.Leader with the requests of a read_uncommitted consumer.
type leader struct {
	cluster  *Cluster
	broker   int32
	address  string       // that client connects to
	client   *peer.Client // nil until the address is known
	closed   bool
	throttle throttle
	fetch    rpc.FetchRequest
	query    replica.LeaderFetch // of fetch
	foreign  foreign             // of fetch
	byID     bool                // the previous Fetch identified topics by ID
}

// Leader returns a new connection to a broker, which the caller must close. The topic IDs of its requests and responses are the
// local ones. topics returns the name for such an ID, and whether the ID was generated locally and is thus unknown to the source.
func (c *Cluster) Leader(broker int32, topics func(uuid.UUID) (name string, ownID bool)) replica.Leader {
	l := &leader{cluster: c, broker: broker}
	l.foreign.lookup = topics
	l.fetch = rpc.FetchRequest{Query: &l.query, Foreign: &l.foreign}
	return l
}

// Close implements replica.Leader.
func (l *leader) Close() {
	l.closed = true
	l.disconnect()
}

func (l *leader) disconnect() {
	if l.client == nil {
		return
	}
	l.client.Close()
	l.cluster.mu.Lock()
	delete(l.cluster.mu.leaders, l.client)
	l.cluster.mu.Unlock()
	l.client = nil
}

// prepare waits for the throttle time and sets l.client. It fails once after the broker's address has changed, because the
// caller must know that it has a new connection. The old address may belong to another broker by now.
func (l *leader) prepare(ctx context.Context) error {
	c := l.cluster
	if l.closed {
		return net.ErrClosed
	}
	if err := l.throttle.wait(ctx, c.life); err != nil {
		return err
	}
	if l.client != nil {
		if address, ok := c.view.Load().brokers[l.broker]; ok && address != l.address {
			l.disconnect()
			return fmt.Errorf("broker %d of the source has moved to %.300q", l.broker, address)
		}
		return nil
	}
	address, err := c.address(ctx, l.broker)
	if err != nil {
		return err
	}
	o := c.peerOptions(address)
	o.Timeout, o.ResponseMax, o.Reuse = requestTimeout+fetchWaitMax, c.o.ResponseMax, true
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.leaders == nil {
		return net.ErrClosed
	}
	l.address, l.client = address, peer.New(o)
	c.mu.leaders[l.client] = struct{}{}
	return nil
}

// throttledAttempts is how often a full fetch is sent while the source responds with nothing but a throttle time.
const throttledAttempts = 3

// Fetch implements replica.Leader.
func (l *leader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	incremental := q.SessionEpoch > 0
	if l.client != nil && q.KeepRecords {
		l.client.DetachBuffer()
	}
	if !l.foreign.update(q) {
		return &replica.LeaderResponse{Err: replica.ErrSessionTopicID}, nil
	}
	for attempt := 1; ; attempt++ {
		resp, err := l.fetchOnce(ctx, q)
		if err != nil {
			return nil, err
		}
		wasByID := l.byID
		if l.byID = resp.GetVersion() >= rpc.FetchByID; incremental && l.byID != wasByID {
			return &replica.LeaderResponse{Err: replica.ErrSessionTopicID}, nil
		}
		resp.Result.Withheld = resp.ThrottleMillis > 0 && resp.Result.Err == nil && len(resp.Result.Partitions) == 0
		// The caller would take a full response without partitions for a fault.
		if incremental || !resp.Result.Withheld || attempt == throttledAttempts {
			return &resp.Result, nil
		}
	}
}

func (l *leader) fetchOnce(ctx context.Context, q *replica.LeaderFetch) (*rpc.FetchResponse, error) {
	if err := l.prepare(ctx); err != nil {
		return nil, err
	}
	if q.AfterSync {
		l.client.ExpectBlockingCalls()
	}
	l.query = *q
	l.query.MaxWait = min(q.MaxWait, fetchWaitMax)
	l.foreign.view = l.cluster.view.Load()
	version := int16(rpc.FetchByID) // later versions add nothing for a consumer
	if l.foreign.required {
		version--
	}
	resp, err := l.client.Repeat(ctx, &l.fetch, version)
	if err != nil {
		return nil, err
	}
	l.throttle.observe(resp)
	return resp.(*rpc.FetchResponse), nil
}

// request sends a request other than Fetch. The records of the last fetch stay valid.
func (l *leader) request(ctx context.Context, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
	if err := l.prepare(ctx); err != nil {
		return nil, err
	}
	l.client.DetachBuffer()
	resp, err := l.client.Request(ctx, req, maxVersion)
	if err == nil {
		l.throttle.observe(resp)
	}
	return resp, err
}

// LogOffsets implements replica.Leader. The end is the high watermark.
func (l *leader) LogOffsets(ctx context.Context, topic string, index, epoch int32) (start, end int64, err error) {
	first, err := l.Lookup(ctx, topic, index, epoch, earliest)
	if err != nil {
		return -1, -1, err
	}
	last, err := l.Lookup(ctx, topic, index, epoch, latest)
	if err == nil && (first.Offset < 0 || last.Offset < 0) {
		err = omitted("the offset")
	}
	return first.Offset, last.Offset, err
}

// Lookup implements replica.Leader. It cannot tell the offsets of tiered storage, which a consumer does not see.
func (l *leader) Lookup(ctx context.Context, topic string, index, epoch int32, timestamp int64) (segment.TimestampOffset, error) {
	none := segment.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}
	if timestamp < earliest {
		return none, nil
	}
	req := newListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{l.cluster.offsetQuery(index, epoch, timestamp)}}}
	resp, err := l.request(ctx, req, listOffsetsVersion)
	if err != nil {
		return none, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 || topics[0].Topic != topic || topics[0].Partitions[0].Partition != index {
		return none, omitted("the offset")
	}
	p := &topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return none, codeError(p.ErrorCode, readRight)
	}
	return segment.TimestampOffset{Timestamp: p.Timestamp, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}, nil
}

// consumerEpochsVersion is the first version of OffsetForLeaderEpoch that consumers may send (Kafka 2.3).
const consumerEpochsVersion = 3

// EpochEnd implements replica.Leader. It returns -1 and -1 if the source does not offer the request to consumers.
func (l *leader) EpochEnd(ctx context.Context, topic string, index, epoch, requested int32) (replica.EpochEnd, error) {
	unknown := replica.EpochEnd{Epoch: -1, End: -1}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = rpc.ConsumerID
	q := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.LeaderEpoch = index, l.cluster.view.Load().currentEpoch(epoch), requested
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{q}}}
	resp, err := l.request(ctx, req, 4)
	switch {
	case isUnsupported(err), err == nil && resp.GetVersion() < consumerEpochsVersion:
		return unknown, nil
	case err != nil:
		return unknown, err
	}
	topics := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 || topics[0].Topic != topic || topics[0].Partitions[0].Partition != index {
		return unknown, omitted("the end of the epoch")
	}
	p := &topics[0].Partitions[0]
	return replica.EpochEnd{Epoch: p.LeaderEpoch, End: p.EndOffset}, codeError(p.ErrorCode, readRight)
}
