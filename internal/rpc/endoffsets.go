package rpc

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

const (
	// endOffsetsTimeout limits a request that continues after its caller has stopped waiting.
	endOffsetsTimeout = 10 * time.Second

	// deniedInterval is how long ListOffsets is not sent to a leader that has denied it, because the leader logs every
	// denial.
	deniedInterval = time.Hour

	endOffsetsListVersion  = 7
	endOffsetsEpochVersion = 4
)

// An EndOffset is the query for the end offset of one partition, and its result.
type EndOffset struct {
	Topic       string
	Partition   int32
	LeaderEpoch int32
	Offset      int64 // -1 unless the leader has returned it
	Start       int64 // the log start offset that consumers get; -1 unless the leader has returned it to GetWithStarts
	Err         error // the leader's error for this partition
}

// EndOffsets requests the end offsets of partitions from their leaders, to compute consumer lag. It has one connection
// to each leader, which it opens on demand. Its methods may be called concurrently.
type EndOffsets struct {
	options func(broker int32) peer.Options
	running sync.WaitGroup

	// mu is not held while a connection is in use.
	mu struct {
		sync.Mutex
		leaders map[int32]*offsetSource // nil after Close
	}
}

// An offsetSource is the connection to one leader.
type offsetSource struct {
	client *peer.Client
	busy   chan struct{} // holds a token while a request is in flight; its sender owns denied
	denied time.Time     // when the leader last denied ListOffsets
}

// NewEndOffsets returns an EndOffsets that connects to each broker with the given options.
func NewEndOffsets(options func(broker int32) peer.Options) *EndOffsets {
	e := &EndOffsets{options: options}
	e.mu.leaders = map[int32]*offsetSource{}
	return e
}

var errEndOffsetsClosed = errors.New("the broker is shutting down")

// Get returns a copy of queries that has the leader's results. The queries must be sorted by topic and partition.
//
// Get returns when ctx is done, but the request continues. Otherwise a connection whose handshakes take longer than the
// callers wait would never be established. At most one request to a leader is in flight.
func (e *EndOffsets) Get(ctx context.Context, leader int32, queries []EndOffset) ([]EndOffset, error) {
	return e.get(ctx, leader, queries, false)
}

// GetWithStarts is like Get, but sends a second request for the log start offsets. They stay unknown if this broker
// lacks Describe on a topic.
func (e *EndOffsets) GetWithStarts(ctx context.Context, leader int32, queries []EndOffset) ([]EndOffset, error) {
	return e.get(ctx, leader, queries, true)
}

func (e *EndOffsets) get(ctx context.Context, leader int32, queries []EndOffset, withStarts bool) ([]EndOffset, error) {
	s := e.acquire(leader)
	if s == nil {
		return nil, errEndOffsetsClosed
	}
	defer e.running.Done()
	select {
	case s.busy <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	results, done := slices.Clone(queries), make(chan error, 1)
	e.running.Go(func() {
		defer func() { <-s.busy }()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endOffsetsTimeout)
		defer cancel()
		done <- s.fill(ctx, results, withStarts)
	})
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
		return results, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// acquire returns the connection to a leader and adds the caller to e.running. It returns nil after Close.
func (e *EndOffsets) acquire(leader int32) *offsetSource {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.leaders == nil {
		return nil
	}
	if e.mu.leaders[leader] == nil {
		e.mu.leaders[leader] = &offsetSource{client: peer.New(e.options(leader)), busy: make(chan struct{}, 1)}
	}
	e.running.Add(1)
	return e.mu.leaders[leader]
}

// Close cancels the requests in flight and closes all connections.
func (e *EndOffsets) Close() {
	e.mu.Lock()
	leaders := e.mu.leaders
	e.mu.leaders = nil
	e.mu.Unlock()
	for _, s := range leaders {
		s.client.Close()
	}
	e.running.Wait()
}

// fill stores the high watermarks in list. ListOffsets needs Describe on each topic, which a broker that is no super
// user may lack. fill then stores the log end offsets from OffsetForLeaderEpoch, for which ClusterAction is sufficient.
func (s *offsetSource) fill(ctx context.Context, list []EndOffset, withStarts bool) error {
	for i := range list {
		list[i].Offset, list[i].Start, list[i].Err = -1, -1, ErrMalformed // until the response has the partition
	}
	if time.Since(s.denied) <= deniedInterval {
		return s.logEnds(ctx, list)
	}
	starts := slices.Clone(list)
	if err := s.listOffsets(ctx, list, latest); err != nil {
		return err
	}
	if slices.ContainsFunc(list, func(o EndOffset) bool { return o.Err == kerr.TopicAuthorizationFailed }) {
		s.denied = time.Now()
		return s.logEnds(ctx, list)
	}
	if !withStarts {
		return nil
	}
	err := s.listOffsets(ctx, starts, earliest)
	for i, start := range starts {
		list[i].Start, list[i].Err = start.Offset, cmp.Or(list[i].Err, start.Err)
	}
	return err
}

// listOffsets stores the result of ListOffsets for a special timestamp in the field Offset.
func (s *offsetSource) listOffsets(ctx context.Context, list []EndOffset, timestamp int64) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1 // a follower's ID would select the log end offset
	topics := byTopic(list)
	for name, queries := range topics {
		t := kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, len(queries))}
		for i, q := range queries {
			t.Partitions[i] = kmsg.ListOffsetsRequestTopicPartition{Partition: q.Partition, CurrentLeaderEpoch: q.LeaderEpoch, Timestamp: timestamp}
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := s.request(ctx, req, endOffsetsListVersion)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		queries := topics[t.Topic]
		for _, p := range t.Partitions {
			storeEndOffset(queries, p.Partition, p.Offset, p.ErrorCode)
		}
	}
	return nil
}

func (s *offsetSource) logEnds(ctx context.Context, list []EndOffset) error {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	topics := byTopic(list)
	for name, queries := range topics {
		t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: name, Partitions: make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, len(queries))}
		for i, q := range queries {
			t.Partitions[i] = kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: q.Partition, CurrentLeaderEpoch: q.LeaderEpoch, LeaderEpoch: q.LeaderEpoch}
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := s.request(ctx, req, endOffsetsEpochVersion)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		queries := topics[t.Topic]
		for _, p := range t.Partitions {
			storeEndOffset(queries, p.Partition, p.EndOffset, p.ErrorCode)
		}
	}
	return nil
}

// request makes two attempts, because the leader may have restarted or closed the connection since the last request.
func (s *offsetSource) request(ctx context.Context, req kmsg.Request, version int16) (kmsg.Response, error) {
	resp, err := s.client.Request(ctx, req, version)
	if err != nil && ctx.Err() == nil {
		return s.client.Request(ctx, req, version)
	}
	return resp, err
}

// byTopic splits a sorted list into the parts for each topic.
func byTopic(list []EndOffset) map[string][]EndOffset {
	topics, start := map[string][]EndOffset{}, 0
	for i := range list {
		if i+1 == len(list) || list[i+1].Topic != list[i].Topic {
			topics[list[i].Topic], start = list[start:i+1], i+1
		}
	}
	return topics
}

// storeEndOffset stores a result in the queries of its topic. It ignores a partition that was not requested.
func storeEndOffset(queries []EndOffset, partition int32, offset int64, code int16) {
	i, found := slices.BinarySearchFunc(queries, partition, func(q EndOffset, p int32) int { return cmp.Compare(q.Partition, p) })
	switch {
	case found && code != 0:
		queries[i].Offset, queries[i].Err = -1, kerr.ErrorForCode(code)
	case found && offset >= 0:
		queries[i].Offset, queries[i].Err = offset, nil
	}
}
