package topic

// DeletedUnread returns how many of a group's unread offsets in a partition can no longer be read. The rest is its lag.
// The log holds the offsets from start to before end; either is negative if it is unknown, and the result is then 0.
//
// For a share group the result is a lower bound, because some of its finished offsets may be in the log.
func DeletedUnread(unread, start, end int64) int64 {
	if start < 0 || end < 0 {
		return 0
	}
	readable := max(end-start, 0) // the two offsets are not read at the same moment
	return max(unread-readable, 0)
}
