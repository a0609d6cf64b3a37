package mirror

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// sourceEpoch is the leader epoch of the source's partitions and batches.
const sourceEpoch = 3

// A fakeTopic is a topic of a fakeSource. Broker 1 leads its partitions, which all have the same log.
type fakeTopic struct {
	id         uuid.UUID
	partitions int
	configs    map[string]string
	start, end int64
	batches    []record.Batch // fetches return no others, even if end is higher
}

// write appends a batch with one record. With a producer, the record begins a transaction.
func (t *fakeTopic) write(age time.Duration, producer *record.Producer) {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: t.end, Producer: producer, Transactional: producer != nil})
	b.Append(record.Record{Offset: t.end, Timestamp: time.Now().Add(-age).UnixMilli(), Key: []byte("k"), Value: []byte("v")})
	batch := record.Batch(b.Build())
	batch.SetLeaderEpoch(sourceEpoch)
	t.batches, t.end = append(t.batches, batch), t.end+1
}

// A fakeSource responds to a mirror's requests over in-memory pipes. Broker N has the address N:9092.
type fakeSource struct {
	t       *testing.T
	serving sync.WaitGroup

	mu      sync.Mutex
	brokers []int32
	down    []int32 // these brokers close each connection
	topics  map[string]*fakeTopic
	edit    func(broker int32, resp kmsg.Response) // may be nil
}

func (s *fakeSource) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// onResponse makes the source pass each response of type R to edit.
func onResponse[R kmsg.Response](s *fakeSource, edit func(broker int32, resp R)) {
	s.change(func() {
		s.edit = func(broker int32, resp kmsg.Response) {
			if r, ok := resp.(R); ok {
				edit(broker, r)
			}
		}
	})
}

func (s *fakeSource) dial(_ context.Context, _, address string) (net.Conn, error) {
	broker, err := strconv.Atoi(strings.TrimSuffix(address, ":9092"))
	ours, theirs := net.Pipe()
	s.serving.Go(func() {
		defer ours.Close()
		for s.exchange(int32(broker), ours) == nil {
		}
	})
	return theirs, err
}

// exchange serves one request.
func (s *fakeSource) exchange(broker int32, conn net.Conn) error {
	var h struct {
		Size         int32
		Key, Version int16
		Correlation  int32
		ClientIDSize int16
	}
	if err := binary.Read(conn, binary.BigEndian, &h); err != nil {
		return err
	}
	body := make([]byte, h.Size-10)
	_, err := io.ReadFull(conn, body)
	req, tags := kmsg.RequestForKey(h.Key), 0
	req.SetVersion(h.Version)
	if req.IsFlexible() {
		tags = 1
	}
	if err != nil || req.ReadFrom(body[int(h.ClientIDSize)+tags:]) != nil {
		return net.ErrClosed
	}
	if h.Key == kmsg.Fetch.Int16() {
		select {
		case <-time.After(fetchTime):
		case <-s.t.Context().Done():
		}
	}
	resp := s.respond(broker, req)
	if resp == nil {
		return net.ErrClosed
	}
	out := resp.AppendTo(make([]byte, 8+tags))
	binary.BigEndian.PutUint64(out, uint64(len(out)-4)<<32|uint64(uint32(h.Correlation)))
	_, err = conn.Write(out)
	return err
}

// fetchTime is how long the source takes for each fetch.
const fetchTime = 300 * time.Millisecond

func (s *fakeSource) respond(broker int32, req kmsg.Request) kmsg.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.down, broker) || s.t.Context().Err() != nil {
		return nil
	}
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.ListGroups, kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.DescribeCluster, kmsg.DescribeACLs} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: key.Request().MaxVersion()})
		}
	case *kmsg.DescribeACLsResponse:
		r.ErrorCode = kerr.SecurityDisabled.Code
	case *kmsg.MetadataResponse:
		s.describe(r)
	case *kmsg.DescribeConfigsResponse:
		for name, t := range s.topics {
			found := kmsg.DescribeConfigsResponseResource{ResourceName: name}
			for key, value := range t.configs {
				found.Configs = append(found.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig})
			}
			r.Resources = append(r.Resources, found)
		}
	case *kmsg.ListOffsetsResponse:
		for _, asked := range req.(*kmsg.ListOffsetsRequest).Topics {
			t, found := s.topics[asked.Topic], kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
			for _, p := range asked.Partitions {
				offset := map[int64]int64{commitlog.Earliest: t.start, commitlog.Latest: t.end}[p.Timestamp]
				found.Partitions = append(found.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: offset})
			}
			r.Topics = append(r.Topics, found)
		}
	case *kmsg.FetchResponse:
		for _, asked := range req.(*kmsg.FetchRequest).Topics {
			for name, t := range s.topics {
				if t.id == asked.TopicID || name == asked.Topic {
					r.Topics = append(r.Topics, t.read(asked))
				}
			}
		}
	}
	if s.edit != nil {
		s.edit(broker, resp)
	}
	return resp
}

func (s *fakeSource) describe(r *kmsg.MetadataResponse) {
	r.ClusterID = new("source")
	for _, id := range s.brokers {
		r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: fmt.Sprint(id), Port: 9092})
	}
	for _, name := range slices.Sorted(maps.Keys(s.topics)) {
		t := kmsg.MetadataResponseTopic{Topic: &name, TopicID: s.topics[name].id}
		for n := range s.topics[name].partitions {
			t.Partitions = append(t.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(n), Leader: 1, LeaderEpoch: sourceEpoch})
		}
		r.Topics = append(r.Topics, t)
	}
}

func (t *fakeTopic) read(asked kmsg.FetchRequestTopic) kmsg.FetchResponseTopic {
	found := kmsg.FetchResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
	for _, q := range asked.Partitions {
		p := kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.LogStartOffset, p.HighWatermark = q.Partition, t.start, t.end
		if q.FetchOffset < t.start || q.FetchOffset > t.end {
			p.ErrorCode = kerr.OffsetOutOfRange.Code
		}
		for _, b := range t.batches {
			if p.ErrorCode == 0 && b.LastOffset() >= q.FetchOffset {
				p.RecordBatches = append(p.RecordBatches, b...)
			}
		}
		found.Partitions = append(found.Partitions, p)
	}
	return found
}
