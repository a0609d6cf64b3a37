package clustertest

import (
	"regexp"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// ordinaryPlants are bugs that Kafka-compatible brokers have really had, and mistakes that failover, self-repair, share
// groups and streams groups could make.
var ordinaryPlants = []planted.Fault{
	{Name: "ISR kept too long", Seed: 1, Symptom: `although a follower has lagged`, Changes: [][3]string{
		{"../../replica/followers.go", "r.lastCaughtUpMs() <= v.LagTimeMaxMs", "r.lastCaughtUpMs() <= 3*v.LagTimeMaxMs"},
	}},
	{Name: "truncation by high watermark", Seed: 1, Symptom: `is in the ISR, but`, Changes: [][3]string{
		{"../../replica/fetchstate.go", "if latestEpoch < 0 && v.End > v.HW {", "if v.End > v.HW {"},
	}},
	{Name: "epoch not bumped", Seed: 1, Symptom: `has two leaders`, Changes: [][3]string{
		{"../../metadata/epochs.go", "p.LeaderEpoch++", ""},
		{"../../controller/partitionchange.go", "invariant.Assert(checkLeaderEpoch(c.before, after))", ""}, // it would fail before the simulator's check
	}},
	{Name: "acknowledgement before the ISR", Seed: 1, Symptom: `is in the ISR, but lacks`, Changes: [][3]string{
		{"../../replica/state.go", "case v.HW < offset:", "case v.HW < offset-1:"},
	}},
	{Name: "offsets of aborted transactions", Seed: 113, Symptom: `which was aborted`, Changes: [][3]string{
		{"../../coordinator/group/offsets.go", "if commit {", "if true {"},
	}},
	{Name: "log start not propagated", Seed: 113, Symptom: `(recovery after the last fault.*partition|still has deleted records)`, Changes: [][3]string{
		{"../../replica/follower.go", "err = errors.Join(err, log.IncrementLogStart(start))", ""},
	}},
	{Name: "tombstones are not kept", Seed: 162, Changes: [][3]string{
		{"../../storage/cleaner/thread.go", "len(m.outOfSync(l.Partition())) > 0", "false"},
	}},

	{Name: "acknowledgement without a lease", Seed: 51, Symptom: `after a pause of`, Changes: [][3]string{
		{"../../api/00_produce.go", "if !p.s.Replicas.Leased() {", "if false {"},
	}},
	{Name: "refused connection ignored", Seed: 16, Symptom: `was without service`, Changes: [][3]string{
		{"../../controller/liveness/detector.go", "if !e.stopped.IsZero() &&", "if false &&"},
	}},
	{Name: "silence detected late", Seed: 68, Symptom: `was without service`, Changes: [][3]string{
		{"../../controller/liveness/announce.go", "max(SilenceLimit, missedHeartbeats*interval)", "9 * max(HeartbeatInterval, interval)"},
	}},
	{Name: "dead leader of the quorum detected late", Seed: 84, Symptom: `was without service`, Changes: [][3]string{
		{"../../quorum/watch.go", "q.sleep(probeInterval)", "q.sleep(time.Hour)"},
	}},
	{Name: "election after a short pause", Seed: 42, Symptom: `has caused an election`, Changes: [][3]string{
		{"../../broker/lifecycle/timings.go", "= quorum.DefaultSilence", "= quorum.DefaultSilence - time.Second"},
	}},
	{Name: "closed connection taken for a dead broker", Seed: 113, Symptom: `was fenced after a harmless fault`, Changes: [][3]string{
		{"../../controller/liveness/probe.go", "case result == probeRefused,", "case result == probeRefused, result == probeOpen,"},
		{"../../controller/liveness/probe.go", "p.probe(ctx, address, 0)", "p.probe(ctx, address, 1)"},
	}},
	{Name: "explicit session timeout ignored", Seed: 151, Symptom: `the controller waited only`, Changes: [][3]string{
		{"../../broker/lifecycle/timings.go", ` && !c.IsSet("broker.session.timeout.ms")`, ""},
	}},
	{Name: "replicas of an absent broker not replaced", Seed: 21, Symptom: `self-repair without node`, Changes: [][3]string{
		{"../../controller/repairplan.go", "p.replace()", ""},
	}},
	{Name: "repair shrinks the ISR", Seed: 21, Symptom: `has lowered the in-sync replicas`, Changes: [][3]string{
		{"../../controller/repairedit.go", "c.replicas, c.adding, c.removing = slices.", "c.isr = []int32{p.Leader}\n\tc.replicas, c.adding, c.removing = slices."},
	}},

	{Name: "deposed leader not fenced", Seed: 1, Symptom: `had delivered before it was sent`, Changes: [][3]string{
		{"../../coordinator/sharestate/shard.go", "r.State.LeaderEpoch < e.leaderEpochMax", "false"},
	}},
	{Name: "first expiry ends all locks", Seed: 1, Symptom: `two holders of a live lock`, Changes: [][3]string{
		{"../../coordinator/share/partition.go", "d.expires <= now", "d.expires <= now+time.Hour"},
	}},
	{Name: "renewal ignored", Seed: 1, Symptom: `two holders of a live lock`, Changes: [][3]string{
		{"../../coordinator/share/acknowledgement.go", "d.expires = expires", ""},
	}},
	{Name: "acceptances after the start offset not stored", Seed: 113, Symptom: `was delivered again`, Changes: [][3]string{
		{"../../coordinator/share/window.go", "sp.write == 0 ||", "sp.write == 0 || b.State == acknowledged ||"},
	}},
	{Name: "aborted records acquired", Seed: 1, Symptom: `was (delivered|dead-lettered) as`, Changes: [][3]string{
		{"../../coordinator/share/selection.go", "h.Empty || isAborted(&h, read.Aborted)", "h.Empty"},
	}},
	{Name: "no dead letter at the delivery limit", Seed: 113, Symptom: `was neither accepted nor dead-lettered`, Changes: [][3]string{
		{"../../coordinator/share/window.go", "return p.discarded()", "return archived"},
	}},
	{Name: "accepted records dead-lettered", Seed: 113, Symptom: `although its holder had accepted it`, Changes: [][3]string{
		{"../../coordinator/share/acknowledgement.go", "d.target = acknowledged", "d.target = p.discarded()"},
	}},
	{Name: "one delivery too many", Seed: 113, Symptom: `has the delivery count`, Changes: [][3]string{
		{"../../coordinator/share/window.go", "count >= p.limit", "count > p.limit"},
	}},
	{Name: "active task assigned before its release", Seed: 113, Symptom: `two active owners`, Changes: [][3]string{
		{"../../coordinator/streams/reconcile.go", "t.Role == Active && g.active[t.Task] > 0", "false"},
	}},
}

// racePlants show only if a crash or a late request comes at the right moment.
var racePlants = []planted.Fault{
	{Name: "log starts are read after the cut", Seed: 42, Symptom: `the processor misses input`, Changes: [][3]string{{"../../backup/create/cut.go", "c.align(tails, window)",
		"c.align(tails, window)\n\tstarts, _ = r.offsets(ctx, list, source.Start)\n\tfor p, start := range starts {\n\t\tp.cutStart = &start\n\t}"}}},
	{Name: "a change is forwarded again", Seed: 1, Symptom: `was forwarded again`, Changes: [][3]string{
		{"../../api/forward.go", "case mayBeProcessed && a.changesMetadata():", "case false:"},
	}},
	{Name: "a deposed controller reports a change as not processed", Seed: 3, Symptom: `was executed twice`, Changes: [][3]string{
		{"../../controller/controller.go", "case v.changes && errors.Is(err, quorum.ErrOutcomeUnknown):", "case false:"},
	}},
	{Name: "followers do not flush", Seed: 16, Symptom: `(is lost|lacks committed records)`, Changes: [][3]string{
		{"../../replica/followersync.go", "_, due := log.FlushDue(w.Offset)", "due := false"},
	}},
	{Name: "backup splits transactions", Seed: 1, Symptom: `backup .*(committed transactions|not atomic|the last transaction of)`, Changes: [][3]string{
		{"../../backup/create/cut.go", "c.ends[p] = t.End", ""},
	}},
	{Name: "high watermark from a fenced follower", Seed: 1, Symptom: `is in the ISR, but lacks`, Changes: [][3]string{
		{"../../replica/fetch.go", "case errors.Is(r.Err, segment.ErrCorrupt):", "case errors.Is(r.Err, ErrFencedLeaderEpoch) || r.Diverging:"},
		{"../../replica/fetch.go", "onFollowerFetch(fetch, f.LeaderEpoch, end)", "onFollowerFetch(fetch, NoEpoch, end)"},
	}},
	{Name: "vote forgotten", Seed: 1, Symptom: `voted twice`, Changes: [][3]string{
		{"../../quorum/metalog/quorumstate.go", "if s.voteLocked() != NoNode {", "if false {"},
	}},
	{Name: "decided transactions not taken over", Seed: 2, Symptom: `(commit requested: false|is lost|not atomic|is still open|which was aborted)`, Changes: [][3]string{
		{"../../coordinator/txn/shard.go", "range s.ids {\n\t\ts.schedule(step, e, s.o.OverdueDelay)", "range s.ids {\n\t\te.markersWritten = e.isPrepared()\n\t\ts.schedule(step, e, s.o.OverdueDelay)"},
	}},
	{Name: "stale AlterPartition accepted", Seed: 1, Symptom: `is in the ISR, but lacks`, Changes: [][3]string{
		{"../../controller/alterpartition.go", "case c.PartitionEpoch < p.PartitionEpoch:", "case false:"},
	}},
}

// tierPlants are mistakes of tiered storage, at least one for each of its invariants.
var tierPlants = []planted.Fault{
	{Name: "local segment deleted before its upload", Seed: 1, Symptom: `but the store lacks offset`, Changes: [][3]string{
		{"../../tier/partition.go", "log.SetTieredEnd(end)", "log.SetTieredEnd(max(end, o.End-1))"},
		{"../../tier/partition.go", "return m.deletableEnd(p, wanted)", "return wanted"},
	}},
	{Name: "local aborts ignored in remote reads", Seed: 1, Symptom: `(are not atomic|as the committed records)`, Changes: [][3]string{
		{"../../tier/reader/aborted.go", "slices.Concat(search.list, local)", "slices.Concat(search.list, local[:0])"},
	}},
	{Name: "remote aborts ignored", Seed: 1, Symptom: `(are not atomic|as the committed records|commit requested: false)`, Changes: [][3]string{
		{"../../tier/reader/aborted.go", "if s.TxnIndexEmpty {", "if true {"},
	}},
	{Name: "log start becomes the local start", Seed: 1, Symptom: `(lacks committed records|has raised its log start)`, Changes: [][3]string{
		{"../../tier/retention.go", "out := plan{logStart: p.logStart}", "out := plan{logStart: p.localStart}"},
		{"../../tier/partition.go", "invariant.Assert(rules.checkPlan(&plan))", ""}, // the simulator must find it too
	}},
	{Name: "restarted follower forgets the log start", Seed: 62, Symptom: `has moved back`, Changes: [][3]string{
		{"../../replica/tieredstart.go", "r.LogStart = max(r.LogStart, v.LogStart)", "r.LogStart = 0"},
	}},
	{Name: "retention by time too early", Seed: 10, Symptom: `has raised its log start`, Changes: [][3]string{
		{"../../tier/retention.go", "Expired(p.retentionMs, p.now)", "Expired(p.retentionMs>>1, p.now)"},
	}},
	{Name: "retention by size too early", Seed: 1, Symptom: `but retention.bytes is`, Changes: [][3]string{
		{"../../tier/retention.go", "out.bytes + p.pendingBytes - p.retentionBytes", "2*out.bytes + p.pendingBytes - p.retentionBytes"},
	}},
	{Name: "abandoned uploads not swept", Seed: 2, Symptom: `objects are leaked`, Changes: [][3]string{
		{"../../tier/reason.go", "seg.EventTimestamp >= p.abandonedBefore || seg.ID == p.uploading", "true"},
	}},
	{Name: "failed deletion taken for finished", Seed: 2, Symptom: `objects are leaked`, Changes: [][3]string{
		{"../../tier/delete.go", "err = m.o.Storage.Delete(limited, seg)", "_ = m.o.Storage.Delete(limited, seg)"},
	}},
	{Name: "producers wait for uploads", Seed: 74, Symptom: `(a fault of the store alone|after the last fault)`, Changes: [][3]string{{"../../replica/partition.go", "\tinfo, moved, err := p.append(set, o)",
		"\tif log, err := p.Log(); err == nil && log.Tiered() && log.UploadLag().Segments > 1 {\n\t\treturn commitlog.AppendInfo{}, ErrFencedLeaderEpoch\n\t}\n\tinfo, moved, err := p.append(set, o)"}}},
}

// operatorPlants each remove one safeguard against an operator's mistakes.
var operatorPlants = []planted.Fault{
	{Name: "diverged records truncated", Seed: 2, Symptom: `has destroyed the last copy`, Changes: [][3]string{
		{"../../replica/discard.go", "known.add(belowHighWatermark, offset < v.HW)", "known.add(passedOn, true)"},
		{"../../replica/discard.go", "invariant.Assert(p.checkTruncationIsSafe(log, t))", ""}, // it would fail before the simulator's check
	}},
	{Name: "logs not compared", Seed: 1, Symptom: `the best log is not served`, Changes: [][3]string{
		{"../../extension/bestlog/compare.go", "slices.MinFunc(candidates, func", "slices.MinFunc(candidates[:1], func"},
	}},
	{Name: "cluster ID taken for an identity", Seed: 30, Symptom: `volumes of an earlier cluster`, Changes: [][3]string{
		{"../../quorum/lineage/summary.go", `case x.ID != "" && x.ID == y.ID:`, "case true:"},
	}},
	{Name: "existing cluster forgotten", Seed: 97, Symptom: `has formed a new cluster`, Changes: [][3]string{
		{"../../quorum/sighting.go", "others []neighbor) *sighting {", "others []neighbor) *sighting {\n\tlast = nil"},
	}},
	{Name: "clone replaces its original", Seed: 44, Symptom: `while its original is running`, Changes: [][3]string{
		{"../../controller/duplicates.go", "case s.hasEnded(old, r, g.now):", "case true:"},
	}},
	{Name: "metadata goes back unnoticed", Seed: 63, Changes: [][3]string{
		{"../../quorum/metalog/committed.go", "l.mu.committed = committed", "_ = committed"},
		{"../../quorum/metalog/committed.go", "stamp != 0 && stamp != s.Stamp", "false && stamp != s.Stamp"},
		{"../../replica/stopped.go", "log.HasRecordsAfter(mp.LeaderEpoch)", "false"},
	}},
	{Name: "unreachable controller stays active", Seed: 49, Symptom: `unreachable controller: `, Changes: [][3]string{
		{"../../quorum/resignation.go", "voters := len(q.RespondingVoters())", "voters := 0"},
	}},
	{Name: "one view taken for proof", Seed: 39, Symptom: `has lost the leadership`, Changes: [][3]string{
		{"../../controller/liveness/detector.go", " && d.peersConfirmStop(img, b, now)", ""},
	}},
}

// tierOperatorPlants each remove one safeguard of the tier.
var tierOperatorPlants = []planted.Fault{
	{Name: "any place accepted", Seed: 34, Symptom: `(mistyped prefix|unmounted folder): `, Changes: [][3]string{
		{"../../tier/owner/sample.go", "check(keys keyring) error {", "check(keys keyring) error {\n\tp.samples, p.expected = nil, false"},
	}},
	{Name: "folder not checked for each request", Seed: 56, Symptom: `unmounted`, Changes: [][3]string{
		{"../../tier/owner/gate.go", "err != nil || !g.o.Folder", "true"},
	}},
	{Name: "replaced cluster continues", Seed: 9, Symptom: `a replaced cluster has`, Changes: [][3]string{
		{"../../tier/owner/decide.go", "by uuid.UUID) error {", "by uuid.UUID) error {\n\treturn nil"},
	}},
	{Name: "clone continues", Seed: 1, Symptom: `a clone has`, Changes: [][3]string{
		{"../../tier/owner/decide.go", "return !p.Stopped &&", "return false &&"},
		{"../../tier/owner/decide.go", "lacks && p.Role == roleOwner", "false"},
	}},
	{Name: "plain text in an encrypted tier", Seed: 264, Symptom: `but the segment is not`, Changes: [][3]string{
		{"../../tier/owner/decide.go", "errPlainText(url string) error {", "errPlainText(url string) error {\n\treturn nil"},
	}},
	{Name: "gap taken for a deletion", Seed: 15, Symptom: `lost remote metadata: `, Changes: [][3]string{
		{"../../tier/retention.go", "out := plan{logStart: p.logStart}", "out := plan{logStart: max(p.logStart, p.firstGap(segments).end)}"},
		{"../../tier/partition.go", "invariant.Assert(rules.checkPlan(&plan))", ""}, // the simulator must find it too
	}},
	{Name: "restore without the source's retention", Seed: 9, Symptom: `has destroyed the last copy`, Changes: [][3]string{
		{"../../offline/restore/plan.go", "records = append(records, p.defaultRecords()...)", ""},
	}},
}

// powerCutPlants need only the last phase of the ordinary seeds.
var powerCutPlants = []planted.Fault{
	{Name: "unsynced tail taken for corruption", Seed: 1, Symptom: `has corrupt batches`, Changes: [][3]string{
		{"../../storage/recovery/unsynced.go", "return !o.Clean &&", "return false && !o.Clean &&"},
	}},
	{Name: "compacted log copied again", Seed: 1, Symptom: `delete.retention.ms is so short`, Changes: [][3]string{
		{"../../replica/rejoin.go", " && l.deleteRetentionMs < unsyncedMax.Milliseconds()", ""},
	}},
	{Name: "winner reuses offsets", Seed: 46, Symptom: `has assigned offset`, Changes: [][3]string{
		{"../../extension/bestlog/decide.go", "d.Used = max(c.committed, best.Log.End)", ""},
	}},
	{Name: "emptied log loses its epoch", Seed: 10, Symptom: `cut-emptied`, Changes: [][3]string{
		{"../../storage/epoch/cache.go", "end++", ""},
	}},
}

var statusPlants = []planted.Fault{
	{Name: "status from the metadata alone", Seed: 1, Symptom: `has accepted no record`, Changes: [][3]string{
		{"../../client/admin/partitionstatus.go", "if claimed == StatusOffline {", "if true {"},
	}},
	{Name: "status waits for frozen brokers", Seed: 2, Symptom: `took \d`, Changes: [][3]string{
		{"../../client/admin/reachable.go", "(ctx, reachTimeout)", "(ctx, 3*reachTimeout)"},
	}},
}

var registryPlants = []planted.Fault{
	{Name: "loss ignored", Seed: 1, Symptom: `_schemas`, Changes: [][3]string{
		{"../../registry/follower.go", "loss := v.state.Loss(t.Progress)", `loss := ""`},
	}},
	{Name: "recovery ignored", Seed: 61, Symptom: `(is lost silently|an ID was reused)`, Changes: [][3]string{
		{"../../registry/follower.go", "c.Recoveries < t.Recoveries", "false"},
	}},
	{Name: "replaced leader trusted", Seed: 6, Symptom: `a schema is unreadable`, Changes: [][3]string{
		{"../../registry/serve.go", "s.readConfirmed(ctx, c)", "s.read(ctx, c)"},
	}},
}

var mirrorPlants = []planted.Fault{
	{Name: "last batch not compared", Seed: 2, Changes: [][3]string{
		{"../../replica/mirrorcompare.go", "err = f.compareAt(w, log, theirs, last)", "err = nil"},
	}},
	{Name: "missed tombstones ignored", Seed: 17, Symptom: `past its tombstone`, Changes: [][3]string{
		{"../../replica/mirrorfetch.go", "now-caughtUp > kept.Milliseconds()", "false && now-caughtUp > kept.Milliseconds()"},
	}},
	{Name: "colliding producers kept", Seed: 1, Symptom: `as producer`, Changes: [][3]string{
		{"../../replica/mirrorend.go", "mayIssue(p.ProducerID) &&", "false &&"},
		{"../../replica/mirrorend.go", "promotion == 0 ||", "true ||"},
	}},
	{Name: "promotion ignores lag", Seed: 315, Changes: [][3]string{
		{"../../mirror/promote.go", "p.Obstacles = partitionObstacles(&s, before)", ""},
	}},
	{Name: "stale lag reported", Seed: 2, Symptom: `lag of zero`, Changes: [][3]string{
		{"../../mirror/status.go", "return s // the lag is unknown", ""},
		{"../../mirror/status.go", "&& !endConfirmed", "&& !endConfirmed && false"},
	}},
}

var featurePlants = []planted.Fault{
	{Name: "group offsets come from the later backup", Seed: 42, Symptom: `the processor misses input`, Changes: [][3]string{
		{"../../backup/archive/pointintime.go", "s.useEarlierOffsets(earlier)", ""},
	}},
	{Name: "undelete aborts committed transactions", Seed: 69, Symptom: `transaction .* is lost`, Changes: [][3]string{
		{"../../undelete/transactions.go", "Committed: committed}", "Committed: false}"},
	}},
	{Name: "share groups not mirrored", Seed: 11, Symptom: `the share group has the start offsets`, Changes: [][3]string{
		{"../../mirror/groups/changes.go", "r.findShareChanges(ctx, g)", ""},
	}},
}

var schedulePlants = []planted.Fault{
	{Name: "early fencing lets one replica commit", Seed: 18, Symptom: `only with fast failover`, Changes: [][3]string{
		{"../../controller/earlyfencing.go", "len(p.ISR) == 2", "false"},
	}},
}

var timerPlants = []planted.Fault{
	{Name: "scrubber sleeps under a lock", Changes: [][3]string{{"../../storage/segment/verification.go", "p.r.pace = pace",
		"if pace != nil { p.r.pace = func(n int) error { h.mu.Lock(); defer h.mu.Unlock(); return pace(n) } }"}}},
}

var clusterTimerPlants = []planted.Fault{
	{Name: "writes wait for the sync of a sealed segment", Changes: [][3]string{{"../../storage/commitlog/log.go",
		"IncrementHighWatermark(offset int64) bool {", "IncrementHighWatermark(offset int64) bool { l.flush.await()"}}},
}

func simulatorGroups() []planted.Group {
	group := func(faults []planted.Fault, args ...string) planted.Group {
		return planted.Group{Faults: faults, Symptom: regexp.MustCompile(`seed \d+: [^;\n]*`), Dir: "../sim", Args: args}
	}
	const run = "-test.run=^TestSeeds$"
	clusterNodes := testsize.Of("-nodes=1", "-nodes=3") // the short size runs the default timers only on one node
	return []planted.Group{
		group(racePlants, run, "-profile=races"),
		group(ordinaryPlants, run, "-profile=ordinary"),
		group(tierPlants, run, "-profile=focused"),
		group(operatorPlants, run, "-profile=operator"),
		group(tierOperatorPlants, run, "-profile=operator-tiered"),
		group(powerCutPlants, run, "-profile=powercut"),
		group(statusPlants, run, "-profile=status"),
		group(registryPlants, run, "-profile=registry"),
		group(mirrorPlants, run, "-profile=mirror"),
		group(featurePlants, run, "-profile=features"),
		group(schedulePlants, "-test.run=TestFastFailoverLosesNoMore"),
		{Faults: timerPlants, Symptom: regexp.MustCompile(`stall: .*`), Dir: "../sim/longrun", Args: []string{run}},
		{Faults: clusterTimerPlants, Symptom: regexp.MustCompile(`stall: .*`), Dir: "../sim/longrun", Args: []string{run, clusterNodes}},
	}
}
