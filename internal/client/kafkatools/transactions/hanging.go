package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
		open, err := s.openSince(ctx, partitions, brokerOf(broker), time.Now().UnixMilli()-timeout.Int(15)*minute)
		if err != nil {
			return err
		}
		hanging, err := s.withoutCoordinator(ctx, open)
		if err != nil {
			return err
		}
		var rows [][]any
		for _, p := range hanging {
			rows = append(rows, []any{p.partition.Topic, p.partition.Number, p.ProducerID, p.ProducerEpoch, max(p.CoordinatorEpoch, -1),
				p.CurrentTxnStartOffset, p.LastTimestamp, (time.Now().UnixMilli() - p.LastTimestamp) / minute})
		}
		s.env.PrintTable([]any{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}, rows...)
		return nil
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

// withoutCoordinator returns those of the open transactions that no coordinator will end.
func (s session) withoutCoordinator(ctx context.Context, open []producer) ([]producer, error) {
	if len(open) == 0 {
		return nil, nil
	}
	var ids []int64
	for _, p := range open {
		ids = append(ids, p.ProducerID)
	}
	ids = slices.Compact(ids)
	listings, err := s.list(ctx, filter{durationMs: -1, producers: ids})
	if err != nil {
		return nil, failed(err, "list transactions for %d producers", len(ids))
	}
	known := map[int64][]tool.Partition{}
	for _, l := range listings {
		d, err := s.describe(ctx, l.TransactionalID)
		if errors.Is(err, kerr.TransactionalIDNotFound) {
			continue
		}
		if err != nil {
			return nil, failed(err, "describe %d transactions", len(listings))
		}
		known[l.ProducerID] = d.partitions()
	}
	return slices.DeleteFunc(open, func(p producer) bool { return slices.Contains(known[p.ProducerID], p.partition) }), nil
}
