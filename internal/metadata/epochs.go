package metadata

// recoveryEpochStep is the distance between the epochs at which recoveries continue. It is far more than a node that a
// recovery could not ask can be ahead, and it leaves room for 2,000 recoveries.
const recoveryEpochStep = 1_000_000

// RecoveryEpoch returns the epoch at which a cluster continues after its metadata may have gone back, given the highest
// epoch that is known to have been used.
func RecoveryEpoch(used int32) int32 { return (max(used, 0)/recoveryEpochStep + 1) * recoveryEpochStep }

// CleanSince reports whether all elections after a leader epoch are known to have been clean. The current leader then has
// every record that was committed in that epoch or later, so a record of that epoch that it lacks was never committed.
func (p *Partition) CleanSince(epoch int32) bool {
	return epoch <= p.LeaderEpoch && p.LeaderEpoch-epoch <= p.CleanEpochs
}

// enterEpoch starts the next leader epoch. RecoveryState must already be that of the new epoch. Only followers need
// CleanEpochs, so it stays zero unless the partition was replicated, and the snapshots of a single node equal Kafka's.
func (p *Partition) enterEpoch(leader int32, replicated bool) {
	p.Leader = leader
	p.LeaderEpoch++
	p.CleanEpochs++
	if p.RecoveryState == Recovering || !replicated {
		p.CleanEpochs = 0
	}
}
