package records

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// sortedBytesMax limits the records that tail holds in order to sort them. It delivers more in the order of arrival.
const sortedBytesMax = 64 << 20

// A mark is the place of a record that may belong to the tail.
type mark struct {
	partition topic.Partition
	offset    int64
	time      int64 // the lowest timestamp from this record to the end of its partition, so that it never decreases
	size      int
}

func partitionOf(r *kgo.Record) topic.Partition {
	return topic.Partition{Topic: r.Topic, Partition: r.Partition}
}

// tail delivers the last o.Tail records within the given offsets. The order is by timestamp, except that the records of
// one partition keep their order. It reads the records twice, so that it holds only marks during the search.
func tail(ctx context.Context, o ConsumeOptions, in spans, deliver func([]*kgo.Record) error) error {
	marks, err := findTail(ctx, o, in)
	if err != nil {
		return err
	}
	o.OnFilterError = nil // findTail has seen the records that are read again
	selected, rank, total := spans{}, map[topic.Partition][]int{}, 0
	for i, m := range marks {
		if _, ok := selected[m.partition]; !ok {
			selected[m.partition] = span{m.offset, in[m.partition].end}
		}
		rank[m.partition], total = append(rank[m.partition], i), total+m.size
	}
	if int64(len(marks)) < o.Tail {
		selected = in // the tail is everything, including any corrupt range before the first record
	}
	if total > sortedBytesMax || len(rank) < 2 {
		return readSpans(ctx, o, selected, deliver)
	}
	sorted := make([]*kgo.Record, len(marks))
	err = readSpans(ctx, o, selected, func(list []*kgo.Record) error {
		for _, r := range list {
			places := rank[partitionOf(r)]
			if i, ok := slices.BinarySearchFunc(places, r.Offset, func(i int, offset int64) int { return cmp.Compare(marks[i].offset, offset) }); ok {
				sorted[places[i]] = detach(r)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return deliver(slices.DeleteFunc(sorted, func(r *kgo.Record) bool { return r == nil })) // retention may have removed some
}

// findTail returns the marks of the tail in order. Offsets do not count records, because of transaction markers,
// compaction and filters. So it reads ever larger ranges from the end, until it has enough records of each partition.
func findTail(ctx context.Context, o ConsumeOptions, in spans) ([]mark, error) {
	const markSize = 256 // what a record costs in addition to its data
	o.OnCorrupt = func(CorruptRange) {}
	last := func(list []mark) []mark { return list[max(0, int64(len(list))-o.Tail):] }
	unread, found := maps.Clone(in), map[topic.Partition][]mark{}
	for length := o.Tail; len(unread) > 0; length = min(length, math.MaxInt64/16)*8 + 64 {
		round, earlier := spans{}, map[topic.Partition][]mark{}
		for p, s := range unread {
			round[p] = span{max(s.start, s.end-length), s.end}
		}
		err := readSpans(ctx, o, round, func(list []*kgo.Record) error {
			for _, r := range list {
				p := partitionOf(r)
				earlier[p] = last(append(earlier[p], mark{p, r.Offset, r.Timestamp.UnixMilli(), markSize + size(r)}))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		for p, s := range round {
			found[p], unread[p] = last(append(earlier[p], found[p]...)), span{in[p].start, s.start}
			if int64(len(found[p])) == o.Tail || s.start <= in[p].start {
				delete(unread, p)
			}
		}
	}
	var all []mark
	for _, list := range found {
		for i := len(list) - 2; i >= 0; i-- {
			list[i].time = min(list[i].time, list[i+1].time)
		}
		all = append(all, list...)
	}
	slices.SortFunc(all, func(a, b mark) int {
		return cmp.Or(cmp.Compare(a.time, b.time), a.partition.Compare(b.partition), cmp.Compare(a.offset, b.offset))
	})
	return last(all), nil
}

// readSpans reads the given offsets with a new client. It returns the cause of ctx if that ends first.
func readSpans(ctx context.Context, o ConsumeOptions, in spans, deliver func([]*kgo.Record) error) error {
	o.To, o.Count = new(admin.End()), 0
	c, err := newConsumer(ctx, o, deliver)
	if err != nil {
		return err
	}
	defer c.close()
	return cmp.Or(c.run(ctx, in), context.Cause(ctx))
}

// detach copies a record, so that it does not keep its whole fetch response in memory.
func detach(r *kgo.Record) *kgo.Record {
	c := *r
	c.Key, c.Value, c.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range c.Headers {
		c.Headers[i].Value = bytes.Clone(h.Value)
	}
	return &c
}
