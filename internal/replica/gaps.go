package replica

import (
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A power loss leaves gaps in a log where records were not synced yet; see commitlog.Log.ContinueAt. A replica that can
// get the records from a leader or from a mirror's source fetches them again. Any other leader continues after them.

// acceptGaps lets a new leader continue after its own gaps, and after the offsets that its election has found in use on
// other replicas. It does nothing on a follower or a mirror. The caller must hold p.mu for writing.
func (p *Partition) acceptGaps() {
	log, s, err := p.leading(NoEpoch)
	if err != nil {
		return
	}
	if p.checkWritable(record.Client) != nil {
		return // a mirror fetches the lost offsets from its source again
	}
	if err := log.ContinueAt(s.assigned.UsedOffsets, s.LeaderEpoch); err != nil {
		p.topic.manager.o.Logger.Warn("cannot continue after lost offsets yet; the next append tries again",
			"partition", p.ID(),
			"err", err)
	}
}

// cutLeaderAtHole sets aside what follows the first hole of a leader's log, if the partition has other copies. The new
// leader epoch then begins at the hole, so a replica that returns with the lost records diverges there. In a mirror,
// the hole may also have had an ABORT marker, so consumers must not read past it while the source is unreachable. The
// caller must hold p.follows.
func (p *Partition) cutLeaderAtHole(s *PartitionState) error {
	log := p.log.Load()
	if log == nil || !s.Leading {
		return nil
	}
	if p.rollback.Load() != nil {
		return nil // the metadata has gone back, so the log stays unchanged until a recovery
	}
	offset, found := log.FirstHole()
	switch {
	case !found:
		return nil
	case p.topic.mirror.Load().ReadOnly(): // it fetches the offsets again
		defer s.lowerEpochStart(log)
	case len(s.assigned.Replicas) == 1:
		return nil // no other replica can diverge, so the records after the hole are still served
	default:
		// acceptGaps then skips the truncated offsets, so that none is assigned twice.
		log.ExtendGapsToEnd()
	}
	defer p.enterEpoch(log, s) // a truncation drops it
	return p.topic.manager.o.Logs.Truncate(p.ID(), discard.Truncation{
		Offset: offset,
		Reason: discard.Unsynced,
		Detail: holeReason,
	})
}

// lowerEpochStart makes the leader epoch of a mirror begin at the end of its truncated log. While the source is
// unreachable, neither the high watermark nor a follower could reach the earlier end, so the latest offset would stay
// unavailable and the ISR could not grow. The caller must hold Partition.follows.
func (s *PartitionState) lowerEpochStart(log *commitlog.Log) {
	if l := s.leadership; l != nil {
		l.epochStart.Store(min(l.epochStart.Load(), log.Offsets().End))
	}
}

const holeReason = "a power loss has taken unsynced records before these"

func hasHole(log *commitlog.Log) bool {
	_, found := log.FirstHole()
	return found
}

// AcceptedGaps returns commitlog.Log.AcceptedGaps. It takes no lock.
func (p *Partition) AcceptedGaps() []commitlog.Gap {
	if log := p.log.Load(); log != nil {
		return log.AcceptedGaps()
	}
	return nil
}
