package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/topic"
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
		var in kadm.TopicsSet
		for _, p := range partitions {
			in.Add(p.Topic, p.Number)
		}
		since := time.Now().UnixMilli() - timeout.Int(15)*minute
		found, err := admin.SearchHanging(ctx, hangingSource{s, brokerOf(broker), since}, in)
		if err != nil {
			return err
		}
		var rows [][]any
		for _, p := range found.Hanging {
			lastWrite := p.LastWrite.UnixMilli()
			rows = append(rows, []any{p.Partition.Topic, p.Partition.Partition, p.ProducerID, p.ProducerEpoch, max(p.CoordinatorEpoch, -1),
				p.FirstOffset, lastWrite, (time.Now().UnixMilli() - lastWrite) / minute})
		}
		s.env.PrintTable([]any{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}, rows...)
		return incomplete(found)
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

// incomplete returns an error that names the unchecked transactions, or nil if there are none. Kafka's tool reports them as
// hanging, although the list of transactional IDs may be incomplete.
func incomplete(r admin.HangingSearch) error {
	if len(r.Unchecked) == 0 {
		return nil
	}
	var b strings.Builder
	for _, p := range r.Unchecked {
		fmt.Fprintf(&b, "\n  producer %d, from offset %d of partition %s-%d", p.ProducerID, p.FirstOffset, p.Partition.Topic, p.Partition.Partition)
	}
	return tool.Tersef("Could not check these open transactions, whose transactional IDs were not found: %v%s", r.Why, b.String())
}

// A hangingSource implements admin.TransactionSource with the requests and errors of Kafka's tool.
type hangingSource struct {
	session
	broker *int32 // whose replicas are read; nil for the leaders
	since  int64  // producers that have written since this time, in ms, are ignored
}

// OpenTransactions implements admin.TransactionSource. The result is sorted by producer ID.
func (s hangingSource) OpenTransactions(ctx context.Context, in kadm.TopicsSet) (open []admin.HangingTransaction, _ error) {
	var partitions []tool.Partition
	in.Sorted().Each(func(name string, number int32) {
		partitions = append(partitions, tool.Partition{Topic: name, Number: number})
	})
	for some := range slices.Chunk(partitions, partitionsPerRequest) {
		producers, err := s.producers(ctx, s.broker, some...)
		if err != nil {
			where := "Optional.empty"
			if s.broker != nil {
				where = fmt.Sprintf("Optional[%d]", *s.broker)
			}
			return nil, failed(err, "describe producers for %d partitions on broker %s", len(some), where)
		}
		for _, p := range producers {
			if p.CurrentTxnStartOffset < 0 || p.LastTimestamp >= s.since {
				continue
			}
			open = append(open, admin.HangingTransaction{
				Partition:        topic.Partition{Topic: p.partition.Topic, Partition: p.partition.Number},
				FirstOffset:      p.CurrentTxnStartOffset,
				ProducerID:       p.ProducerID,
				ProducerEpoch:    int16(p.ProducerEpoch),
				CoordinatorEpoch: p.CoordinatorEpoch,
				LastWrite:        time.UnixMilli(p.LastTimestamp),
			})
		}
	}
	slices.SortFunc(open, func(a, b admin.HangingTransaction) int {
		return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), a.Partition.Compare(b.Partition))
	})
	return open, nil
}

// TrackedTransactions implements admin.TransactionSource.
func (s hangingSource) TrackedTransactions(ctx context.Context, ids []int64) (map[int64]admin.TrackedTransaction, error) {
	listings, err := s.list(ctx, filter{durationMs: -1, producers: ids})
	if err != nil {
		return nil, failed(err, "list transactions for %d producers", len(ids))
	}
	tracked := map[int64]admin.TrackedTransaction{}
	for _, l := range listings {
		d, err := s.describe(ctx, l.TransactionalID)
		if errors.Is(err, kerr.TransactionalIDNotFound) {
			continue
		}
		if err != nil {
			return nil, failed(err, "describe %d transactions", len(listings))
		}
		x := admin.TrackedTransaction{ID: l.TransactionalID}
		for _, p := range d.partitions() {
			x.Partitions.Add(p.Topic, p.Number)
		}
		tracked[l.ProducerID] = x
	}
	return tracked, nil
}

// UntrackedProducers implements admin.TransactionSource.
func (s hangingSource) UntrackedProducers(ctx context.Context, ids []int64) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.client.APITimeout)
	defer cancel()
	return admin.NewClient(s.client.Kafka).UntrackedProducers(ctx, ids)
}
