package replica

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// LeaderEpoch returns the partition's leader epoch, and whether this broker leads in it with a usable log.
func (p *Partition) LeaderEpoch() (epoch int32, leads bool) {
	_, s, err := p.elected(NoEpoch)
	return s.LeaderEpoch, err == nil
}

// AdvanceLogStart raises the log start offset for remote retention, at most to the high watermark, and stores it. It
// returns the lowest log start offset of the in-sync and eligible replicas, or -1 while one of them is unknown. It
// fails unless this broker leads in the given epoch.
func (p *Partition) AdvanceLogStart(epoch int32, offset int64) (replicated int64, err error) {
	log, _, err := p.leading(epoch)
	if err != nil {
		return -1, err
	}
	before := log.Offsets()
	if err := log.IncrementLogStart(min(offset, before.HighWatermark)); err != nil {
		return -1, err
	}
	if replicated = log.Offsets().LogStart; replicated > before.LogStart {
		p.wakeProduces() // DeleteRecords waits on the same list for the low watermark
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	s := p.State()
	replicated = s.ReplicatedStart(replicated)
	if invariant.Enabled() {
		invariant.Assert(p.checkStartReplicated(s, replicated))
	}
	// The leadership may have ended meanwhile. Without followers in s, the result would then be this log's own start.
	return replicated, s.CheckLeader(epoch)
}

// checkStartReplicated checks the offset below which the tier may delete segments. Invariant: no in-sync follower
// starts below it, because such a follower could be elected and would then serve offsets whose records are gone. The
// caller must hold p.followers.
func (p *Partition) checkStartReplicated(s *PartitionState, start int64) error {
	for _, id := range s.ISR {
		if r := s.follower(id); r != nil && r.LogStart < start {
			return fmt.Errorf("%v: the log start offset %d counts as replicated, but in-sync broker %d starts at %d",
				p.ID(), start, id, r.LogStart)
		}
	}
	return nil
}
