package replica

import "slices"

// PreferredReplica returns the replica from which a consumer in rack should read offset. If the leader is in another
// rack, that is the in-sync follower in the consumer's rack that has the offset and the longest log. Otherwise it is
// the leader. (KIP-392; Kafka class RackAwareReplicaSelector.)
func (s *PartitionState) PreferredReplica(rack []byte, offset int64, v *View) int32 {
	if s.leadership == nil || isInRack(rack, s.Leader, v) {
		return s.Leader
	}
	best := s.Leader
	longest := int64(-1)
	for i := range s.leadership.followers {
		r := &s.leadership.followers[i]
		hasOffset := r.LogStart <= offset && offset <= r.LogEnd
		if !hasOffset || r.LogEnd <= longest {
			continue
		}
		// A follower outside the ISR may lag without limit.
		if slices.Contains(s.ISR, r.ID) && isInRack(rack, r.ID, v) {
			best = r.ID
			longest = r.LogEnd
		}
	}
	return best
}

// isInRack reports whether a broker is active and in the given rack.
func isInRack(rack []byte, id int32, v *View) bool {
	b := v.Brokers.Broker(id)
	return b.Active() && b.Rack != nil && *b.Rack == string(rack)
}
