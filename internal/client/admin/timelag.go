package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// These limit the search for unread records. LagSeconds stays Unknown for a partition that returns none within them.
	timeLagTimeout = 5 * time.Second
	timeLagBytes   = 64 << 20 // from each leader

	timeLagFetchBytes     = 4 << 20
	timeLagPartitionBytes = 16 << 10 // a larger batch arrives once its partition is the first of a request

	// clockSkewMax is how far a time may be in the future because clocks differ. A later timestamp has no meaningful age.
	clockSkewMax = time.Minute

	// recordTimeKeep limits the reuse of a timestamp, because compaction can remove its record.
	recordTimeKeep = 5 * time.Minute
)

// RecordTimes remembers the timestamps of unread records from one query to the next, so that a group that has not
// advanced causes no fetch. The zero value is empty. It is not safe for concurrent use.
type RecordTimes struct{ known map[unreadKey]unreadTime }

type unreadKey struct {
	topic.Partition
	topicID [16]byte
	offset  int64
}

type unreadTime struct{ timestamp, read time.Time }

// An unreadRecord is the search for the first record that a group has not read in one partition.
type unreadRecord struct {
	key   unreadKey
	next  int64 // no offset from key.offset to before next has a record that a consumer sees
	found unreadTime
	group *GroupPartition
}

// loadTimeLag sets LagSeconds by reading the first unread record of each partition. Transaction markers do not count,
// because no consumer waits for them. The error says why some values remain Unknown. times may be nil.
func (c *Client) loadTimeLag(ctx context.Context, leaders leaderTable, list []*GroupPartition, times *RecordTimes) error {
	ctx, cancel := c.step(ctx, timeLagTimeout)
	defer cancel()
	times = cmp.Or(times, new(RecordTimes))
	var all []*unreadRecord
	pending := map[int32][]*unreadRecord{} // by leader
	for _, p := range list {
		switch at := max(p.Start, p.Committed); {
		case p.Lag < 0:
		case p.Lag == 0:
			p.LagSeconds = 0
		case p.End < 0 || int(p.Partition) >= len(leaders.partitions(p.Topic)): // the partition may be newer than the metadata
		case at >= p.End:
			p.LagSeconds = 0
		default:
			t := leaders[p.Topic]
			u := &unreadRecord{key: unreadKey{topic.Partition{Topic: p.Topic, Partition: p.Partition}, t.TopicID, at}, next: at, group: p}
			if known, ok := times.known[u.key]; ok && time.Since(known.read) < recordTimeKeep {
				u.found = known
			} else {
				leader := t.Partitions[p.Partition].Leader
				pending[leader] = append(pending[leader], u)
			}
			all = append(all, u)
		}
	}
	ids := slices.Sorted(maps.Keys(pending))
	failures := make([]error, len(ids))
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		if err := findUnread(ctx, broker, pending[ids[i]]); err != nil {
			failures[i] = fmt.Errorf("lag in seconds from broker %d: %w", ids[i], err)
		}
	})
	times.known = make(map[unreadKey]unreadTime, len(all))
	for _, u := range all {
		if !u.found.read.IsZero() {
			times.known[u.key] = u.found
		}
		age := time.Since(u.found.timestamp)
		if u.found.timestamp.UnixMilli() > 0 && age >= -clockSkewMax { // message format v0 has no timestamps
			u.group.LagSeconds = max(0, int64(age.Seconds()))
		}
	}
	return errors.Join(failures...)
}

// An unreadQueue holds the unfinished searches in one partition, lowest offset first.
type unreadQueue []*unreadRecord

// findUnread fetches from one leader until all searches have finished or a limit is reached. A request can name a
// partition only once, so each request continues the first search of each partition.
func findUnread(ctx context.Context, leader kmsg.Requestor, searches []*unreadRecord) (failure error) {
	slices.SortFunc(searches, func(a, b *unreadRecord) int {
		return cmp.Or(a.key.Compare(b.key.Partition), cmp.Compare(a.next, b.next))
	})
	var queues []unreadQueue
	for i, u := range searches {
		if i == 0 || searches[i-1].key.Partition != u.key.Partition {
			queues = append(queues, nil)
		}
		queues[len(queues)-1] = append(queues[len(queues)-1], u)
	}
	decompressor := kgo.DefaultDecompressor()
	for budget := timeLagBytes; len(queues) > 0; {
		if budget <= 0 {
			return cmp.Or(failure, fmt.Errorf("stopped after reading %d MiB", timeLagBytes>>20))
		}
		positions := make([]unreadKey, len(queues))
		for i, q := range queues {
			positions[i] = unreadKey{q[0].key.Partition, q[0].key.topicID, q[0].next}
		}
		fetched, err := fetchAt(ctx, leader, positions, timeLagPartitionBytes)
		if err != nil {
			return cmp.Or(failure, err)
		}
		before := budget
		for i, q := range queues {
			p := fetched[q[0].key.Partition]
			if p == nil {
				continue
			}
			budget -= len(p.RecordBatches)
			parsed, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: q[0].next}, p, decompressor, nil)
			queues[i] = q.advance(parsed.Records, next)
			if len(queues[i]) == len(q) && parsed.Err != nil && !kerr.IsRetriable(parsed.Err) {
				failure, queues[i] = cmp.Or(failure, fmt.Errorf("%v: %w", q[0].key.Partition, parsed.Err)), q[1:]
				if unauthorized(parsed.Err) {
					queues[i] = nil
				}
			}
		}
		queues = slices.DeleteFunc(queues, func(q unreadQueue) bool { return len(q) == 0 })
		if len(queues) > 0 && budget == before { // for example, while the leader downloads a remote segment
			if err := backoff.Sleep(ctx, surveyBackoff); err != nil {
				return cmp.Or(failure, fmt.Errorf("%v returned no records: %w", queues[0][0].key.Partition, err))
			}
		}
	}
	return failure
}

// fetchAt fetches at one offset of each partition. The positions must be sorted by topic.
func fetchAt(ctx context.Context, leader kmsg.Requestor, positions []unreadKey, partitionBytes int32) (map[topic.Partition]*kmsg.FetchResponseTopicPartition, error) {
	req, names := kmsg.NewPtrFetchRequest(), map[[16]byte]string{}
	req.MaxBytes, req.MinBytes, req.MaxWaitMillis = timeLagFetchBytes, 1, 500
	for _, key := range positions {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != key.Topic {
			req.Topics, names[key.topicID] = append(req.Topics, kmsg.FetchRequestTopic{Topic: key.Topic, TopicID: key.topicID}), key.Topic
		}
		wanted, last := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = key.Partition.Partition, key.offset, partitionBytes
		last.Partitions = append(last.Partitions, wanted)
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	fetched := make(map[topic.Partition]*kmsg.FetchResponseTopicPartition, len(positions))
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			fetched[topic.Partition{Topic: cmp.Or(t.Topic, names[t.TopicID]), Partition: t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	return fetched, kerr.ErrorForCode(resp.ErrorCode)
}

// advance applies the records from the first search's offset to before next, and returns the unfinished searches.
func (q unreadQueue) advance(records []*kgo.Record, next int64) unreadQueue {
	for ; len(q) > 0 && q[0].next < next; q = q[1:] {
		u := q[0]
		for len(records) > 0 && (records[0].Offset < u.next || records[0].Attrs.IsControl()) {
			records = records[1:]
		}
		switch {
		case len(records) > 0:
			u.found = unreadTime{records[0].Timestamp, time.Now()}
		case next >= u.group.End:
			u.group.LagSeconds = 0
		default:
			for _, waiting := range q {
				waiting.next = max(waiting.next, next)
			}
			return q
		}
	}
	return q
}
