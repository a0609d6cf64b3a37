package group

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A group that has yet to read an added partition gets the log start offset as its committed offset. Offset 0 could be
// out of range, and most clients would then skip to the end.

const (
	// logStartTimeout limits how long one request waits for the leaders.
	logStartTimeout = time.Second
	// logStartBackoff separates the attempts of one request. The leader of a new partition needs a moment to open it.
	logStartBackoff = 50 * time.Millisecond
	// logStartPatience is how long consumers must retry while a log start offset is unknown. They wait with all their
	// partitions, so it covers a failover but not an outage. It is shorter than their default.api.timeout.ms.
	logStartPatience = 30 * time.Second
	// logStartMemory is how long an outage is remembered after the last request that it has affected.
	logStartMemory = 10 * time.Minute
)

// A LogRange is the query for the offsets that consumers can read in one partition, and its result.
type LogRange struct {
	Topic      *metadata.Topic
	Partition  int32 // must exist in Topic
	Start, End int64 // each is -1 if it is not known
}

func unknownRange(t *metadata.Topic, partition int32) LogRange { return LogRange{t, partition, -1, -1} }

// A partitionID identifies a partition across the deletion of its topic.
type partitionID struct {
	topic uuid.UUID
	index int32
}

func (r LogRange) id() partitionID { return partitionID{r.Topic.ID, r.Partition} }

// An outage is a series of failures to read the log start offset of a partition.
type outage struct{ began, lastFailed time.Time }

// outages holds the outages of all shards. Its methods may be called concurrently.
type outages struct {
	mu          sync.Mutex
	byPartition map[partitionID]outage
}

// record stores the results of an attempt, and reports whether an outage among them is younger than logStartPatience.
func (o *outages) record(ranges []LogRange, now time.Time) (isYoung bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byPartition == nil {
		o.byPartition = map[partitionID]outage{}
	}
	maps.DeleteFunc(o.byPartition, func(_ partitionID, old outage) bool { return now.Sub(old.lastFailed) > logStartMemory })
	for _, r := range ranges {
		if r.Start >= 0 {
			delete(o.byPartition, r.id())
			continue
		}
		current, known := o.byPartition[r.id()]
		if !known {
			current.began = now
		}
		current.lastFailed = now
		o.byPartition[r.id()] = current
		isYoung = isYoung || now.Sub(current.began) < logStartPatience
	}
	return isYoung
}

// haveJustFailed reports whether another attempt would probably only wait again.
func (o *outages) haveJustFailed(r LogRange, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	current, known := o.byPartition[r.id()]
	return known && now.Sub(current.lastFailed) < logStartTimeout
}

// resolveLogStarts sets the offsets that stand for the log start offset. One that cannot be read stays 0. For a
// consumer, it returns coordinator.ErrLoading instead during the first logStartPatience of an outage.
func (c *Coordinator) resolveLogStarts(ctx context.Context, topics []TopicOffsets, forConsumer bool) error {
	if c.o.LogRanges == nil {
		return nil
	}
	var ranges []LogRange
	var targets []*PartitionOffset
	for _, fetched := range topics {
		for i := range fetched.Offsets {
			o := &fetched.Offsets[i]
			if !o.atLogStart {
				continue
			}
			t := c.o.Metadata().Topic(fetched.Topic)
			if t == nil || int(o.Partition) >= len(t.Partitions) {
				continue
			}
			// A tool lists the offsets of many groups, and must not wait for a hanging leader with each of them.
			if r := unknownRange(t, o.Partition); forConsumer || !c.o.outages.haveJustFailed(r, c.o.Now()) {
				ranges, targets = append(ranges, r), append(targets, o)
			}
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, logStartTimeout)
	defer cancel()
	for {
		c.o.LogRanges(ctx, ranges)
		mustWait := c.o.outages.record(ranges, c.o.Now()) && forConsumer
		if !mustWait {
			break
		}
		if backoff.Sleep(ctx, logStartBackoff) != nil {
			return coordinator.ErrLoading
		}
	}
	for i, r := range ranges {
		targets[i].Offset = max(r.Start, 0)
	}
	return nil
}
