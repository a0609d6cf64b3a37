package replica

// SetFetchers changes num.replica.fetchers and spreads the followed partitions over new fetchers. It must not run concurrently with
// Apply. It does not wait for the old fetchers, because Partition.assignment fences their steps.
func (m *Manager) SetFetchers(count int) {
	fs := &m.fetchers
	fs.mu.Lock()
	if fs.mu.perLeader == count {
		fs.mu.Unlock()
		return
	}
	fs.mu.perLeader = count
	var moved []*Partition
	m.Partitions(func(p *Partition) {
		if p.fetcher != nil {
			fs.leaveLocked(p, p.fetcher)
			moved = append(moved, p)
		}
	})
	fs.mu.Unlock()
	for _, p := range moved {
		fs.follow(p)
	}
}
