package metadata

import "slices"

// electionsMax limits the unclean elections in Partition.CleanRanges and Partition.ElectedLogs. A replica that has missed more
// sets aside the records that its leader lacks.
const electionsMax = 4

// appendLatest adds the values of one election to a list, and drops those of the oldest if there are more than electionsMax.
func appendLatest[T any](list []T, values ...T) []T {
	kept := list[max(0, len(list)-len(values)*(electionsMax-1)):]
	return slices.Concat(kept, values) // earlier images share the array
}

// CleanSince reports whether all elections after a leader epoch are known to have been clean. The current leader then has
// every record that was committed in that epoch or later, so a record of that epoch that it lacks was never committed.
func (p *Partition) CleanSince(epoch int32) bool {
	return epoch <= p.LeaderEpoch && p.LeaderEpoch-epoch <= p.CleanEpochs
}

// CleanUntil returns the last leader epoch up to which all elections after the given epoch were clean. ok is false if no
// unclean election has followed, or if the elections of that time are unknown.
func (p *Partition) CleanUntil(epoch int32) (last int32, ok bool) {
	for r := p.CleanRanges; len(r) >= 2; r = r[2:] {
		if r[0] <= epoch && epoch <= r[1] {
			return r[1], true
		}
	}
	return 0, false
}

// CleanBetween reports whether the leader of the epoch last is known to have inherited every record that was committed in the
// epoch first. The epochs from before a recovery show nothing, because they may have been used twice.
func (p *Partition) CleanBetween(first, last int32) bool {
	if first < 0 || last < first || RecoveredSince(p.LeaderEpoch, first) {
		return false
	}
	until, _ := p.CleanUntil(first)
	return first == last || last <= until || p.CleanSince(first)
}

// Inherited reports whether the elections are known to have passed all committed records of a log on to the current leader. The
// log ends at the offset end with a record of lastEpoch. Unlike a comparison of the logs, this works after the leader has deleted them.
func (p *Partition) Inherited(lastEpoch int32, end int64) bool {
	return p.CleanSince(lastEpoch) || slices.ContainsFunc(p.ElectedLogs, func(e ElectedLog) bool {
		hadThem := p.CleanBetween(lastEpoch, e.LastEpoch) && (lastEpoch < e.LastEpoch || end <= e.EndOffset)
		return hadThem && e.LastEpoch < e.LeaderEpoch && p.Inherited(e.LeaderEpoch, e.EndOffset)
	})
}

// MissedLogStart returns the offset below which the winner of the current epoch's election has to delete its records, or 0.
func (p *Partition) MissedLogStart() int64 {
	if n := len(p.ElectedLogs); n > 0 && p.ElectedLogs[n-1].LeaderEpoch == p.LeaderEpoch {
		return p.ElectedLogs[n-1].DeleteBefore
	}
	return 0
}

// enterEpoch starts the next leader epoch. RecoveryState must already be that of the new epoch. Only followers need
// CleanEpochs, so it stays zero unless the partition was replicated, and the snapshots of a single node equal Kafka's.
func (p *Partition) enterEpoch(leader int32, replicated bool) {
	if p.RecoveryState == Recovering && p.CleanEpochs > 0 {
		p.CleanRanges = appendLatest(p.CleanRanges, p.LeaderEpoch-p.CleanEpochs, p.LeaderEpoch)
	}
	p.Leader = leader
	p.LeaderEpoch++
	p.CleanEpochs++
	if p.RecoveryState == Recovering || !replicated {
		p.CleanEpochs = 0
	}
}
