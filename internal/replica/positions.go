package replica

import "slices"

// Followers returns what the leader has learned about its followers from their fetches. It is empty on other brokers.
func (p *Partition) Followers() []ReplicaState {
	p.followers.Lock()
	defer p.followers.Unlock()
	if s := p.State(); s.leadership != nil {
		return slices.Clone(s.leadership.followers)
	}
	return nil
}
