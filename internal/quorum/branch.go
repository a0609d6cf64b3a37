package quorum

// A Branch tells apart working quorums that have the same history ID, which a recovery keeps.
type Branch struct {
	Leader   int32  `json:"leader"`
	Recovery uint32 `json:"recovery"` // the stamp of the last recovery's epoch, or 0
}

// branch returns nil if this node has no leader.
func (q *Quorum) branch() *Branch {
	b := &Branch{Leader: q.Leader().ID}
	if b.Leader < 0 {
		return nil
	}
	epoch := q.recoveredAt()
	if epoch > 0 {
		b.Recovery = q.log.Ancestry().Point(OffsetAndEpoch{Epoch: epoch}).Stamp
	}
	return b
}

// separateFrom reports whether two nodes belong to different quorums. Within one quorum, the leaders differ during an
// election, and the recoveries differ while a follower catches up.
func (b *Branch) separateFrom(other *Branch) bool {
	if b == nil || other == nil {
		return false
	}
	return b.Leader != other.Leader && b.Recovery != other.Recovery
}
