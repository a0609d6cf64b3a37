package replica

import "slices"

// SetFetchers changes num.replica.fetchers and spreads the followed partitions over new fetchers. It must not run concurrently with
// Apply. It does not wait.
//
// A partition moves within one leader epoch here, so nothing fences its old fetcher, which may still have a truncation to apply.
// Therefore the new fetchers start only after all old ones have ended.
func (m *Manager) SetFetchers(count int) {
	fs := &m.fetchers
	fs.mu.Lock()
	if fs.mu.perLeader == count {
		fs.mu.Unlock()
		return
	}
	fs.mu.perLeader = count
	fs.mu.retired = slices.DeleteFunc(slices.Clone(fs.mu.retired), hasEnded)
	for _, f := range fs.mu.running {
		fs.mu.retired = append(fs.mu.retired, f.ended)
	}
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

func hasEnded(ended chan struct{}) bool {
	select {
	case <-ended:
		return true
	default:
		return false
	}
}

// runAfter runs a fetcher when the given fetchers have ended.
func (f *runningFetcher) runAfter(retired []chan struct{}) {
	defer close(f.ended)
	for _, ended := range retired {
		<-ended
	}
	f.run()
}
