package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	fetchWait = 5 * time.Second

	// skippedLogMax is how many skipped records of a partition are logged one by one.
	skippedLogMax = 10
)

// An assignment is a shard, and the leader epoch in which a tailer reads it.
type assignment struct {
	*shard
	epoch int32
}

// A tailer replays the partitions that one broker leads.
type tailer struct {
	c        *Catalog
	r        *replay
	leader   int32
	assigned []assignment
	stop     func() // waits until the tailer has ended
}

// A cursor is a tailer's state for one partition. After a leader change or an error, the tailer locates the shard's
// position in the leader's log and reads the last replayed batch again. If that batch differs, the log was truncated by
// an unclean election or the snapshot belongs to another log, and the replay starts over.
type cursor struct {
	assignment
	located   bool
	verifying bool  // the next fetch starts with the last replayed batch
	start     int64 // the log start offset and the high watermark when the cursor was located
	end       int64
	reported  bool // the current failure was logged
}

func (c *Catalog) startTailer(ctx context.Context, r *replay, leader int32, assigned []assignment) *tailer {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	t := &tailer{c: c, r: r, leader: leader, assigned: assigned, stop: func() { cancel(); <-done }}
	go func() {
		defer close(done)
		t.run(ctx)
	}()
	return t
}

func (t *tailer) run(ctx context.Context) {
	cursors := make([]cursor, len(t.assigned))
	for i, a := range t.assigned {
		cursors[i].assignment = a
	}
	retry := backoff.Exponential(10*time.Millisecond, time.Second)
	var retryAt time.Time
	for ctx.Err() == nil {
		if lost, queries := pick(cursors, false); len(lost) > 0 && !time.Now().Before(retryAt) {
			t.locate(ctx, lost, queries)
			retryAt = time.Now().Add(retry.Next())
		}
		located, queries := pick(cursors, true)
		wait := fetchWait
		if len(located) < len(cursors) {
			wait = max(time.Until(retryAt), time.Millisecond)
		}
		if len(located) == 0 {
			_ = backoff.Sleep(ctx, wait) // the loop checks ctx
			continue
		}
		t.c.o.Log.Fetch(ctx, t.r.topicID, t.leader, queries, wait)
		healthy := len(located) == len(cursors)
		for i, k := range located {
			err, before := queries[i].Err, k.at.next
			if err == nil {
				err = t.consume(k, queries[i].Batches)
			}
			if errors.Is(err, record.ErrCorrupt) && k.salvaging.Load() {
				t.skipCorrupt(k)
				err = nil
			}
			if err == nil && k.at.next == before && before < k.end {
				healthy = false // reading the last replayed batch again does not show that the next one is readable
				continue
			}
			t.report(ctx, k, err)
			healthy = healthy && err == nil
		}
		if healthy {
			retry.Reset()
		}
	}
}

// pick returns the cursors that are located, or those that are not, and a query for each.
func pick(cursors []cursor, located bool) (list []*cursor, queries []Query) {
	for i := range cursors {
		if k := &cursors[i]; k.located == located {
			q := Query{Partition: k.index, LeaderEpoch: k.epoch, Offset: k.at.next}
			if k.verifying {
				q.Offset = k.at.base
			}
			list, queries = append(list, k), append(queries, q)
		}
	}
	return list, queries
}

// report records the result of an attempt to read a partition.
func (t *tailer) report(ctx context.Context, k *cursor, err error) {
	if ctx.Err() != nil {
		return
	}
	k.failure.set(err)
	if err == nil {
		k.reported = false
		return
	}
	k.located = false
	if !k.reported && k.failure.lasting() != nil {
		k.reported = true
		t.c.o.Logger.Warn("cannot read remote log metadata; retrying", "partition", k.name(), "leader", t.leader, "offset", k.at.next, "err", err)
	}
}

func (s *shard) name() topic.Partition {
	return topic.Partition{Topic: topic.RemoteLogMetadata, Partition: s.index}
}

// locate compares the positions of cursors with the range of the leader's logs.
func (t *tailer) locate(ctx context.Context, cursors []*cursor, ends []Query) {
	starts := append([]Query(nil), ends...)
	t.c.o.Log.Starts(ctx, t.leader, starts)
	t.c.o.Log.Ends(ctx, t.leader, ends)
	for i, k := range cursors {
		if err := cmp.Or(starts[i].Err, ends[i].Err); err != nil {
			t.report(ctx, k, err)
			continue
		}
		k.located, k.start, k.end = true, starts[i].Offset, ends[i].Offset
		switch {
		case k.at.next > k.end:
			t.startOver(k)
		case k.at.next < k.start:
			if k.at.next > 0 {
				t.c.o.Logger.Info("remote log metadata was deleted before this broker read it; replaying the partition from its start",
					"partition", k.name(), "from", k.at.next, "to", k.start-1)
			}
			t.restart(k) // the missed records may have deleted any of the known segments
		}
		k.verifying = k.at.next > 0 && k.at.base >= k.start
		t.publish(k)
	}
}

// startOver discards the state of a shard that does not match the leader's log.
func (t *tailer) startOver(k *cursor) {
	t.c.o.Logger.Warn("the replayed remote log metadata does not match the leader's log; replaying the partition from its start",
		"partition", k.name(), "leader", t.leader, "offset", k.at.next, "end", k.end)
	t.restart(k)
}

// restart discards the state of a shard, and continues at the log start offset.
func (t *tailer) restart(k *cursor) {
	if k.reset(position{next: k.start, base: -1, missedBefore: k.start}) {
		t.r.readied.Add(-1)
	}
	k.verifying = false
	t.r.unsaved.Add(saveRecords)
}

// consume applies fetched batches and publishes the result.
func (t *tailer) consume(k *cursor, batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	defer t.publish(k)
	for b, err := range record.Batches(batches) {
		if err == nil {
			err = b.Verify()
		}
		switch {
		case err != nil:
			return fmt.Errorf("offset %d: %w", k.at.next, err)
		case k.verifying && logmatch.StampOf(b) != logmatch.Stamp{BaseOffset: k.at.base, LeaderEpoch: k.at.epoch, CRC: k.at.crc}:
			t.startOver(k)
			return nil
		case k.verifying:
			k.verifying = false
		case b.NextOffset() > k.at.next:
			t.applyBatch(k.shard, b)
		}
	}
	return nil
}

func (t *tailer) applyBatch(s *shard, b record.Batch) {
	if !b.IsControl() {
		offset := b.BaseOffset()
		for r, err := range b.Records() {
			if err == nil {
				if offset = r.Offset; offset >= s.at.next {
					err = t.applyRecord(s, &r)
				}
			}
			if err == nil {
				continue
			}
			s.at.skipped++
			if s.at.skipped <= skippedLogMax {
				t.c.o.Logger.Error("skipped an unknown or malformed record of the remote log metadata; a Kafka broker stops reading the topic at such a record",
					"partition", s.name(), "offset", offset, "err", err)
			}
		}
	}
	last := logmatch.StampOf(b)
	s.at.next, s.at.base, s.at.epoch, s.at.crc = b.NextOffset(), last.BaseOffset, last.LeaderEpoch, last.CRC
	if t.r.unsaved.Add(int64(b.Count())) >= saveRecords {
		select {
		case t.r.save <- struct{}{}:
		default:
		}
	}
}

var errMisplaced = errors.New("the record is in the wrong partition")

func (t *tailer) applyRecord(s *shard, r *record.Record) error {
	c := &s.decoded
	if err := c.decode(r.Value); err != nil {
		return err
	}
	if PartitionFor(c.Partition, t.r.count) == s.index {
		if err := s.apply(c); err != nil {
			return err
		}
		return s.applyHeaders(r)
	}
	if !t.r.unverified {
		return errMisplaced
	}
	err := fmt.Errorf("%s has %d partitions, but its records were not written for %d: set %s to the number that the topic was created with",
		topic.RemoteLogMetadata, len(t.r.shards), t.r.count, partitionsKey)
	t.r.misplaced.Store(&err)
	return err
}

const partitionsKey = "rlmm.config.remote.log.metadata.topic.num.partitions"

// publish makes the applied records of a shard visible, and tells the watchers.
func (t *tailer) publish(k *cursor) {
	k.at.verified, k.at.leaderEpoch = !k.verifying, k.epoch
	views := k.publish()
	_, ready := k.progress()
	if !ready && !k.verifying && k.at.next >= k.end {
		k.setReady()
		ready = true
		if t.r.readied.Add(1) == int64(len(t.r.shards)) && t.r.unverified {
			views, _ = t.c.Partitions()
		} else {
			views, _, _ = k.published()
		}
	}
	t.c.wake()
	if ready && t.r.usable() == nil {
		t.c.notify(views)
	}
}
