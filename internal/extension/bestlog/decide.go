package bestlog

import (
	"math"
	"time"
)

// How long an election waits for the replicas whose logs are unknown. Function patience chooses among them.
const (
	ShortWait  = 5 * time.Second
	AbsentWait = 30 * time.Second
	LongWait   = 5 * time.Minute
	Forever    = time.Duration(math.MaxInt64)
)

// NoBroker means that no replica can lead.
const NoBroker = -1

// A Decision says which replica to elect, and when.
type Decision struct {
	Best    int32         // the replica to elect once the wait is over, or NoBroker
	Awaited []int32       // the brokers that may have a better log
	Wait    time.Duration // how long to wait for them, from the time when the last replica began to report

	// Used is the offset at which Best must continue, because a reported log shows that the lower ones were assigned. It is 0
	// if the log of Best reaches it, unless EndUnknown is true.
	Used int64
	// EndUnknown is true if a log that cannot be compared may have had committed records beyond those of all others.
	EndUnknown bool

	// Log is the log of Best. It is zero if that log is unknown, or may lack records below its end that nobody wanted deleted.
	Log Position
	// MissedStart is set if Log has records that the replicas in the ISR and the ELR have deleted.
	MissedStart LogStart
}

// A LogStart is the log start offset of a reported log.
type LogStart struct {
	Offset int64
	Epoch  int32 // the log's Position.Epoch
}

// Due reports whether to elect d.Best now.
func (d Decision) Due(waited time.Duration) bool { return d.Best != NoBroker && waited >= d.Wait }

// Decide chooses the leader of a partition that has no candidate for a clean election. unclean means that the operator or
// unclean.leader.election.enable accepts the loss of records, so the election does not wait for brokers that are down.
func Decide(list Replicas, unclean bool) Decision {
	c := compare(list)
	best, found := c.best()
	awaited := list.where(func(r Replica) bool {
		if r.State == Reported {
			return !r.MayLead && (r.Complete || !found || c.rank(r, best) < 0)
		}
		return r.State != Unregistered
	})
	d := Decision{Best: NoBroker, Awaited: awaited.brokers(), Wait: Forever}
	unknown := awaited.where(func(r Replica) bool { return r.MayLead && r.State != Offline })
	switch {
	case found:
		d.Best = best.Broker
	case len(unknown) > 0:
		d.Best = unknown[0].Broker
	default:
		return d
	}
	d.EndUnknown = !c.knowsEnd(best)
	if c.committed > best.Log.End || d.EndUnknown {
		d.Used = max(c.committed, best.Log.End)
	}
	if !best.Log.Damaged && !best.PreferLowStart {
		d.Log = best.Log
	}
	if start := c.replicatedStart(); d.Log.start() < start.Offset && start.Offset <= d.Log.End {
		d.MissedStart = start
	}
	switch {
	case unclean && awaited.has(func(r Replica) bool { return r.State == Silent || r.State == Starting }):
		d.Wait = ShortWait
	case unclean:
		d.Wait = 0
	case found:
		d.Wait = c.patience(best, awaited)
	}
	return d
}

// patience returns how long an election that nobody has requested waits for the awaited replicas. It is Forever only where
// Kafka would leave the partition offline too.
func (c *comparison) patience(best Replica, awaited Replicas) time.Duration {
	kafkaElects := c.logs.has(func(r Replica) bool { return r.LastLeader }) && !awaited.has(func(r Replica) bool { return r.Complete })
	mayReport := awaited.where(func(r Replica) bool { return r.State != Unsupported })
	durable := c.logs.has(c.durablyComplete) && len(mayReport) == len(awaited)
	wait := Forever
	switch {
	case !c.logs.has(func(r Replica) bool { return !r.Adding || r.LastLeader }): // there are only unfinished copies
	case len(awaited) == 0, kafkaElects && len(mayReport) == 0:
		return 0
	case !kafkaElects && awaited.has(func(r Replica) bool { return r.State == Reported }): // a better log exists
	case durable && len(c.logs.where(c.intact)) >= 2: // a restored disk looks intact, so one log is not enough
		wait = ShortWait
	case kafkaElects && best.Log.End >= c.committed:
		wait = AbsentWait
	case kafkaElects, durable && len(awaited) == 1:
		wait = LongWait
	}
	if awaited.has(func(r Replica) bool { return r.State == Starting || r.State == Reported }) {
		return max(wait, LongWait)
	}
	return wait
}
