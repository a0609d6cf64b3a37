package mirror

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

// truncated makes the source lose the offsets 3 and 4 after they were copied, and stores the failure.
func truncated(f *fixture) {
	f.fetch()
	f.atSource(func(t *fakeTopic) { t.batches, t.end = t.batches[:3], 3 })
	f.fetch()
	f.l.report()
	f.wantChanges("fail:the source ends at offset 3")
	wantText(f.T, f.logged.String(), "a mirrored partition has failed")
	failed(f)
}

func TestVerify(t *testing.T) {
	row := func(name string, prepare func(*fixture), from []mirroring.Position, want string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			prepare(f)
			wantText(f.T, f.serve(mirroring.Request{Action: mirroring.Verify, From: from}).Comparisons, want)
		})
	}
	row("equal", unchanged, nil, "[{topic:t,partition:0,first:0,next:5,complete:true,batches:5}]")
	row("continued", unchanged, []mirroring.Position{{Topic: "t", Offset: 3}}, "first:3,next:5,complete:true,batches:2}]")
	row("failed", truncated, nil, "batches:3,difference:diverged}")
	row("failed over", failedOver, nil, "")
	row("source down", func(f *fixture) { sourceDown(f); f.l.poll() }, nil, "complete:true...error:cannot reach the source")
	row("no such partition", unchanged, []mirroring.Position{{Topic: "u"}}, "the mirror has no such partition")
	row("silent leader", func(f *fixture) { f.peer.Error = "busy"; f.apply(brokerRecord(2)); f.addU(2) }, nil, "broker 2, has not reported it: busy")
}

func TestVerifyContinuesAfterDeletion(t *testing.T) {
	row := func(name string, remove func(*fixture), want string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			time.AfterFunc(fetchTime/2, func() { remove(f) })
			request := mirroring.Request{Action: mirroring.Verify}
			interrupted := f.serve(request).Comparisons[0]
			wantEqual(f.T, interrupted, mirroring.Comparison{Topic: "t"})
			request.From = []mirroring.Position{{Topic: "t", Offset: interrupted.Next}}
			wantText(f.T, f.serve(request).Comparisons, want)
		})
	}
	row("at the source", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.start = 2 }) }, "first:2,next:5,complete:true,batches:3}]")
	row("in the copy", func(f *fixture) { wantEqual(f.T, f.log().IncrementLogStart(3), nil) }, "first:3,next:5,complete:true,batches:2}]")
}

func TestRecoverCommand(t *testing.T) {
	row := func(name string, prepare func(*fixture), execute bool, want, changes string) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			wantText(f.T, f.serve(mirroring.Request{Action: mirroring.Recover, Execute: execute}), want)
			f.wantChanges(changes)
		})
	}
	copyAgain := func(f *fixture) { f.partition.CopyAgain = true; f.store() }
	staysRecovering := func(f *fixture) { f.partition.Recovering = true; f.store() }
	row("healthy", (*fixture).fetch, true, "", "")
	row("dry run", truncated, false, "{recoveries:[{topic:t,partition:0,failure:diverged,keep:3,end:5}]}", "")
	row("executed", truncated, true, "{recoveries:[{topic:t,partition:0,failure:diverged,keep:3,end:5}]}", "recover:true")
	row("whole log", both(truncated, copyAgain), false, "keep:0,end:5,whole:true", "")
	row("not complete", both(truncated, staysRecovering), true, "error:the recovery has begun", "recover:true")
	row("no plan", both(truncated, sourceDown), true, "end:5,error:", "")
	row("failure not stored", func(f *fixture) {
		f.fetch()
		f.atSource(func(t *fakeTopic) { t.batches, t.end = t.batches[:3], 3 })
		f.fetch()
	}, true, "the failure is not stored yet", "")
	row("no leader", func(f *fixture) {
		f.addU(-1)
		f.apply(mirrorstate.Record(mirrorstate.PartitionKey(idU, 0), mirrorstate.Partition{Failure: "diverged"}))
	}, true, "topic:u...error:the partition has no leader", "")
}

func TestLeaderRecovers(t *testing.T) {
	row := func(name string, stored mirrorstate.Partition, adopted bool, end int64, changes string) {
		scenario(t, name, func(f *fixture) {
			truncated(f)
			f.partition, f.topic.Adopted = stored, adopted
			failed(f)
			wantEqual(f.T, f.l.recoverLed(), true)
			wantEqual(f.T, f.log().Offsets().End, end)
			f.wantChanges(changes)
		})
	}
	row("not requested", mirrorstate.Partition{}, false, 5, "")
	row("tail", mirrorstate.Partition{Recovering: true}, false, 3, "recovered:true,kept:3}")
	row("the same records again", mirrorstate.Partition{Recovering: true, CopyAgain: true}, false, 0, "recovered:true}")
	row("other records after a failback", mirrorstate.Partition{Recovering: true, CopyAgain: true}, true, 0, "recovered:true,kept:0}")
	scenario(t, "source down", func(f *fixture) {
		f.partition.Recovering = true
		both(truncated, sourceDown)(f)
		wantEqual(f.T, f.l.recoverLed(), false)
		wantEqual(f.T, f.log().Offsets().End, 5)
	})
}
