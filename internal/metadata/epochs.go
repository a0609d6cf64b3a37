package metadata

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
