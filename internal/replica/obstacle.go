package replica

import (
	"fmt"
	"slices"
	"time"
)

// commitDelayMax is how long an in-sync follower may hold back the high watermark before that counts as a fault.
const commitDelayMax = 7 * time.Second

// firstFetchDelayMax replaces commitDelayMax until a follower has fetched from a new leader. Writes may already have
// failed for some time before the election.
const firstFetchDelayMax = 2 * time.Second

// CommitObstacle says why this leader does not commit new records now, or returns "". It is also "" if the partition
// has another leader, or no log. It never waits for the disk.
func (p *Partition) CommitObstacle() string {
	log := p.log.Load()
	s := p.State()
	if log == nil || !s.Leading || p.resigned(s) {
		return ""
	}
	o := log.Offsets()
	minISR := log.MinInsyncReplicas()
	if !s.EnoughInSync(minISR) {
		return fmt.Sprintf("the ISR is smaller than min.insync.replicas=%d", minISR)
	}
	// Nothing waits for a commit. After an election, that does not show yet that the followers can reach this leader.
	if o.HighWatermark == o.End && !p.awaitsFirstFetch(s) {
		return ""
	}
	v := p.fullView(log, o)
	v.LagTimeMaxMs = commitDelayMax.Milliseconds()
	p.progress.Lock() // not p.followers, which may be held during a wait for the disk
	defer p.progress.Unlock()
	for _, id := range s.ISR {
		r := s.follower(id)
		switch {
		case r == nil: // the leader itself
		case !r.caughtUp(&v):
			return fmt.Sprintf("the in-sync replica on broker %d lags by more than %v", id, commitDelayMax)
		case r.LogEnd < 0 && v.NowMs-r.lastCaughtUpMs() > firstFetchDelayMax.Milliseconds():
			return fmt.Sprintf("the in-sync replica on broker %d has not fetched from the new leader within %v",
				id, firstFetchDelayMax)
		}
	}
	return ""
}

// awaitsFirstFetch reports whether an in-sync follower has not fetched since this leader's election, so that it is
// unknown whether a write would be committed. A new partition does not count, because its followers may have thousands
// of logs to create.
func (p *Partition) awaitsFirstFetch(s *PartitionState) bool {
	p.progress.Lock()
	defer p.progress.Unlock()
	return s.LeaderEpoch > 0 && slices.ContainsFunc(s.ISR, func(id int32) bool {
		r := s.follower(id)
		return r != nil && r.LogEnd < 0
	})
}
