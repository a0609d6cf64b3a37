package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// partitionsPerRequest limits the size of DescribeProducers responses.
const partitionsPerRequest = 500

func hangingCommand(p *argparse.Parser) action {
	broker := p.Int(32, "search the replicas of this broker", "--broker-id")
	timeout := p.Int(32, "ignore producers that have written within this many minutes (default: 15)", "--max-transaction-timeout")
	name := p.String("search this topic", "--topic")
	number := p.Int(32, "with --topic: search only this partition", "--partition")
	return func(ctx context.Context, s session) (err error) {
		var partitions []tool.Partition
		switch {
		case !name.Given() && !broker.Given():
			err = tool.Terse("The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search")
		case number.Given() && !name.Given():
			err = tool.Terse("The --partition argument requires --topic to be provided")
		case number.Given():
			partitions = []tool.Partition{{Topic: name.Value(), Number: int32(number.Int(0))}}
		default:
			partitions, err = s.partitionsOf(ctx, name.Optional(), brokerOf(broker))
		}
		if err != nil {
			return err
		}
		const minute = int64(time.Minute / time.Millisecond)
		found, err := s.findHanging(ctx, partitions, brokerOf(broker), time.Now().UnixMilli()-timeout.Int(15)*minute)
		if err != nil {
			return err
		}
		var rows [][]any
		for _, p := range found.hanging {
			rows = append(rows, []any{p.partition.Topic, p.partition.Number, p.ProducerID, p.ProducerEpoch, max(p.CoordinatorEpoch, -1),
				p.CurrentTxnStartOffset, p.LastTimestamp, (time.Now().UnixMilli() - p.LastTimestamp) / minute})
		}
		s.env.PrintTable([]any{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}, rows...)
		return found.incomplete()
	}
}

// partitionsOf returns the partitions of a topic that have a replica on a broker. nil stands for any topic or broker.
func (s session) partitionsOf(ctx context.Context, name *string, broker *int32) (list []tool.Partition, _ error) {
	req, operation := kmsg.NewPtrMetadataRequest(), "list topics"
	if name != nil {
		req.Topics, operation = []kmsg.MetadataRequestTopic{{Topic: name}}, "describe 1 topics"
	}
	resp, err := req.RequestWith(ctx, s.client.Call("describeTopics"))
	if err != nil {
		return nil, failed(err, "%s", operation)
	}
	for _, t := range resp.Topics {
		err = cmp.Or(err, tool.ErrorForCode(t.ErrorCode, nil))
		for _, p := range t.Partitions {
			if broker == nil || slices.Contains(p.Replicas, *broker) {
				list = append(list, tool.Partition{Topic: tool.OrNull(t.Topic), Number: p.Partition})
			}
		}
	}
	return list, failed(err, "%s", operation)
}

// openSince returns the producers that have an open transaction and have not written since a time, in ms.
func (s session) openSince(ctx context.Context, partitions []tool.Partition, broker *int32, since int64) (open []producer, _ error) {
	for some := range slices.Chunk(partitions, partitionsPerRequest) {
		producers, err := s.producers(ctx, broker, some...)
		if err != nil {
			where := "Optional.empty"
			if broker != nil {
				where = fmt.Sprintf("Optional[%d]", *broker)
			}
			return nil, failed(err, "describe producers for %d partitions on broker %s", len(some), where)
		}
		open = append(open, slices.DeleteFunc(producers, func(p producer) bool { return p.CurrentTxnStartOffset < 0 || p.LastTimestamp >= since })...)
	}
	slices.SortFunc(open, func(a, b producer) int {
		return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), a.partition.Compare(b.partition))
	})
	return open, nil
}

// A search is the result of find-hanging.
type search struct {
	hanging   []producer
	unchecked []producer // no coordinator lists them, but the lists may be incomplete
	why       error      // why the lists may be incomplete
}

// incomplete returns an error that names the unchecked transactions, or nil if there are none.
func (r *search) incomplete() error {
	if len(r.unchecked) == 0 {
		return nil
	}
	var b strings.Builder
	for _, p := range r.unchecked {
		fmt.Fprintf(&b, "\n  producer %d, from offset %d of partition %s-%d", p.ProducerID, p.CurrentTxnStartOffset, p.partition.Topic, p.partition.Number)
	}
	return tool.Tersef("Could not check these open transactions, whose transactional IDs were not found: %v%s", r.why, b.String())
}

// findHanging searches for open transactions that no coordinator will end. Unlike Kafka's tool, it does not conclude that
// from a list of transactional IDs that may be incomplete. It reads the partitions again at the end, so that it does not
// report a transaction that has ended meanwhile.
func (s session) findHanging(ctx context.Context, partitions []tool.Partition, broker *int32, since int64) (r search, _ error) {
	open, err := s.openSince(ctx, partitions, broker, since)
	if err != nil || len(open) == 0 {
		return r, err
	}
	tracked, err := s.trackedPartitions(ctx, producerIDs(open))
	if err != nil {
		return r, err
	}
	open = slices.DeleteFunc(open, func(p producer) bool { return slices.Contains(tracked[p.ProducerID], p.partition) })
	if len(open) == 0 {
		return r, nil
	}
	hasID := func(p producer) bool {
		_, listed := tracked[p.ProducerID]
		return listed
	}
	var untracked []int64
	if unknown := producerIDs(slices.DeleteFunc(slices.Clone(open), hasID)); len(unknown) > 0 {
		limited, cancel := context.WithTimeout(ctx, s.client.APITimeout)
		defer cancel()
		untracked, r.why = admin.NewClient(s.client.Kafka).UntrackedProducers(limited, unknown)
	}
	if open, err = s.stillOpen(ctx, open, broker, since); err != nil {
		return r, err
	}
	for _, p := range open {
		if hasID(p) || slices.Contains(untracked, p.ProducerID) {
			r.hanging = append(r.hanging, p)
		} else if r.why != nil {
			r.unchecked = append(r.unchecked, p)
		}
	}
	return r, nil
}

// producerIDs returns the distinct IDs of producers that are sorted by ID.
func producerIDs(list []producer) (ids []int64) {
	for _, p := range list {
		ids = append(ids, p.ProducerID)
	}
	return slices.Compact(ids)
}

// trackedPartitions returns the partitions of each producer's transaction, as its coordinator knows them. It has no entry
// for a producer whose transactional ID was not found.
func (s session) trackedPartitions(ctx context.Context, ids []int64) (map[int64][]tool.Partition, error) {
	listings, err := s.list(ctx, filter{durationMs: -1, producers: ids})
	if err != nil {
		return nil, failed(err, "list transactions for %d producers", len(ids))
	}
	tracked := map[int64][]tool.Partition{}
	for _, l := range listings {
		d, err := s.describe(ctx, l.TransactionalID)
		if errors.Is(err, kerr.TransactionalIDNotFound) {
			continue
		}
		if err != nil {
			return nil, failed(err, "describe %d transactions", len(listings))
		}
		tracked[l.ProducerID] = d.partitions()
	}
	return tracked, nil
}

// stillOpen returns those of the transactions that have not ended.
func (s session) stillOpen(ctx context.Context, open []producer, broker *int32, since int64) ([]producer, error) {
	var partitions []tool.Partition
	for _, p := range open {
		partitions = append(partitions, p.partition)
	}
	slices.SortFunc(partitions, tool.Partition.Compare)
	now, err := s.openSince(ctx, slices.Compact(partitions), broker, since)
	return slices.DeleteFunc(now, func(p producer) bool {
		return !slices.ContainsFunc(open, func(o producer) bool {
			return o.partition == p.partition && o.CurrentTxnStartOffset == p.CurrentTxnStartOffset
		})
	}), err
}
