package metadata

// A cluster that continues the logs of another history jumps past the epochs and producer IDs that the other may have used:
//
//	a recovery   to the next multiple of recoveryEpochStep, and by SkippedIDs
//	a restore    by EpochMargin, and by SkippedIDs
//	a mirror     to EpochMargin above its source, and to a random range of IDs, because its source keeps running
//
// Only a recovery can be told from the others by the epoch.

// recoveryEpochStep is the distance between the epochs at which recoveries continue. It is far more than a node that a
// recovery could not ask can be ahead, and it leaves room for 2,000 recoveries.
const recoveryEpochStep = 1_000_000

// RecoveryEpoch returns the epoch at which a cluster continues after its metadata may have gone back, given the highest
// epoch that is known to have been used.
func RecoveryEpoch(used int32) int32 { return (max(used, 0)/recoveryEpochStep + 1) * recoveryEpochStep }

// RecoveredSince reports whether a recovery lies between an earlier epoch and the current one.
func RecoveredSince(current, earlier int32) bool { return current >= RecoveryEpoch(earlier) }

// Recoveries returns how many recoveries precede an epoch.
func Recoveries(epoch int32) int32 { return epoch / recoveryEpochStep }

const (
	// EpochMargin is how far a restore or a mirror stays above the leader epochs of its source, which may have held elections that it
	// never learns of. Clients ignore metadata with a lower epoch than they have seen. A mirror jumps again before the distance falls
	// below EpochMarginMin.
	EpochMargin    = 10_000
	EpochMarginMin = EpochMargin / 2

	// JumpedEpochMin is the lowest leader epoch after any jump.
	JumpedEpochMin = EpochMargin - 1

	// SkippedIDs is how many producer IDs a recovery or a restore leaves unused. A recovery skips as many offsets, because broker epochs
	// are offsets.
	SkippedIDs = 1_000_000_000
)

// EpochBeforeJump returns a leader epoch that separates those before a partition's last jump from those after it, or -1 if its current
// epoch shows no jump. The logs can have diverged at any jump.
func EpochBeforeJump(current int32) int32 {
	if current < JumpedEpochMin {
		return -1
	}
	return current - EpochMarginMin
}
