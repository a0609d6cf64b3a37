package replica

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// The values of Partition.tierCheck say where a new leader of a tiered partition must look for records that its log
// lacks. It rejects requests until then, because it could otherwise assign offsets that the tier holds.
const (
	checkNothing int32 = iota
	checkCatalog
	checkBucketIfAvailable // and the catalog
	checkBucket            // and the catalog
)

// A newLeaderLog describes the log of a replica that becomes the leader.
type newLeaderLog struct {
	blank      bool // it has neither records nor leader epochs
	created    bool // this process has created it for an existing partition
	incomplete bool // see commitlog.Log.RestartIncomplete
}

// tierCheckFor returns the check for a new leader. A clean election and a new topic need none. A replica that still has
// its log does not depend on the store.
func tierCheckFor(mp *metadata.Partition, l newLeaderLog) int32 {
	unclean := mp.RecoveryState == metadata.Recovering
	emptied := l.blank && !mp.CleanSince(0)
	switch {
	case l.incomplete:
		// A crash has interrupted a restart after the tier, and the producer state must be loaded from there again.
		return checkBucket
	case l.created && (emptied || unclean):
		// The replica has lost its log, so the tier may have the only copy of the records.
		return checkBucket
	case unclean && len(mp.Replicas) > 1:
		// Another leader may have uploaded more than this log has. The catalog announces each upload, so the search of
		// the bucket is only a precaution.
		return checkBucketIfAvailable
	case unclean:
		// The only replica has kept its log, but may have lost the end of it.
		return checkCatalog
	case emptied:
		// This election is clean, but an earlier unclean one may have left all replicas without the uploaded records.
		return checkCatalog
	case l.blank && l.created && len(mp.Replicas) == 1:
		// An only replica can lose its log without an unclean election.
		return checkCatalog
	}
	return checkNothing
}

// setTierCheck must run before the state s replaces old. The caller must hold p.mu.
func (p *Partition) setTierCheck(old, s *PartitionState) {
	m := p.topic.manager
	log := p.log.Load()
	staysFollower := old != nil && !old.Leading && !s.Leading
	if staysFollower && s.Leader != metadata.NoLeader {
		p.tierCheck.Store(checkNothing) // the log follows that of another leader
	}
	// If the metadata has skipped a leader epoch, another broker may have led and uploaded in it.
	ledUntilNow := old != nil && old.Leading && s.LeaderEpoch-old.LeaderEpoch <= 1
	if !m.o.LeadersAwaitTier || !s.Leading || ledUntilNow {
		return
	}
	check := checkNothing
	switch {
	case log == nil && m.o.LogConfig(p.topic.Name).Tiered: // the log may still be created, and is then empty
		check = tierCheckFor(s.assigned, newLeaderLog{blank: true, created: p.created})
	case log != nil && log.Tiered():
		o := log.Offsets()
		check = tierCheckFor(s.assigned, newLeaderLog{
			blank:      o.LogStart == o.End && len(log.Epochs()) == 0,
			created:    p.created,
			incomplete: log.RestartIncomplete(),
		})
	}
	p.tierCheck.Store(max(check, p.tierCheck.Load())) // an earlier leadership may have ended before its check
}

// AwaitsTier reports whether the leader rejects requests until Resume, and whether the bucket is searched first.
func (p *Partition) AwaitsTier() (waits, searchBucket bool) {
	check := p.tierCheck.Load()
	if check == checkNothing {
		return false, false
	}
	log := p.log.Load()
	// The check stays stored when the leadership ends or tiering is turned off, but then rejects no request.
	waits = p.State().Leading && log != nil && log.Tiered()
	return waits, waits && check >= checkBucketIfAvailable
}

// LostLog reports whether the leader awaits the tier because its log was recreated or is incomplete.
func (p *Partition) LostLog() bool { return p.tierCheck.Load() == checkBucket }

// Resume lets the leader of an epoch serve requests. If c is not nil, its log first restarts after the tier.
func (p *Partition) Resume(epoch int32, c *commitlog.Continuation) error {
	if c != nil {
		if err := p.continueAfterTier(epoch, c); err != nil {
			return err
		}
	}
	if p.tierCheck.Load() == checkNothing {
		return nil
	}
	var err error
	p.change(func(s *PartitionState) *PartitionState {
		var log *commitlog.Log
		log, _, err = p.elected(epoch)
		if err != nil {
			return s
		}
		next := *s
		v := p.fullView(log, log.Offsets())
		if s.leadership != nil { // the epoch starts now, and the followers could not fetch before
			next.leadership = (*PartitionState)(nil).lead(&next, s.Leader, &v)
		} else if s.Commits(v.MinISR) {
			log.IncrementHighWatermark(v.End) // an only replica has committed all that it has
		}
		p.tierCheck.Store(checkNothing)
		return &next
	})
	return err
}

// elected is like leading, but also succeeds while the leader waits for the tier.
func (p *Partition) elected(epoch int32) (*commitlog.Log, *PartitionState, error) {
	log, s, err := p.online()
	if err == nil {
		err = s.CheckLeader(epoch)
	}
	return log, s, err
}

// continueAfterTier restarts the leader's log. Requests stay rejected afterwards, also if it fails halfway.
func (p *Partition) continueAfterTier(epoch int32, c *commitlog.Continuation) error {
	p.follows.Lock()
	defer p.follows.Unlock()
	log, err := p.rejectRequests(epoch, c.Replaces)
	if err != nil {
		return err
	}
	m := p.topic.manager
	if invariant.Enabled() {
		invariant.Assert(p.checkFrozenForTier(log, c))
	}
	// RestartAfter destroys the local records, so they are set aside first unless the tier has them all.
	if !c.Redundant {
		detail := fmt.Sprintf(
			"the leader continues at offset %d, after the tier, which may lack some of these records", c.End)
		err = p.truncate(log, discard.Truncation{
			Offset: c.LogStart,
			Fully:  true,
			Reason: discard.Diverged,
			Detail: detail,
		})
		if err != nil {
			return err
		}
	}
	if err := m.o.Logs.RestartAfter(p.ID(), c.RemoteState); err != nil {
		return err
	}
	log.EnterEpoch(epoch) // the restart has replaced the leader epochs with those of the tier
	// The markers of the transactions that are open at the end of the tier are lost, so nothing else would end them.
	for _, marker := range c.Markers {
		_, err := log.AppendAsLeader(marker, epoch, commitlog.AppendOptions{Origin: record.Coordinator})
		if err != nil {
			return err
		}
	}
	m.o.Logger.Warn(
		"leader continues after the records in remote storage; later records that were not uploaded are lost",
		"partition", p.ID(),
		"log start", c.LogStart,
		"local start", c.End,
		"previous log end", c.Replaces,
		"ended transactions", len(c.Markers))
	return log.Flush()
}

// checkFrozenForTier checks a leader whose log is about to restart after the tier. Invariant: it accepts no append, and
// its log still ends where the comparison with the tier saw it end. Otherwise the restart could destroy an acknowledged
// record. The caller must hold p.follows.
func (p *Partition) checkFrozenForTier(log *commitlog.Log, c *commitlog.Continuation) error {
	if !log.Tiered() {
		return nil // tiering was turned off meanwhile, which admits appends again
	}
	check := p.tierCheck.Load()
	if end := log.Offsets().End; check == checkNothing || end != c.Replaces {
		return fmt.Errorf("%v: the log restarts after the tier with check %d and end %d, but was compared up to %d",
			p.ID(), check, end, c.Replaces)
	}
	return nil
}

// rejectRequests makes a leader wait for the tier, unless its log no longer ends at end.
func (p *Partition) rejectRequests(epoch int32, end int64) (*commitlog.Log, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	log, _, err := p.elected(epoch)
	if err != nil {
		return nil, err
	}
	// A cleanly elected leader accepts writes during the comparison, whose result does not cover those records.
	if log.Offsets().End != end {
		return nil, fmt.Errorf("%v: records were appended while the log was compared with the tier", p.ID())
	}
	p.tierCheck.CompareAndSwap(checkNothing, checkCatalog) // keeps a stricter check
	// The offsets of earlier appends are about to get other records. Producers that wait for them must not be
	// acknowledged.
	p.tenure.Add(1)
	p.wakeFetches()
	return log, nil
}
