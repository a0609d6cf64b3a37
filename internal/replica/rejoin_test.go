package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestPlanRejoin(t *testing.T) {
	// Each log has the offsets [10, 100), of which [10, 80) are committed.
	f := func(name string, l followerLog, want rejoinPlan) {
		t.Helper()
		l.logStart, l.highWatermark, l.end = 10, 80, 100
		got := planRejoin(&l)
		if (got.reason == "") != (got.action == keepLog) {
			t.Errorf("%s: got reason %q for action %d", name, got.reason, got.action)
		}
		got.reason = ""
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	keep, wait, copyAll := rejoinPlan{}, rejoinPlan{awaitRepair: true}, rejoinPlan{action: copyLog}
	truncate := func(offset int64) rejoinPlan { return rejoinPlan{action: truncateLog, offset: offset} }

	f("healthy", followerLog{compacted: true}, keep)
	f("missing directory", followerLog{recreated: true}, copyAll)
	f("interrupted start after remote records", followerLog{incomplete: true}, rejoinPlan{action: copyLog, offset: 10})
	f("added by a reassignment", followerLog{newlyAdded: true}, keep)
	f("added by a reassignment, compacted", followerLog{newlyAdded: true, compacted: true}, copyAll)
	f("may be elected", followerLog{reliedOn: true, recreated: true, newlyAdded: true, compacted: true}, keep)

	const day = 86_400_000
	f("lost unsynced tail, compacted", followerLog{lostUnsynced: true, compacted: true, deleteRetentionMs: day}, keep)
	f("lost unsynced tail, tombstones expire in seconds", followerLog{lostUnsynced: true, compacted: true, deleteRetentionMs: 9000}, copyAll)
	f("hole, compacted", followerLog{lostUnsynced: true, hole: true, holeAt: 70, compacted: true, deleteRetentionMs: day}, rejoinPlan{action: truncateAtHole, offset: 70})
	f("hole, may be elected", followerLog{lostUnsynced: true, hole: true, holeAt: 70, reliedOn: true}, keep)

	f("repairable", followerLog{corrupt: []corruptRange{{20, 80, repairPending}}, compacted: true}, wait)
	f("corrupt on all replicas", followerLog{corrupt: []corruptRange{{20, 30, corruptEverywhere}}, undecided: []int64{15}}, keep)
	f("unrepairable", followerLog{corrupt: []corruptRange{{20, 30, repairImpossible}}}, truncate(20))
	f("unrepairable, compacted", followerLog{corrupt: []corruptRange{{20, 30, repairImpossible}}, compacted: true}, copyAll)
	f("starts below the log start", followerLog{corrupt: []corruptRange{{5, 30, repairImpossible}}}, truncate(10))
	f("partly committed", followerLog{corrupt: []corruptRange{{79, 81, repairPending}}}, truncate(79))
	f("partly committed, compacted", followerLog{corrupt: []corruptRange{{79, 81, repairPending}}, compacted: true}, copyAll)
	f("uncommitted, compacted", followerLog{corrupt: []corruptRange{{80, 81, repairPending}}, compacted: true}, truncate(80))

	two := []corruptRange{{20, 30, repairPending}, {70, 90, repairPending}}
	f("two ranges", followerLog{corrupt: two}, rejoinPlan{action: truncateLog, offset: 70, awaitRepair: true})
	f("two ranges, compacted", followerLog{corrupt: two, compacted: true}, copyAll)

	f("undecided", followerLog{undecided: []int64{40, 50}}, truncate(40))
	f("undecided, compacted", followerLog{undecided: []int64{90}, compacted: true}, copyAll)
}

func TestIsReliedOn(t *testing.T) {
	p := &metadata.Partition{Replicas: []int32{1, 2, 3}, ISR: []int32{1}, ELR: []int32{2}}
	for broker, want := range map[int32]bool{1: true, 2: true, 3: false} {
		if got := isReliedOn(p, broker); got != want {
			t.Errorf("broker %d: got %t, want %t", broker, got, want)
		}
	}
	if !isReliedOn(&metadata.Partition{Replicas: []int32{3}}, 3) {
		t.Error("the only replica is not relied on")
	}
}

// The dropped records may include a tombstone that the leader has removed. If the follower kept the records before the
// corrupt batch, it would serve the deleted key again.
func TestCompactedFollowerWithCommittedCorruptionIsCopied(t *testing.T) {
	f := func(highWatermark, wantEnd int64) {
		t.Helper()
		p := corruptFollower(t, 2)
		log := p.log.Load()
		config := log.Config()
		config.Compact = true
		log.SetConfig(config)
		log.SetHighWatermark(highWatermark)
		wantError(t, p.startFollowing(&fetchState{LeaderEpoch: p.State().LeaderEpoch}), nil)
		if end := log.Offsets().End; end != wantEnd {
			t.Errorf("high watermark %d: got log end offset %d, want %d", highWatermark, end, wantEnd)
		}
	}
	f(3, 0)
	f(2, 2)
}
