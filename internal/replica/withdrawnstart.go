package replica

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// withdrawnStartInterval is how often withdrawn replicas request the log start offsets of their leaders.
const withdrawnStartInterval = 15 * time.Second

// adoptLogStarts applies the leaders' log start offsets to the withdrawn replicas that do not fetch. DeleteRecords
// would otherwise never free the space that they need to rejoin.
func (m *Manager) adoptLogStarts(ctx context.Context) {
	if m.Image().ReplicaCounts(m.o.NodeID).Lost == 0 { // no replica is withdrawn
		return
	}
	byLeader := map[int32][]*Partition{}
	m.Partitions(func(p *Partition) {
		log, s, err := p.hosted()
		if err == nil && p.mayAdoptStart(log, s) {
			byLeader[s.Leader] = append(byLeader[s.Leader], p)
		}
	})
	for id, partitions := range byLeader {
		m.adoptLogStartsOf(ctx, id, partitions)
	}
}

// adoptLogStartsOf handles the partitions of one leader. The next round repeats the requests that fail.
func (m *Manager) adoptLogStartsOf(ctx context.Context, broker int32, partitions []*Partition) {
	leader := m.o.Follow.Leader(broker, repairerIndex)
	defer leader.Close()
	for _, p := range partitions {
		id := p.ID()
		s := p.State()
		if ctx.Err() != nil || s.Leader != broker { // the leader may have changed during the earlier requests
			continue
		}
		start, err := leader.Lookup(ctx, id.Topic, id.Partition, s.LeaderEpoch, commitlog.Earliest)
		if err != nil || start.Offset <= p.logStart() {
			continue
		}
		err = p.adoptStart(s.LeaderEpoch, start.Offset)
		if err != nil {
			m.o.Logger.Warn("cannot delete the records that the leader has deleted; retrying",
				"partition", id,
				"log start", start.Offset,
				"err", err)
		}
	}
}

// mayAdoptStart reports whether a withdrawn replica does not fetch, and has records that are known to be from its leader's history.
// Any other log has to be compared by a fetcher first.
func (p *Partition) mayAdoptStart(log *commitlog.Log, s *PartitionState) bool {
	if !s.hasLeaderToFollow() || !p.idlesWithdrawn(s) {
		return false
	}
	last := log.LastRecordEpoch()
	var known facts
	known.add(noRecords, log.Size() == 0)
	known.add(passedOn, s.assigned.Inherited(last, log.Offsets().End))
	known.add(epochsReused, metadata.RecoveredSince(s.LeaderEpoch, last))
	known.add(retentionHeld, p.suspended())
	return fateOf(startsWhileIdle, known).action == deleteRecords
}

// adoptStart deletes the records below the log start offset that the leader has reported in a leader epoch.
func (p *Partition) adoptStart(epoch int32, start int64) error {
	p.follows.Lock()
	defer p.follows.Unlock()
	log, s, err := p.hosted()
	// The request to the leader ran without the lock. Meanwhile another leader may have been elected, for whose history
	// start does not hold, or the replica may have begun to fetch.
	if err != nil || s.LeaderEpoch != epoch || !p.mayAdoptStart(log, s) {
		return nil
	}
	o := log.Offsets()
	if start >= o.End { // the leader has deleted every record of this log
		return p.truncate(log, discard.Truncation{Offset: start, Fully: true, Reason: discard.Retention})
	}
	// The log start offset cannot pass the high watermark, which does not advance while the replica is withdrawn.
	return log.IncrementLogStart(min(start, o.HighWatermark))
}
