package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// wantedFate states the decisions as conditions, independently of the order of the table's rules.
func wantedFate(o occasion, known facts) fate {
	is := func(f facts) bool { return known&f != 0 }
	unexplained := fate{setRecordsAside, discard.Diverged}
	if is(brokerStopped) {
		unexplained = fate{action: stopReplica}
	}
	switch o {
	case leaderLacksTail:
		if is(ofDrill) {
			return fate{deleteRecords, discard.Requested}
		}
		if is(passedOn) && !is(belowHighWatermark|partlySetAside) {
			return fate{deleteRecords, discard.Uncommitted}
		}
		return unexplained
	case leaderStartsLater:
		if is(inSync) || is(passedOn|ofSource|expired) && !is(retentionWentBack) {
			return fate{deleteRecords, discard.Retention}
		}
		return unexplained
	case reassignedAway:
		if is(onOldDisk) || is(replicaStopped) && !is(noRecords) {
			return fate{setRecordsAside, discard.Diverged}
		}
		if is(noRecords) || is(passedOn) && is(inSync|beingAdded) {
			return fate{deleteRecords, discard.Redundant}
		}
		return fate{setRecordsAside, discard.Reassigned}
	}
	if is(passedOn) && !is(noRecords|epochsReused|retentionHeld) {
		return fate{deleteRecords, discard.Retention}
	}
	return fate{action: keepRecords}
}

func TestFateOfEveryCombination(t *testing.T) {
	const permitsDeletion = passedOn | inSync | ofDrill | ofSource | expired | noRecords
	for o := range occasions {
		for known := range factsEnd {
			got := fateOf(o, known)
			if want := wantedFate(o, known); got != want {
				t.Fatalf("occasion %d, facts %015b: got %v, want %v", o, known, got, want)
			}
			if got.action != deleteRecords {
				continue
			}
			if known&permitsDeletion == 0 {
				t.Fatalf("occasion %d, facts %015b: records are deleted without evidence", o, known)
			}
			mayBeCommitted := known&belowHighWatermark != 0 || known&passedOn == 0
			if got.reason == discard.Uncommitted && mayBeCommitted {
				t.Fatalf("occasion %d, facts %015b: committed records are deleted as uncommitted", o, known)
			}
		}
	}
}
