package replica

// An EpochEnd is a leader epoch and the end offset of its records. Epoch is -1 if there is no such epoch.
type EpochEnd struct {
	Epoch int32
	End   int64
}

// A Truncation is the offset to which a follower truncates its log to match the leader's. Unless it is Final, the logs
// may diverge earlier, which the next fetch reveals.
type Truncation struct {
	Offset int64
	Final  bool
}

// NextFetch returns the offset at which a follower starts to fetch. That is its log end offset, because the leader
// detects divergence from the epoch of the last record. A log in an old format has no epochs and is trusted only up to
// the high watermark (KIP-101).
func NextFetch(latestEpoch int32, v *View) int64 {
	if latestEpoch < 0 {
		return v.HW
	}
	return v.End
}

// TruncationFor returns where a follower truncates its log. leader is the leader's largest epoch that does not exceed
// the follower's last epoch. ours is the follower's largest epoch that does not exceed leader.Epoch. If the follower
// does not have the leader's epoch, it truncates to the end of the preceding one and fetches again (KIP-279). (Kafka
// method AbstractFetcherThread.getOffsetTruncationState.)
func TruncationFor(leader, ours EpochEnd, v *View) Truncation {
	switch {
	case leader.End < 0:
		return Truncation{v.HW, true} // the leader does not know the epoch's end
	case leader.Epoch < 0 || ours.Epoch < 0:
		// One of the logs has no epoch to compare, so only the end offset of the leader is known.
		return Truncation{min(leader.End, v.End), true}
	case ours.Epoch != leader.Epoch:
		// The leader has not said where the follower's earlier epoch ends in its log, and that may be lower.
		return Truncation{min(ours.End, v.End), false}
	}
	return Truncation{min(leader.End, ours.End, v.End), true}
}

// A Restart is what a follower does after it has fetched an offset outside the leader's log.
type Restart struct {
	Offset        int64 // the next offset to fetch
	Truncate      bool  // truncate to Offset: an uncleanly elected leader has a shorter log
	TruncateFully bool  // empty the log and start at Offset: the leader has no earlier records
}

// RestartFor returns how a follower resumes when the leader's log has the offsets [start, end).
func RestartFor(start, end int64, v *View) Restart {
	switch {
	case end < v.End:
		return Restart{Offset: end, Truncate: true}
	case start > v.End:
		return Restart{Offset: start, TruncateFully: true}
	}
	// The leader's log contains the offset now, for example because it has grown since the fetch.
	return Restart{Offset: v.End}
}

// FollowerHighWatermark returns a follower's high watermark when the leader's is hw. It never decreases, although a new
// leader reports a lower one until fetches have shown it what is committed.
func FollowerHighWatermark(hw int64, v *View) int64 { return max(v.HW, min(hw, v.End)) }

// FollowerLogStart returns a follower's log start offset when the leader's is start. It never decreases, and does not
// pass the follower's high watermark, because only committed records can be deleted.
func FollowerLogStart(start int64, v *View) int64 { return max(v.LogStart, min(start, v.HW)) }
