package metadata

import "slices"

// cleanRangesMax limits the pairs in Partition.CleanRanges. A replica that has missed more unclean elections sets its
// diverging records aside.
const cleanRangesMax = 4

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

// enterEpoch starts the next leader epoch. RecoveryState must already be that of the new epoch. Only followers need
// CleanEpochs, so it stays zero unless the partition was replicated, and the snapshots of a single node equal Kafka's.
func (p *Partition) enterEpoch(leader int32, replicated bool) {
	if p.RecoveryState == Recovering && p.CleanEpochs > 0 {
		kept := p.CleanRanges[max(0, len(p.CleanRanges)-2*(cleanRangesMax-1)):]
		p.CleanRanges = append(slices.Clip(kept), p.LeaderEpoch-p.CleanEpochs, p.LeaderEpoch) // earlier images share the array
	}
	p.Leader = leader
	p.LeaderEpoch++
	p.CleanEpochs++
	if p.RecoveryState == Recovering || !replicated {
		p.CleanEpochs = 0
	}
}
