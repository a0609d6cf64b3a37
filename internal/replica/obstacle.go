package replica

import (
	"fmt"
	"time"
)

// commitDelayMax is how long an in-sync follower may hold back the high watermark before that counts as a fault. It
// exceeds idleMax, because the leader records the progress of an idle follower only that often.
const commitDelayMax = idleMax + 2*time.Second

// CommitObstacle says why this leader does not commit new records now, or returns "". It is also "" if the partition has
// another leader, or no log. It never waits.
func (p *Partition) CommitObstacle() string {
	log, s := p.log.Load(), p.State()
	if log == nil || !s.Leading || p.resigned(s) {
		return ""
	}
	o, minISR := log.Offsets(), log.MinInsyncReplicas()
	if !s.EnoughInSync(minISR) {
		return fmt.Sprintf("the ISR is smaller than min.insync.replicas=%d", minISR)
	}
	// The lock is held for long only behind a disk that hangs, which is reported elsewhere.
	if o.HighWatermark == o.End || !p.followers.TryLock() {
		return ""
	}
	defer p.followers.Unlock()
	v := p.fullView(log, o)
	v.LagTimeMaxMs = commitDelayMax.Milliseconds()
	for _, id := range s.ISR {
		if r := s.follower(id); r != nil && !r.caughtUp(&v) {
			return fmt.Sprintf("the in-sync replica on broker %d lags by more than %v", id, commitDelayMax)
		}
	}
	return ""
}
