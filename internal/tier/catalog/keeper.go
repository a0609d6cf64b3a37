package catalog

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// spareRecords is how many records a partition may have in addition to twice those that a checkpoint needs.
	spareRecords = 1000

	// trimRounds is how many rounds the records before a checkpoint stay, so that slow readers miss no deletion.
	trimRounds = 10
)

// A LocalLog is this broker's replicas of __remote_log_metadata. The methods with a Query fail unless this broker leads
// the partition in the query's epoch.
type LocalLog interface {
	// AppendAt appends a batch with acks=all, but only if the log ends at q.Offset, which is above 0.
	AppendAt(ctx context.Context, topicID uuid.UUID, q Query, batch []byte) error

	// Trim syncs the log, and then raises its start offset to q.Offset.
	Trim(topicID uuid.UUID, q Query) error

	// RollTrimmed rolls the log of a leader or follower if its active segment has trimmed records, so that the next trim
	// can delete the file. It does nothing if this broker has no replica.
	RollTrimmed(partition int32) error

	// TopicExists reports whether the metadata has a topic, or keeps it for an undelete.
	TopicExists(uuid.UUID) bool
}

// A Keeper limits the size of the partitions of __remote_log_metadata that this broker leads, and repairs them. Its
// methods may be called concurrently.
type Keeper struct {
	c   *Catalog
	log LocalLog

	turn   chan struct{} // held while a partition is changed; guards upkeep
	upkeep map[led]*upkeep
}

// led is a shard whose partition this broker leads.
type led struct {
	assignment
	r *replay
}

func (l led) query(offset int64) Query {
	return Query{Partition: l.index, LeaderEpoch: l.epoch, Offset: offset}
}

// upkeep is what the rounds remember about a partition.
type upkeep struct {
	writer *checkpointWriter // of an interrupted checkpoint, or nil
	waited int               // rounds in which a trim was possible
	failed bool              // the last round has failed
}

// NewKeeper returns a Keeper for a catalog that has a Log.
func NewKeeper(c *Catalog, log LocalLog) *Keeper {
	return &Keeper{c: c, log: log, turn: make(chan struct{}, 1)}
}

// Run does a round after every interval, until ctx is done.
func (k *Keeper) Run(ctx context.Context, interval time.Duration) {
	for backoff.Sleep(ctx, interval) == nil {
		k.round(ctx)
	}
}

func (k *Keeper) round(ctx context.Context) {
	k.turn <- struct{}{}
	defer func() { <-k.turn }()
	list, count := k.leading()
	before := k.upkeep
	k.upkeep = map[led]*upkeep{}
	for _, l := range list {
		u := cmp.Or(before[l], new(upkeep))
		k.upkeep[l] = u
		err := k.maintain(ctx, l, u)
		if err != nil && !u.failed && ctx.Err() == nil && k.leads(l) {
			k.c.o.Logger.Warn("cannot delete obsolete remote log metadata; retrying", "partition", l.name(), "err", err)
		}
		u.failed = err != nil
	}
	for i := range int32(count) {
		_ = k.log.RollTrimmed(i) // the log reports a failure of its disk, and the next round tries again
	}
}

// leading returns the shards that this broker leads, and the number of all that are in use.
func (k *Keeper) leading() (list []led, count int) {
	r := k.c.replay.Load()
	t, _ := k.c.o.Log.Topic()
	if r == nil || !r.follows(t) || r.misplaced.Load() != nil {
		return nil, 0
	}
	for i, l := range t.Leaders[:r.count] {
		if l.ID == k.c.o.NodeID {
			list = append(list, led{assignment{r.shards[i], l.Epoch}, r})
		}
	}
	return list, r.count
}

func (k *Keeper) leads(l led) bool {
	t, _ := k.c.o.Log.Topic()
	return l.r.follows(t) && t.Leaders[l.index] == Leader{k.c.o.NodeID, l.epoch}
}

// checkpointDue reports whether a partition that starts at the given offset needs a checkpoint of that many records.
func checkpointDue(at position, start, records int64) bool {
	switch {
	case at.missedBefore > 0 || at.skipped > 0: // a checkpoint would hide the loss, or drop records of a newer format
		return false
	case start > at.checkpoint: // needed records were deleted, but this broker has read them
		return true
	}
	return start == at.checkpoint && at.next-start > 2*records+spareRecords
}

// maintain writes a checkpoint or trims the log, if one of these is due.
func (k *Keeper) maintain(ctx context.Context, l led, u *upkeep) error {
	views, at, ready := l.published()
	if !ready || !at.verifiedIn(l.epoch) || l.r.usable() != nil {
		return nil
	}
	start, _, err := k.offsets(ctx, l)
	if err != nil {
		return err
	}
	var records int64
	for _, v := range views {
		records += v.recordsToRestate(k.log.TopicExists)
	}
	if checkpointDue(at, start, records) {
		if u.writer == nil {
			u.writer = newCheckpointWriter(l, k.log.TopicExists)
		}
		if u.writer.began.missedBefore == 0 {
			err = k.write(ctx, u.writer, true)
		}
		if err == nil || errors.Is(err, errSuperseded) {
			u.writer, u.waited = nil, 0
		}
		return err
	}
	u.writer = nil
	if start >= at.checkpoint {
		return nil
	}
	u.waited++
	if u.waited < trimRounds {
		return nil
	}
	return k.trim(ctx, l, at.checkpoint)
}

// trim deletes the records before a checkpoint, unless the checkpoint has become corrupt since it was written.
func (k *Keeper) trim(ctx context.Context, l led, checkpoint int64) error {
	at, _ := l.progress()
	if err := k.verify(ctx, l, checkpoint, at.next); err != nil {
		return err
	}
	return k.log.Trim(l.r.topicID, l.query(checkpoint))
}

// offsets returns the log start offset and the high watermark.
func (k *Keeper) offsets(ctx context.Context, l led) (start, end int64, err error) {
	q := []Query{l.query(0), l.query(0)}
	k.c.o.Log.Starts(ctx, k.c.o.NodeID, q[:1])
	k.c.o.Log.Ends(ctx, k.c.o.NodeID, q[1:])
	return q[0].Offset, q[1].Offset, cmp.Or(q[0].Err, q[1].Err)
}

// awaitReplay waits until the shard reflects this broker's log up to an offset.
func (k *Keeper) awaitReplay(ctx context.Context, l led, offset int64) error {
	err := k.c.waitUntil(ctx, func() error {
		at, _ := l.progress()
		if k.leads(l) && (at.next < offset || !at.verifiedIn(l.epoch)) {
			return errLagging
		}
		return nil
	})
	if !k.leads(l) {
		return errSuperseded
	}
	return err
}
