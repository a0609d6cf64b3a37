package clustertest

import (
	"regexp"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// The symptoms of the planted faults.
const (
	health  = `\w+_test.go:\d+: (after|node) .*`
	data    = `\w+_test.go:\d+: (t has|CORRUPT_MESSAGE|the record was|node \d has).*`
	failure = `--- FAIL: Test.*\n.*`
)

// TestPlanted has all faults that need whole brokers, because each build with faults compiles most of the broker again.
func TestPlanted(t *testing.T) {
	delay := planted.Group{
		Faults: delayPlants, Symptom: regexp.MustCompile(`the copy of \S+ was erased within the delay.*`),
		Dir: "mirrors", Args: []string{"-test.run=TestYear"},
	}
	planted.FindAll(t, slices.Concat(clusterGroups(), []planted.Group{delay}, simulatorGroups())...)
}

var delayPlants = []planted.Fault{
	{Name: "records deleted early", Changes: [][3]string{{"../../mirror/deletions.go", "starts.Due(p.policy, now)", "starts.Due(p.policy, now.Add(p.policy.Delay/4))"}}},
	{Name: "topics deleted at once", Changes: [][3]string{
		{"../../mirror/deletions.go", "t.policy.Due(t.state.Gone, time.Now())", "!time.Now().IsZero()"},
		{"../../controller/mirrors.go", "!mirrorstate.PolicyOf(d.img, t).Due(s.Gone, d.g.now) ||", ""},
	}},
	{Name: "configs followed at once", Changes: [][3]string{{"../../controller/mirrorconfigs.go", "overrides, policy, d.g.now)", "overrides, mirrorstate.Policy{}, d.g.now)"}}},
}

func clusterGroups() (groups []planted.Group) {
	change := func(file, from, to string) [3]string { return [3]string{"../../" + file, from, to} }
	find := func(dir, symptom, tests, name string, changes ...[3]string) {
		fault := planted.Fault{Name: name, Changes: changes, Symptom: symptom}
		groups = append(groups, planted.Group{Faults: []planted.Fault{fault}, Dir: dir, Args: []string{"-test.run=" + tests}})
	}
	find("disks", health, "TestFullDiskGivesUp", "no replica is withdrawn",
		change("controller/withdrawal.go", "return id != broker && ", "return false && "))
	// The first test misses it if the broker's heartbeat reaches the controller before its request to withdraw.
	find("disks", health, "TestFullDiskGivesUp|TestStalledLeaderAtMinISR", "the last in-sync replica is withdrawn",
		change("controller/withdrawal.go", "return id != broker && ", "return id == broker || "))
	find("disks", health, "TestOfflineFollower", "the high watermark waits for an offline follower",
		change("replica/followers.go", "b.Serves(dir)", "(b.Serves(dir) || true)"),
		change("replica/followers.go", " && r.lastCaughtUpMs() >= r.interruptedMs", ""))
	find("disks", health, "TestFullDiskGivesUp", "new partitions are placed on a full disk",
		change("controller/withdrawal.go", "if known.impaired() {", "if known.impaired() && false {"))
	find("disks", health, "TestStalledDisk", "a stall is not detected",
		change("storage/diskhealth/monitor.go", "return timeout > 0 && ", "return false && "))
	find("disks", health, "TestStalledDisk", "the controller waits for a stalled disk",
		change("broker/applier.go", "if !b.mode.Clustered() {", "if true {"))
	find("disks", health, "TestStalledDisk", "a broker without metadata keeps new partitions",
		change("controller/heartbeat.go", "case h.Unwritable, len(h.StalledDirs) > 0:", "case false:"))
	find("monitoring", health, "TestHealthFollows|TestHealthOfDedicated", "health ignores the cluster",
		change("broker/health.go", "range standing.Problems {", "range standing.Problems[:0] {"))
	find("replication", health, "TestCleanShutdownKeeps", "the previous epoch is unknown at registration",
		change("storage/logdir/open.go", "m.previousEpoch = m.readPreviousEpoch()", ""))
	find("replication", health, "TestRequestsDoNotWait", "requests wait for the controller",
		change("rpc/controllerclient.go", "return 2 * time.Second", "return time.Minute"))
	find("replication", health, "TestShutdownFailsNo", "shutdown returns error codes",
		change("api/interrupted.go", "case errors.Is(ctx.Err(), context.Canceled) && ", "case false && "),
		change("api/interrupted.go", "case ctx.Value(reroutableKey{}) != nil && ", "case false && "),
		change("api/forward.go", "ctx, cancel := withGrace(ctx)", "ctx, cancel := context.WithCancel(ctx)"))

	find("disks", data, "TestFlushMessagesSyncsEach", "followers skip their syncs",
		change("replica/followersync.go", "_, due := log.FlushDue(w.Offset)", "due := false"))
	find("disks", data, "TestFlushMessages", "high watermark passes unflushed records",
		change("replica/flush.go", "return min(replicated, synced)\n", "return max(replicated, min(replicated, synced))\n"))
	find("disks", data, "TestFlushMessagesSyncsRecovered", "recovered records are not synced",
		change("storage/commitlog/load.go", "l.FlushDue(r.End); due {", "l.FlushDue(r.End); due && false {"))
	find("disks", data, "TestHangingSync", "a request waits for a sync on a former leader",
		change("replica/flush.go", "if p.Tenure() != in {", "if false {"))
	find("replication", data, "TestCompactionWaits", "compaction ignores absent replicas",
		change("storage/cleaner/thread.go", "len(m.outOfSync(l.Partition())) > 0", "false"))
	find("replication", data, "TestCompactionWithOutdatedISR", "a stale ISR is trusted",
		change("broker/cleaner.go", "if len(lagging) == 0 &&", "if false &&"))
	find("replication", data, "TestFollowerFetchesUndecided", "a follower keeps undecided transactions",
		change("replica/rejoin.go", "case len(l.undecided) > 0:", "case false:"))
	find("replication", data, "TestCompactionWaits", "markers are not kept",
		change("storage/compaction/rewrite.go", " && !r.plan.KeepTombstones", ""))
	find("replication", data, "TestCompactedLogOfEarlier", "log of an earlier assignment is kept",
		change("replica/rejoin.go", "case l.newlyAdded && ", "case false && "))

	find("replication", failure, "TestReturnAfterMetadataLogIsTrimmed", "a trimmed metadata log goes unnoticed",
		change("broker/dircheck/checker.go", "e.Trimmed = q.Trimmed()", ""))
	find("replication", failure, "TestTopicRecreatedWhileLogsLoad", "logs outlive changes during startup",
		change("broker/metadata.go", "b.dirs.DeleteStaleLogs(b.logs, d.After)", ""))
	find("replication", failure, "TestInternalTopics", "fenced brokers get no internal replicas",
		change("api/newtopic.go", "(*metadata.Broker).Cordoned", "func(b *metadata.Broker) bool { return !b.Active() }"))
	find("replication", failure, "TestInternalTopics", "the controller does no upkeep",
		change("controller/upkeep.go", "range upkeepSteps", "range upkeepSteps[:0]"))
	find("replication", failure, "TestCordon", "a cordon is acknowledged early",
		change("api/33_alterconfigs_cordon.go", "for !s.cordonRegistered(value)", "for false"))
	find("replication", failure, "TestThrottleLifted", "a follower waits out its whole debt",
		change("replica/fetcherrequest.go", "min(f.quota.Debt(), throttleRecheck)", "f.quota.Debt()"))
	return groups
}
