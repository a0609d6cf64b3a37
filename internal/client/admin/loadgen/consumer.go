package loadgen

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A consumer reads some partitions of a run's topic, and passes each record to the ledger of its producer. It joins no group,
// so a run leaves none behind.
type consumer struct {
	run    *run
	client *kgo.Client
	meter  *Meter

	// These belong to the goroutine of consume until it returns.
	counts   Counts
	lastRead time.Time
}

// consumerOptions assigns every nth partition. An offset that is out of range is an error, because a reset would skip records.
func consumerOptions(topic string, partitions, consumer, n int) []kgo.Opt {
	starts := map[int32]kgo.Offset{}
	for p := consumer; p < partitions; p += n {
		starts[int32(p)] = kgo.NewOffset().At(0)
	}
	return []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(500 * time.Millisecond),
	}
}

// consume reads until ctx ends.
func (c *consumer) consume(ctx context.Context) {
	for ctx.Err() == nil {
		fetches := c.client.PollFetches(ctx)
		now := time.Now()
		fetches.EachRecord(func(r *kgo.Record) { c.check(r, now) })
		fetches.EachError(func(_ string, partition int32, err error) {
			if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
				c.counts.Truncated += loss.ConsumedTo - loss.ResetTo
			} else if ctx.Err() == nil && !kerr.IsRetriable(err) {
				c.run.stop(fmt.Errorf("cannot read partition %d: %w", partition, err))
			}
		})
	}
}

func (c *consumer) check(r *kgo.Record, now time.Time) {
	producer, index, ok := parseID(r.Value)
	switch {
	case ok && producer == markerProducer && marker(index) <= endMarker:
		c.run.markers[index].reach(r.Partition)
	case ok && producer < len(c.run.producers) && c.run.payload.matches(r.Value, r.Partition, producer, index):
		if due, first := c.run.producers[producer].ledger.read(index, r.Offset); first {
			c.meter.Add(len(r.Value), now.Sub(due))
			c.lastRead = now
		}
	default:
		c.counts.Corrupt++
	}
}

// An arrival tracks the partitions in which a marker has been read.
type arrival struct {
	reached []bool     // each element belongs to the consumer of that partition, until the consumers have returned
	events  chan int32 // has room for every partition
}

func newArrival(partitions int) arrival {
	return arrival{make([]bool, partitions), make(chan int32, partitions)}
}

func (a arrival) reach(partition int32) {
	if !a.reached[partition] {
		a.reached[partition] = true
		a.events <- partition
	}
}
