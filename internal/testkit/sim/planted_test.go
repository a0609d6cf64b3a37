package sim

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// plants are bugs that Kafka-compatible brokers have really had, and mistakes that failover, self-repair, share
// groups and streams groups could make.
var plants = []planted.Fault{
	{Name: "ISR kept too long", Changes: [][3]string{{"../../replica/followers.go", "r.lastCaughtUpMs() <= v.LagTimeMaxMs", "r.lastCaughtUpMs() <= 3*v.LagTimeMaxMs"}}},
	{Name: "truncation by high watermark", Changes: [][3]string{{"../../replica/fetchstate.go", "if latestEpoch < 0 && v.End > v.HW {", "if v.End > v.HW {"}}},
	{Name: "epoch not bumped", Changes: [][3]string{{"../../metadata/epochs.go", "p.LeaderEpoch++", ""}}},
	{Name: "high watermark from a fenced follower", Changes: [][3]string{
		{"../../replica/fetch.go", "case errors.Is(r.Err, segment.ErrCorrupt):", "case errors.Is(r.Err, ErrFencedLeaderEpoch) || r.Diverging:"},
		{"../../replica/fetch.go", "onFollowerFetch(fetch, f.LeaderEpoch, end)", "onFollowerFetch(fetch, NoEpoch, end)"},
	}},
	{Name: "vote forgotten", Changes: [][3]string{{"../../quorum/metalog/quorumstate.go", "if s.voteLocked() != NoNode {", "if false {"}}},
	{Name: "acknowledgement before the ISR", Changes: [][3]string{{"../../replica/state.go", "case v.HW < offset:", "case v.HW < offset-1:"}}},
	{Name: "offsets of aborted transactions", Changes: [][3]string{{"../../coordinator/group/offsets.go", "if commit {", "if true {"}}},
	{Name: "decided transactions not taken over", Changes: [][3]string{{"../../coordinator/txn/shard.go", "range s.ids {\n\t\ts.schedule(step, e, s.o.OverdueDelay)", "range s.ids {\n\t\te.markersWritten = e.isPrepared()\n\t\ts.schedule(step, e, s.o.OverdueDelay)"}}},
	{Name: "log start not propagated", Changes: [][3]string{{"../../replica/follower.go", "err = errors.Join(err, log.IncrementLogStart(start))", ""}}},
	{Name: "followers do not flush", Changes: [][3]string{{"../../replica/flush.go", "return log.FlushTo(w.Offset)", "return log.Failed()"}}},
	{Name: "tombstones are not kept", Changes: [][3]string{{"../../storage/cleaner/thread.go", "len(m.outOfSync(l.Partition())) > 0", "false"}}},
	{Name: "stale AlterPartition accepted", Changes: [][3]string{{"../../controller/alterpartition.go", "case c.PartitionEpoch < p.PartitionEpoch:", "case false:"}}},

	{Name: "refused connection ignored", Changes: [][3]string{{"../../controller/liveness/detector.go", "if !e.stopped.IsZero() &&", "if false &&"}}},
	{Name: "silence detected late", Changes: [][3]string{{"../../controller/liveness/announce.go", "missedHeartbeats = 5", "missedHeartbeats = 9"}}},
	{Name: "dead leader of the quorum detected late", Changes: [][3]string{{"../../quorum/watch.go", "probeInterval = 5 * time.Millisecond", "probeInterval = time.Hour"}}},
	{Name: "election after a short pause", Changes: [][3]string{{"../../quorum/watch.go", "DefaultSilence = ", "DefaultSilence = -time.Second + "}}},
	{Name: "closed connection taken for a dead broker", Changes: [][3]string{{"../../controller/liveness/probe.go", "case result == probeRefused,", "case result == probeRefused, result == probeOpen,"}, {"../../controller/liveness/probe.go", "p.probe(ctx, address, 0)", "p.probe(ctx, address, 1)"}}},
	{Name: "explicit session timeout ignored", Changes: [][3]string{{"../../broker/lifecycle/timings.go", ` && !c.IsSet("broker.session.timeout.ms")`, ""}}},
	{Name: "replicas of an absent broker not replaced", Changes: [][3]string{{"../../controller/repairplan.go", "p.replace()", ""}}},
	{Name: "repair shrinks the ISR", Changes: [][3]string{{"../../controller/repairedit.go", "c.replicas, c.adding, c.removing = slices.", "c.isr = []int32{p.Leader}\n\tc.replicas, c.adding, c.removing = slices."}}},

	{Name: "first expiry ends all locks", Changes: [][3]string{{"../../coordinator/share/partition.go", "d.expires <= now", "d.expires <= now+time.Hour"}}},
	{Name: "renewal ignored", Changes: [][3]string{{"../../coordinator/share/acknowledgement.go", "d.expires = expires", ""}}},
	{Name: "acceptances after the start offset not stored", Changes: [][3]string{{"../../coordinator/share/window.go", "sp.write == 0 ||", "sp.write == 0 || b.State == acknowledged ||"}}},
	{Name: "aborted records acquired", Changes: [][3]string{{"../../coordinator/share/selection.go", "h.Empty || isAborted(&h, read.Aborted)", "h.Empty"}}},
	{Name: "no dead letter at the delivery limit", Changes: [][3]string{{"../../coordinator/share/window.go", "return p.discarded()", "return archived"}}},
	{Name: "accepted records dead-lettered", Changes: [][3]string{{"../../coordinator/share/acknowledgement.go", "d.target = acknowledged", "d.target = p.discarded()"}}},
	{Name: "one delivery too many", Changes: [][3]string{{"../../coordinator/share/window.go", "count >= p.limit", "count > p.limit"}}},
	{Name: "active task assigned before its release", Changes: [][3]string{{"../../coordinator/streams/reconcile.go", "t.Role == Active && g.active[t.Task] > 0", "false"}}},
}

// tierPlants are mistakes of tiered storage, at least one for each of its invariants.
var tierPlants = []planted.Fault{
	{Name: "local segment deleted before its upload", Changes: [][3]string{{"../../tier/partition.go", "log.SetTieredEnd(end)", "log.SetTieredEnd(o.End - 1)"}}},
	{Name: "local aborts ignored in remote reads", Changes: [][3]string{{"../../tier/reader/aborted.go", "slices.Concat(search.list, local)", "slices.Concat(search.list, local[:0])"}}},
	{Name: "remote aborts ignored", Changes: [][3]string{{"../../tier/reader/aborted.go", "if s.TxnIndexEmpty {", "if true {"}}},
	{Name: "log start becomes the local start", Changes: [][3]string{{"../../tier/retention.go", "out := plan{logStart: p.logStart}", "out := plan{logStart: p.localStart}"}}},
	{Name: "restarted follower forgets the log start", Changes: [][3]string{{"../../replica/tieredstart.go", "r.LogStart = max(r.LogStart, v.LogStart)", "r.LogStart = 0"}}},
	{Name: "retention by time too early", Changes: [][3]string{{"../../tier/retention.go", "newest(seg) > p.retentionMs", "newest(seg) > p.retentionMs/2"}}},
	{Name: "retention by size too early", Changes: [][3]string{{"../../tier/retention.go", "out.bytes + p.pendingBytes - p.retentionBytes", "2*out.bytes + p.pendingBytes - p.retentionBytes"}}},
	{Name: "abandoned uploads not swept", Changes: [][3]string{{"../../tier/reason.go", "seg.EventTimestamp >= p.abandonedBefore || seg.ID == p.uploading", "true"}}},
	{Name: "failed deletion taken for finished", Changes: [][3]string{{"../../tier/delete.go", "err = m.o.Storage.Delete(limited, seg)", "_ = m.o.Storage.Delete(limited, seg)"}}},
	{Name: "producers wait for uploads", Changes: [][3]string{{"../../replica/partition.go", "\tinfo, moved, err := p.append(set, o)",
		"\tif log, err := p.Log(); err == nil && log.Tiered() && log.UploadLag().Segments > 1 {\n\t\treturn commitlog.AppendInfo{}, ErrFencedLeaderEpoch\n\t}\n\tinfo, moved, err := p.append(set, o)"}}},
}

// operatorPlants each remove one safeguard against an operator's mistakes.
var operatorPlants = []planted.Fault{
	{Name: "diverged records truncated", Changes: [][3]string{{"../../replica/discard.go", "offset >= highWatermark && superseded", "true"}}},
	{Name: "logs not compared", Changes: [][3]string{{"../../extension/bestlog/compare.go", "slices.MinFunc(candidates, c.rank)", "candidates[0]"}}},
	{Name: "cluster ID taken for an identity", Changes: [][3]string{{"../../quorum/lineage/summary.go", `case x.ID != "" && x.ID == y.ID:`, "case true:"}}},
	{Name: "existing cluster forgotten", Changes: [][3]string{{"../../quorum/sighting.go", "others []neighbor) *sighting {", "others []neighbor) *sighting {\n\tlast = nil"}}},
	{Name: "clone replaces its original", Changes: [][3]string{{"../../controller/duplicates.go", "case s.hasEnded(old, r, g.now):", "case true:"}}},
	{Name: "metadata goes back unnoticed", Changes: [][3]string{
		{"../../quorum/metalog/committed.go", "l.mu.committed = committed", "_ = committed"},
		{"../../quorum/metalog/committed.go", "stamp != 0 && stamp != s.Stamp", "false && stamp != s.Stamp"},
		{"../../replica/stopped.go", "log.HasRecordsAfter(mp.LeaderEpoch)", "false"},
	}},
	{Name: "unreachable controller stays active", Changes: [][3]string{{"../../quorum/resignation.go", "voters := len(q.RespondingVoters())", "voters := 0"}}},
	{Name: "one view taken for proof", Changes: [][3]string{{"../../controller/liveness/detector.go", " && d.peersConfirmStop(img, b, now)", ""}}},
}

// tierOperatorPlants each remove one safeguard of the tier.
var tierOperatorPlants = []planted.Fault{
	{Name: "any place accepted", Changes: [][3]string{{"../../tier/owner/sample.go", "check(keys keyring) error {", "check(keys keyring) error {\n\tp.samples, p.expected = nil, false"}}},
	{Name: "folder not checked for each request", Changes: [][3]string{{"../../tier/owner/gate.go", "err != nil || !g.o.Folder", "true"}}},
	{Name: "replaced cluster continues", Changes: [][3]string{{"../../tier/owner/decide.go", "by uuid.UUID) error {", "by uuid.UUID) error {\n\treturn nil"}}},
	{Name: "clone continues", Changes: [][3]string{
		{"../../tier/owner/decide.go", "return !p.Stopped &&", "return false &&"},
		{"../../tier/owner/decide.go", "lacks && p.Role == roleOwner", "false"},
	}},
	{Name: "plain text in an encrypted tier", Changes: [][3]string{{"../../tier/owner/decide.go", "errPlainText(url string) error {", "errPlainText(url string) error {\n\treturn nil"}}},
	{Name: "gap taken for a deletion", Changes: [][3]string{{"../../tier/retention.go", "out := plan{logStart: p.logStart}", "out := plan{logStart: max(p.logStart, p.firstGap(segments).end)}"}}},
	{Name: "restore without the source's retention", Changes: [][3]string{{"../../offline/restore/plan.go", "records = append(records, p.defaultRecords()...)", ""}}},
}

func TestPlantedWithTieredOperator(t *testing.T) {
	planted.Find(t, tierOperatorPlants, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestTieredOperatorSeeds", "-seeds=300")
}

// TestPlantedInPowerCut runs only the last phase of the ordinary seeds, which is the one that detects these faults.
func TestPlantedInPowerCut(t *testing.T) {
	faults := []planted.Fault{
		{Name: "unsynced tail taken for corruption", Changes: [][3]string{{"../../storage/recovery/unsynced.go", "return !o.Clean &&", "return false && !o.Clean &&"}}},
		{Name: "compacted log copied again", Changes: [][3]string{{"../../replica/rejoin.go", " && l.deleteRetentionMs < unsyncedMax.Milliseconds()", ""}}},
		{Name: "winner reuses offsets", Changes: [][3]string{{"../../extension/bestlog/decide.go", "d.Used = c.committed", ""}}},
		{Name: "emptied log loses its epoch", Changes: [][3]string{{"../../storage/epoch/cache.go", "end++", ""}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestPowerCutSeeds", "-seeds=300")
}

func TestPlantedInStatus(t *testing.T) {
	faults := []planted.Fault{
		{Name: "status from the metadata alone", Changes: [][3]string{{"../../client/admin/partitionstatus.go", "if claimed == StatusOffline {", "if true {"}}},
		{Name: "status waits for frozen brokers", Changes: [][3]string{{"../../client/admin/reachable.go", "reachTimeout = 2 *", "reachTimeout = 6 *"}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestStatusSeeds", "-seeds=100")
}

func TestPlantedWithOperator(t *testing.T) {
	planted.Find(t, operatorPlants, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestOperatorSeeds", "-seeds=300")
}

func TestPlantedInRegistry(t *testing.T) {
	faults := []planted.Fault{
		{Name: "loss ignored", Changes: [][3]string{{"../../registry/follower.go", "loss := v.state.Loss(t.Progress)", `loss := ""`}}},
		{Name: "recovery ignored", Changes: [][3]string{{"../../registry/follower.go", "c.Recoveries < t.Recoveries", "false"}}},
		{Name: "replaced leader trusted", Changes: [][3]string{{"../../registry/serve.go", "s.readConfirmed(ctx, c)", "s.read(ctx, c)"}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestSeeds", "-seeds=300", "-profile=registry")
}

func TestPlantedInMirror(t *testing.T) {
	const fetch, end = "../../replica/mirrorfetch.go", "../../replica/mirrorend.go"
	faults := []planted.Fault{
		{Name: "last batch not compared", Changes: [][3]string{{"../../replica/mirrorcompare.go", "err = f.compareAt(w, log, theirs, last)", "err = nil"}}},
		{Name: "missed tombstones ignored", Changes: [][3]string{{fetch, "now-caughtUp > kept.Milliseconds()", "false"}}},
		{Name: "colliding producers kept", Changes: [][3]string{{end, "mayIssue(p.ProducerID) &&", "false &&"}, {end, "promotion == 0 ||", "true ||"}}},
		{Name: "promotion ignores lag", Changes: [][3]string{{"../../mirror/promote.go", "p.Obstacles = partitionObstacles(&s, before)", ""}}},
		{Name: "stale lag reported", Changes: [][3]string{{"../../mirror/status.go", "return s // the lag is unknown", ""}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestSeeds", "-seeds=300", "-profile=mirror")
}

func TestPlantedInFeatures(t *testing.T) {
	faults := []planted.Fault{
		{Name: "backup splits transactions", Changes: [][3]string{{"../../backup/create/cut.go", "c.ends[p] = t.End", ""}}},
		{Name: "group offsets come from the later backup", Changes: [][3]string{{"../../backup/archive/pointintime.go", "s.useEarlierOffsets(earlier)", ""}}},
		{Name: "log starts are read after the cut", Changes: [][3]string{{"../../backup/create/cut.go", "c.align(tails, window)",
			"c.align(tails, window)\n\tstarts, _ = r.offsets(ctx, list, source.Start)\n\tfor p, start := range starts {\n\t\tp.cutStart = &start\n\t}"}}},
		{Name: "undelete aborts committed transactions", Changes: [][3]string{{"../../undelete/transactions.go", "Committed: committed}", "Committed: false}"}}},
		{Name: "share groups not mirrored", Changes: [][3]string{{"../../mirror/groups/changes.go", "r.findShareChanges(ctx, g)", ""}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestSeeds", "-seeds=300", "-profile=features")
}

func TestPlantedInSchedules(t *testing.T) {
	fault := planted.Fault{Name: "early fencing lets one replica commit", Changes: [][3]string{{"../../controller/earlyfencing.go", "len(p.ISR) == 2", "false"}}}
	planted.Find(t, []planted.Fault{fault}, regexp.MustCompile(`seed \d+: .* only with fast failover`), "-run=TestFastFailoverLosesNoMore", "-seeds=300")
}

func TestPlantedInTier(t *testing.T) {
	planted.Find(t, tierPlants, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestSeeds", "-seeds=1000", "-profile=focused")
}

func TestPlanted(t *testing.T) {
	planted.Find(t, plants, regexp.MustCompile(`seed \d+: [^;\n]*`), "-run=TestSeeds", "-seeds=1000")
}
