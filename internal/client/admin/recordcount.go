package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Limits of CountRecords.
const (
	countBytes          = 16 << 20 // from each leader
	countPartitionBytes = 1 << 20  // in one request
)

// A logCount is the progress of counting the records of one partition.
type logCount struct {
	next    unreadKey
	end     int64
	records int64 // or Unknown
}

// CountRecords counts the records of small topics by reading their batches, because the Kafka API reports only offsets, which
// also count transaction markers and what compaction has removed. Records of aborted and open transactions count.
//
// The result lacks each topic that the user may not read, or that was not read completely.
func (c *Client) CountRecords(ctx context.Context, names ...string) (map[string]int64, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	leaders, err := c.readableTopics(ctx, names)
	if err != nil {
		return nil, err
	}
	starts, badStarts := c.offsetsFromLeaders(ctx, leaders, EarliestTimestamp, false)
	ends, badEnds := c.offsetsFromLeaders(ctx, leaders, LatestTimestamp, false)
	led, totals := map[int32][]*logCount{}, map[string]int64{}
	var all []*logCount
	for _, name := range slices.Sorted(maps.Keys(leaders)) {
		for _, p := range leaders[name].Partitions {
			start := starts.at(name, p.Partition)
			count := &logCount{next: unreadKey{topic.Partition{Topic: name, Partition: p.Partition}, leaders[name].TopicID, start}, end: ends.at(name, p.Partition)}
			all = append(all, count)
			if start < 0 || count.end < 0 {
				count.records = Unknown
			} else {
				led[p.Leader] = append(led[p.Leader], count)
			}
		}
	}
	ids := slices.Sorted(maps.Keys(led))
	failures := make([]error, len(ids))
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) { failures[i] = countFrom(ctx, broker, led[ids[i]]) })
	for _, count := range all {
		totals[count.next.Topic] += count.records
	}
	for _, count := range all {
		if count.records == Unknown || count.pending() {
			delete(totals, count.next.Topic)
		}
	}
	return totals, cmp.Or(badStarts, badEnds, cmp.Or(failures...))
}

// readableTopics returns those of the named topics that the user may read. Fetching the others would fill the brokers' logs with denials.
func (c *Client) readableTopics(ctx context.Context, names []string) (leaderTable, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations, req.Topics = true, []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	return leaderTableOf(slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.Topic == nil || t.ErrorCode != 0 || t.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0
	})), nil
}

// countFrom fetches from one leader until all counts have finished, none advances, or countBytes are read. It modifies counts.
func countFrom(ctx context.Context, leader kmsg.Requestor, counts []*logCount) error {
	for budget, advanced := countBytes, true; budget > 0 && advanced; {
		if counts = slices.DeleteFunc(counts, func(c *logCount) bool { return !c.pending() }); len(counts) == 0 {
			break
		}
		positions := make([]unreadKey, len(counts))
		for i, c := range counts {
			positions[i] = c.next
		}
		fetched, err := fetchAt(ctx, leader, positions, countPartitionBytes)
		if err != nil {
			return err
		}
		advanced = false
		for i, c := range counts {
			if p := fetched[c.next.Partition]; p != nil && p.ErrorCode == 0 {
				c.add(p.RecordBatches)
				budget, advanced = budget-len(p.RecordBatches), advanced || c.next != positions[i]
			}
		}
	}
	return nil
}

func (c *logCount) pending() bool { return c.records != Unknown && c.next.offset < c.end }

// add counts the records of fetched batches by their headers.
func (c *logCount) add(batches []byte) {
	for b, err := range record.Batches(batches) {
		if err != nil || !c.pending() { // a response may end within a batch
			return
		}
		offsets := b.NextOffset() - b.BaseOffset()
		inRange := max(min(b.NextOffset(), c.end)-max(b.BaseOffset(), c.next.offset), 0)
		switch {
		case b.Magic() < 2: // one message may wrap any number of others
			c.records = Unknown
		case b.IsControl() || b.Count() == 0 || inRange == 0:
		case inRange == offsets:
			c.records += int64(b.Count())
		case int64(b.Count()) == offsets: // the log starts within the batch, and each offset has a record
			c.records += inRange
		default:
			c.records = Unknown
		}
		c.next.offset = max(c.next.offset, b.NextOffset())
	}
}
