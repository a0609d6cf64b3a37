package replica

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// Before a recovery, some replicas may have applied a retention that only the discarded metadata had. Their log start
// offset must not spread to the replicas that still have the records.

// suspended reports whether a hold keeps the replica from adopting another replica's log start offset.
func (p *Partition) suspended() bool {
	return p.topic.manager.o.Holds.Stops(hold.AdoptLogStart, p.topic.Name)
}

// retentionWentBack reports whether the metadata has gone back to settings that delete more of the topic.
func (p *Partition) retentionWentBack() bool {
	wentBack := p.topic.manager.o.Follow.RetentionWentBack
	return wentBack != nil && wentBack(p.ID().Topic)
}

// keepsFront reports whether the follower ignores the leader's log start offset, which may be from before the leader
// suspended retention. A later increase comes from DeleteRecords, unless the leader is Kafka or an earlier release.
func (p *Partition) keepsFront(f *fetchState, leaderStart int64) bool {
	if !p.suspended() {
		return false
	}
	raisedSinceFirstResponse := leaderStart > f.firstLeaderStart
	// If the retention has gone back, even a later increase may come from a leader that applies it.
	return !raisedSinceFirstResponse || p.retentionWentBack()
}

// retentionExplains reports whether the topic's retention may have deleted a batch with the given timestamp from a log
// that has keptBytes after it. Half of retention.bytes is enough, because keptBytes can be an estimate.
func retentionExplains(c *commitlog.Config, timestamp, keptBytes int64, now time.Time) bool {
	// A negative setting means no limit.
	byTime := c.RetentionMs >= 0 && now.UnixMilli()-timestamp > c.RetentionMs
	bySize := c.RetentionBytes >= 0 && keptBytes >= c.RetentionBytes/2
	return c.Delete && (byTime || bySize)
}

// compareStarts has a follower from before a recovery copy its log again if the leader's starts elsewhere and retention
// does not explain that. It reports whether it has emptied the log.
func (f *fetcher) compareStarts(w *followedPartition) (emptied bool, err error) {
	log, _, err := w.p.hosted()
	if err != nil || log.Tiered() { // the replicas of a tiered log share their oldest records
		return false, err
	}
	id := w.p.ID()
	ours := log.Offsets().LogStart
	start, end, err := f.leader.LogOffsets(f.ctx, id.Topic, id.Partition, w.LeaderEpoch)
	c := log.Config()
	c.Delete = c.Delete && !w.p.retentionWentBack() // a retention that went back explains nothing
	var t *discard.Truncation
	switch {
	case err != nil:
	case start > ours:
		t, err = planForExtraFront(log, &c, start, end)
	case start >= 0 && start < ours: // a negative start is unknown
		t, err = f.planForMissingFront(w, log, &c)
	}
	if t == nil {
		return false, ignoreUnavailable(err)
	}
	return true, w.p.asFollower(&w.fetchState, func(log *commitlog.Log, _ *View) error {
		w.setPosition(0, -1)
		return w.p.truncate(log, *t)
	})
}

// planForExtraFront sets the log aside if it has unexpired records below the leader's offsets [start, end).
func planForExtraFront(log *commitlog.Log, c *commitlog.Config, start, end int64) (*discard.Truncation, error) {
	o := log.Offsets()
	now := time.Now()
	if o.LogStart == o.End { // an empty log has nothing to lose
		return nil, nil
	}
	// Retention deletes the oldest records first, so the last batch that the leader lacks decides.
	last, err := batchAt(log, min(start, o.End)-1, commitlog.ReadLogEnd, nil)
	if ignoreUnavailable(err) != nil {
		return nil, err
	}
	timestamp := now.UnixMilli() // an unreadable batch does not show that those before it have expired
	if last != nil {
		timestamp = last.MaxTimestamp()
	}
	// The leader reports only offsets, so its size is estimated from this log's bytes per offset.
	leaderBytes := float64(log.Size()) / float64(o.End-o.LogStart) * float64(end-start)
	if retentionExplains(c, timestamp, int64(leaderBytes), now) {
		return nil, nil
	}
	detail := fmt.Sprintf(
		"after a recovery, the leader lacks the records below offset %d, although they have not expired", start)
	return &discard.Truncation{Fully: true, Reason: discard.Diverged, Detail: detail}, nil
}

// planForMissingFront copies the log again if the leader has unexpired records below its start. Otherwise this replica
// would make the others delete them once it leads.
func (f *fetcher) planForMissingFront(
	w *followedPartition,
	log *commitlog.Log,
	c *commitlog.Config,
) (*discard.Truncation, error) {
	start := log.Offsets().LogStart
	// Retention deletes the oldest records first, so the last batch that this log lacks decides.
	sent := RequestedPartition{
		PartitionID: w.p.PartitionID(),
		Offset:      start - 1,
		LogStart:    -1,
		LeaderEpoch: w.LeaderEpoch,
		LastEpoch:   -1,
	}
	set, err := fetchOnce(f.ctx, f.leader, f.self(), sent, 1)
	if err != nil || len(set) == 0 {
		return nil, err
	}
	last, err := record.First(set)
	if err != nil || retentionExplains(c, last.MaxTimestamp(), log.Size(), time.Now()) {
		return nil, err
	}
	detail := fmt.Sprintf("after a recovery, this replica lacks the leader's records below offset %d", start)
	return &discard.Truncation{Fully: true, Reason: discard.Rebuilt, Detail: detail}, nil
}
