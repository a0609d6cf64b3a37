package quorum

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// catchUpInterval is how often CatchUp repeats a failed request. It also looks that often for the batches of an
// election or a voter change, which are not published.
const catchUpInterval = 20 * time.Millisecond

var errNoHighWatermark = errors.New("the active controller does not know the high watermark of the metadata log yet")

// CatchUp waits until the subscribers have seen every change that the quorum had committed when it was called. It reads
// the high watermark of another leader with one Fetch request to leader, which Kafka's controllers serve too. It fails
// only when ctx is done, and may be called concurrently.
func (q *Quorum) CatchUp(ctx context.Context, leader Source) error {
	var end OffsetAndEpoch
	var err error
	if timeout := backoff.Retry(ctx, backoff.Fixed(catchUpInterval), func() bool {
		end, err = q.highWatermark(ctx, leader)
		return err == nil
	}); timeout != nil {
		return cmp.Or(err, timeout)
	}
	for {
		// The channel is taken before the check, so that a publication in between is not missed.
		published := q.machine.publications.next()
		if q.hasPublished(end) {
			return nil
		}
		select {
		case <-published:
		case <-time.After(catchUpInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// highWatermark returns the end of the committed batches according to the leader, which may be this node.
func (q *Quorum) highWatermark(ctx context.Context, leader Source) (OffsetAndEpoch, error) {
	l := q.Leader()
	r := FetchRequest{
		Replica:       Identity{NodeID: metalog.NoNode},
		Epoch:         l.Epoch,
		From:          q.LogEnd(),
		HighWatermark: -1,
		MaxBytes:      1,
	}
	var a FetchResponse
	var err error
	if q.Leads() {
		a, err = q.Fetch(ctx, r)
	} else {
		a, err = leader.Fetch(ctx, l.Address, r)
	}
	if err == nil && a.HighWatermark < 0 {
		err = errNoHighWatermark
	}
	return OffsetAndEpoch{Offset: a.HighWatermark, Epoch: l.Epoch}, err
}

// hasPublished reports whether the subscribers have seen all metadata records below the high watermark end.
func (q *Quorum) hasPublished(end OffsetAndEpoch) bool {
	next := q.machine.publishedEnd.Load()
	if next >= end.Offset {
		return true
	}
	// The image can stay below the high watermark, because the batches of an election or a voter change are not
	// published. It is then enough that this log has the remaining batches, and that none of them changes the image.
	if next < q.log.StartOffset() || !q.log.HasPrefix(end) {
		return false
	}
	for index, last := q.log.IndexAt(next), q.log.IndexAt(end.Offset-1); index <= last; index++ {
		var entry raft.Log
		if q.log.GetLog(index, &entry) != nil || changesImage(&entry) {
			return false
		}
	}
	return true
}

// changesImage reports whether an entry has records other than control records and the NoOpRecord of a new leader's
// barrier, which raft does not pass to the state machine.
func changesImage(entry *raft.Log) bool {
	if entry.Type != raft.LogCommand {
		return false
	}
	if record.Batch(entry.Data).Count() != 1 {
		return true
	}
	records, err := metalog.DecodeBatch(entry.Data)
	if err != nil || len(records) != 1 {
		return true
	}
	noOp, isNoOp := records[0].(*metadata.NoOpRecord)
	return !isNoOp || len(noOp.Changes) > 0
}
