package clustertest

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedInHealth(t *testing.T) {
	change := func(file, from, to string) [3]string { return [3]string{"../../" + file, from, to} }
	find := func(tests, name string, changes ...[3]string) {
		planted.Find(t, []planted.Fault{{Name: name, Changes: changes}}, regexp.MustCompile(`\w+_test.go:\d+: (after|node) .*`), "./disks", "./monitoring", "./replication", "./tiers", "-timeout=2m", "-run="+tests)
	}
	find("TestFullDiskGivesUp", "no replica is withdrawn",
		change("controller/withdrawal.go", "return id != broker && ", "return false && "))
	find("TestFullDiskGivesUp", "the last in-sync replica is withdrawn",
		change("controller/withdrawal.go", "return id != broker && ", "return id == broker || "))
	find("TestFullDiskGivesUp", "the high watermark waits for a withdrawn follower",
		change("replica/followers.go", "b.Serves(dir)", "(b.Serves(dir) || true)"))
	find("TestFullDiskGivesUp", "new partitions are placed on a full disk",
		change("controller/withdrawal.go", "if known.impaired() {", "if known.impaired() && false {"))
	find("TestStalledDisk", "a stall is not detected",
		change("storage/diskhealth/monitor.go", "return timeout > 0 && ", "return false && "))
	find("TestStalledDisk", "the controller waits for a stalled disk",
		change("broker/applier.go", "if !b.mode.Clustered() {", "if true {"))
	find("TestStalledDisk", "a broker without metadata keeps new partitions",
		change("controller/heartbeat.go", "case h.Unwritable, len(h.StalledDirs) > 0:", "case false:"))
	find("TestHealthFollows|TestHealthOfDedicated", "health ignores the cluster",
		change("broker/health.go", "h.Add(slices.Concat(standing.Problems, ", "h.Add(slices.Concat("))
	find("TestCleanShutdownKeeps", "the previous epoch is unknown at registration",
		change("storage/logdir/open.go", "m.previousEpoch = m.readPreviousEpoch()", ""))
	find("TestRequestsDoNotWait", "requests wait for the controller",
		change("rpc/controllerclient.go", "return 2 * time.Second", "return time.Minute"))
	find("TestShutdownFailsNo", "shutdown returns error codes",
		change("api/interrupted.go", "case errors.Is(ctx.Err(), context.Canceled) && ", "case false && "),
		change("api/interrupted.go", "case ctx.Value(reroutableKey{}) != nil && ", "case false && "),
		change("api/forward.go", "ctx, cancel := withGrace(ctx)", "ctx, cancel := context.WithCancel(ctx)"))
}

func TestPlantedInReplication(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "followers do not flush", Changes: [][3]string{{"../../replica/flush.go", "return log.FlushTo(w.Offset)", "return log.Failed()"}}},
		{Name: "high watermark passes unflushed records", Changes: [][3]string{{"../../replica/flush.go", "return min(replicated, synced)\n", "return replicated\n"}}},
		{Name: "recovered records are not synced", Changes: [][3]string{{"../../storage/commitlog/load.go", "l.FlushDue(r.End); due {", "l.FlushDue(r.End); due && false {"}}},
		{Name: "a request waits for a sync on a former leader", Changes: [][3]string{{"../../replica/flush.go", "if p.Tenure() != in {", "if false {"}}},
		{Name: "tombstones are not kept", Changes: [][3]string{{"../../storage/cleaner/thread.go", "len(m.outOfSync(l.Partition())) > 0", "false"}}},
		{Name: "a stale ISR is trusted", Changes: [][3]string{{"../../broker/cleaner.go", "if len(lagging) == 0 &&", "if false &&"}}},
		{Name: "a follower keeps undecided transactions", Changes: [][3]string{{"../../replica/rejoin.go", "case len(l.undecided) > 0:", "case false:"}}},
		{Name: "markers are not kept", Changes: [][3]string{{"../../storage/compaction/rewrite.go", " && !r.plan.KeepTombstones", ""}}},
		{Name: "log of an earlier assignment is kept", Changes: [][3]string{{"../../replica/rejoin.go", "case l.newlyAdded && ", "case false && "}}},
	}, regexp.MustCompile(`\w+_test.go:\d+: (t has|CORRUPT_MESSAGE|the record was|node \d has).*`), "./disks", "./features", "./replication", "-run=TestFlushMessages|TestHangingSync|TestCompact|TestFollowerFetchesUndecided")
}

func TestPlantedAbsence(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a trimmed metadata log goes unnoticed", Changes: [][3]string{{"../../broker/dircheck/checker.go", "e.Trimmed = q.Trimmed()", ""}}},
		{Name: "logs outlive changes during startup", Changes: [][3]string{{"../../broker/metadata.go", "b.dirs.DeleteStaleLogs(b.logs, d.After)", ""}}},
	}, regexp.MustCompile(`--- FAIL: Test\w+`), "./replication", "-run", "TestReturnAfterMetadataLogIsTrimmed|TestTopicRecreatedWhileLogsLoad")
}

func TestPlantedPlacementFaults(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "fenced brokers get no internal replicas", Changes: [][3]string{{"../../api/newtopic.go", "(*metadata.Broker).Cordoned", "func(b *metadata.Broker) bool { return !b.Active() }"}}},
		{Name: "the controller does no upkeep", Changes: [][3]string{{"../../controller/upkeep.go", "range upkeepSteps", "range upkeepSteps[:0]"}}},
		{Name: "a cordon is acknowledged early", Changes: [][3]string{{"../../api/33_alterconfigs_cordon.go", "for !s.cordonRegistered(value)", "for false"}}},
	}, regexp.MustCompile(`--- FAIL: \w+`), "./disks", "./features", "./replication", "-run=^TestInternalTopics|^TestCordon")
}

func TestPlantedThrottleFaults(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a follower waits out its whole debt", Changes: [][3]string{{"../../replica/fetcherrequest.go", "min(f.quota.Debt(), throttleRecheck)", "f.quota.Debt()"}}},
	}, regexp.MustCompile(`--- FAIL: \w+`), "./replication", "-run=^TestThrottleLifted")
}
