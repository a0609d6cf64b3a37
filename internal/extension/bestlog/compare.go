package bestlog

import (
	"cmp"
	"slices"
)

// A State says whether the controller knows a replica's log, or why it does not.
type State string

// The states of a replica.
const (
	Reported     State = "reported"
	Silent       State = "silent"       // its broker is unfenced, but has not reported yet
	Starting     State = "starting"     // its broker is loading its logs
	Down         State = "down"         // its broker is fenced or shutting down
	Offline      State = "offline"      // its broker cannot use the log
	Unsupported  State = "unsupported"  // its broker is Apache Kafka or an earlier release, and sends no reports
	Unregistered State = "unregistered" // the operator has removed its broker, so no election waits for it
)

// A Replica is what the controller knows about one replica of a partition that has no leader.
type Replica struct {
	Broker int32
	State  State
	Log    Position // only in the state Reported

	MayLead     bool // its broker is active, and its log directory is online
	Adding      bool // a reassignment is adding it
	Complete    bool // it has all committed records, according to the ISR or the ELR
	WasComplete bool // it had them before an unclean shutdown, and is still in the same log directory
	LastLeader  bool // it led last, and is still in the same log directory; Kafka would elect it

	// PreferLowStart makes a lower log start offset the better log. It is set on all replicas when records are rescued, and after a
	// recovery, whose discarded metadata may have had a shorter retention.
	PreferLowStart bool
}

// Replicas are all replicas of a partition, in the order of the assignment.
type Replicas []Replica

func (list Replicas) where(keep func(Replica) bool) Replicas {
	return slices.DeleteFunc(slices.Clone(list), func(r Replica) bool { return !keep(r) })
}

func (list Replicas) has(match func(Replica) bool) bool { return slices.ContainsFunc(list, match) }

func (list Replicas) brokers() (ids []int32) {
	for _, r := range list {
		ids = append(ids, r.Broker)
	}
	return ids
}

// A comparison holds the reported logs of a partition.
type comparison struct {
	logs      Replicas
	newest    Position // the log with the highest epoch and, within that, the highest end offset
	committed int64    // the highest high watermark

	allReported bool
}

func compare(list Replicas) comparison {
	c := comparison{logs: list.where(func(r Replica) bool { return r.State == Reported }), newest: Position{Epoch: -1}}
	c.allReported = len(c.logs) == len(list)
	for _, r := range c.logs {
		if byRecency(r.Log, c.newest) > 0 {
			c.newest = r.Log
		}
		c.committed = max(c.committed, r.Log.HighWatermark)
	}
	return c
}

func byRecency(a, b Position) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.End, b.End))
}

// sharedEnd returns the offset from which a log has none of the records of the newest log.
func (c *comparison) sharedEnd(p Position) int64 {
	if p.Epoch < c.newest.Epoch {
		return min(p.End, c.newest.EpochStart)
	}
	return p.End
}

// lacks returns limits for the offsets of the newest log that a leader with the log p could not serve. Corrupt offsets do
// not count if an intact log has them, because the leader repairs them from that follower. The limits differ if that log
// ends among the corrupt offsets, since a Position does not say how they are distributed.
func (c *comparison) lacks(p Position) (least, most int64) {
	tail, intactEnd := c.newest.End-c.sharedEnd(p), c.intactEnd()
	if p.CorruptEnd <= intactEnd {
		return tail, tail
	}
	return tail + max(1, p.Corrupt-max(0, intactEnd-p.CorruptStart)), tail + min(p.Corrupt, p.CorruptEnd-intactEnd)
}

// intactEnd returns the offset up to which a log without corrupt offsets has the records of the newest log.
func (c *comparison) intactEnd() (end int64) {
	for _, r := range c.logs {
		if r.Log.Corrupt == 0 {
			end = max(end, c.sharedEnd(r.Log))
		}
	}
	return end
}

// rank sorts the better log first. Among logs without records, the higher high watermark wins, so that no offset is reused.
func (c *comparison) rank(a, b Replica) int {
	_, aLacks := c.lacks(a.Log)
	_, bLacks := c.lacks(b.Log)
	order := cmp.Or(cmp.Compare(aLacks, bLacks), byRecency(b.Log, a.Log), cmp.Compare(a.Log.Corrupt, b.Log.Corrupt))
	switch {
	case order != 0:
		return order
	case a.Log.End == 0:
		return cmp.Compare(b.Log.HighWatermark, a.Log.HighWatermark)
	case a.Log.Damaged == b.Log.Damaged && a.PreferLowStart:
		return cmp.Compare(a.Log.start(), b.Log.start())
	case a.Log.Damaged == b.Log.Damaged:
		return 0
	case a.Log.Damaged:
		return 1
	}
	return -1
}

// best returns the replica with the best log among those that may lead. Of equal ones it returns the first that would not bring
// deleted records back, which keeps the leaders balanced.
func (c *comparison) best() (_ Replica, found bool) {
	candidates := c.logs.where(func(r Replica) bool { return r.MayLead })
	if len(candidates) == 0 {
		return Replica{}, false
	}
	start := c.replicatedStart().Offset
	return slices.MinFunc(candidates, func(a, b Replica) int {
		return cmp.Or(c.rank(a, b), cmp.Compare(min(b.Log.start(), start), min(a.Log.start(), start)))
	}), true
}

// replicatedStart returns the lowest log start offset of the intact logs that were in the ISR or the ELR, or 0 if there is none.
// DeleteRecords waits for those replicas, so the offset covers every acknowledged request.
func (c *comparison) replicatedStart() LogStart {
	awaited := c.logs.where(func(r Replica) bool { return (r.Complete || r.WasComplete || r.LastLeader) && c.intact(r) })
	if len(awaited) == 0 {
		return LogStart{}
	}
	lowest := slices.MinFunc(awaited, func(a, b Replica) int { return cmp.Compare(a.Log.start(), b.Log.start()) })
	return LogStart{lowest.Log.start(), lowest.Log.Epoch}
}

// intact reports whether a reported log shows no sign of a lost disk, directory or file.
func (c *comparison) intact(r Replica) bool {
	return !r.Log.Damaged && (r.Log.End > 0 || c.newest.End == 0)
}

// durablyComplete reports whether a reported log has all committed records, unless it was restored from a snapshot.
func (c *comparison) durablyComplete(r Replica) bool {
	return r.Log.Durable && (r.WasComplete || r.LastLeader) && c.intact(r) && r.Log.End >= c.committed
}

// knowsEnd reports whether the leader best will continue after all committed offsets without a precaution of the
// controller.
func (c *comparison) knowsEnd(best Replica) bool {
	hadAll := func(r Replica) bool { return r.Complete || r.WasComplete || r.LastLeader }
	if hadAll(best) {
		return true // if a crash has taken records from it, it has reserved their offsets itself
	}
	// After a recovery of the metadata, no replica is known to have had all records, but all may still have theirs.
	mayHaveLost := func(r Replica) bool { return !r.Log.Durable || r.Log.Damaged || r.Log.End == 0 }
	if c.allReported && !c.logs.has(mayHaveLost) {
		return byRecency(c.newest, best.Log) == 0
	}
	// A winner that is not durable has reserved more offsets than any log can have lost beyond its end.
	return c.logs.has(func(r Replica) bool {
		lossIsCovered := r.Log.Durable || !best.Log.Durable && !r.Log.Damaged
		return hadAll(r) && lossIsCovered && byRecency(r.Log, best.Log) <= 0
	})
}
