package getoffsets

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const retryBackoff = 100 * time.Millisecond

// A query lists one offset of each selected partition.
type query struct {
	client          *tool.Client
	rules           []rule
	timestamp       int64
	excludeInternal bool

	mu      sync.Mutex
	results map[topic.Partition]result
}

type result struct {
	offset int64
	err    error
	final  bool // another attempt would give the same result
}

func (q *query) run(ctx context.Context, env *tool.Env) error {
	metadata, err := q.client.AllTopics(ctx)
	if err != nil {
		return tool.Execution(err)
	}
	q.selectPartitions(metadata)
	if len(q.results) == 0 {
		return tool.Throw(terseException, "Could not match any topic-partitions with the specified filters")
	}
	q.listAll(ctx, metadata)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// Kafka sorts by the text topic-partition, in which 10 comes before 2.
	byText := make(map[string]topic.Partition, len(q.results))
	for p := range q.results {
		byText[p.String()] = p
	}
	out := bufio.NewWriter(env.Stdout)
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		switch p, r := byText[text], q.results[byText[text]]; {
		case r.err != nil:
			env.Errorln(fmt.Sprintf("Skip getting offsets for topic-partition %s due to error: %s", text, tool.Message(r.err)))
		case r.offset != -1:
			fmt.Fprintf(out, "%s:%d:%d\n", p.Topic, p.Partition, r.offset)
		}
	}
	return out.Flush()
}

func (q *query) selectPartitions(metadata *kmsg.MetadataResponse) {
	q.results = map[topic.Partition]result{}
	noLeader := tool.ErrorForCode(kerr.LeaderNotAvailable.Code, nil)
	for _, t := range metadata.Topics {
		if t.Topic == nil || t.IsInternal && q.excludeInternal {
			continue
		}
		for _, r := range q.rules {
			if !r.topics.MatchString(*t.Topic) {
				continue
			}
			for _, p := range t.Partitions {
				if n := int64(p.Partition); n >= r.low && n < r.high {
					q.results[topic.Partition{Topic: *t.Topic, Partition: p.Partition}] = result{err: noLeader}
				}
			}
		}
	}
}

// listAll repeats the requests while leaders are missing or changing, until default.api.timeout.ms has passed. A
// partition then keeps its last error.
func (q *query) listAll(ctx context.Context, metadata *kmsg.MetadataResponse) {
	ctx, cancel := context.WithTimeout(ctx, q.client.APITimeout)
	defer cancel()
	for {
		var leaders sync.WaitGroup
		for leader, req := range q.requests(metadata) {
			leaders.Go(func() { q.list(ctx, leader, req) })
		}
		leaders.Wait()
		retry := kmsg.NewPtrMetadataRequest()
		topics := map[string]bool{}
		for p, r := range q.results {
			if !r.final && !topics[p.Topic] {
				retry.Topics, topics[p.Topic] = append(retry.Topics, kmsg.MetadataRequestTopic{Topic: &p.Topic}), true
			}
		}
		if len(topics) == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryBackoff):
		}
		var err error
		if metadata, err = retry.RequestWith(ctx, q.client.Call("listOffsets")); err != nil {
			return
		}
	}
}

// requests returns a request for each leader of a partition without a final result.
func (q *query) requests(metadata *kmsg.MetadataResponse) map[int32]*kmsg.ListOffsetsRequest {
	requests := map[int32]*kmsg.ListOffsetsRequest{}
	for _, t := range metadata.Topics {
		name := tool.OrNull(t.Topic)
		for _, p := range t.Partitions {
			if r, ok := q.results[topic.Partition{Topic: name, Partition: p.Partition}]; !ok || r.final || p.Leader < 0 {
				continue
			}
			req := requests[p.Leader]
			if req == nil {
				req = &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: q.client.TimeoutMillis()}
				requests[p.Leader] = req
			}
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != name {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: name})
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions,
				kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: q.timestamp, MaxNumOffsets: 1})
		}
	}
	return requests
}

func (q *query) list(ctx context.Context, leader int32, req *kmsg.ListOffsetsRequest) {
	resp, err := req.RequestWith(ctx, q.client.Call("listOffsets").To(leader).Once())
	if err == nil && resp.Version < versionFor(q.timestamp) {
		err = tool.ErrorForCode(kerr.UnsupportedVersion.Code, new(fmt.Sprintf("broker %d does not support the time %d", leader, q.timestamp)))
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				q.results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = result{err: err, final: errors.Is(err, kerr.UnsupportedVersion)}
			}
		}
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			q.results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = result{
				offset: p.Offset, err: tool.ErrorForCode(p.ErrorCode, nil), final: !kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)),
			}
		}
	}
}

// versionFor returns the first version of ListOffsets that knows a timestamp. An older broker would take a special
// value for a time.
func versionFor(timestamp int64) int16 {
	return cmp.Or(map[int64]int16{-3: 7, -4: 8, -5: 9, -6: 11}[timestamp], 1)
}
