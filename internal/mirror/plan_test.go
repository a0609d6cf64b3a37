package mirror

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// TestPlan creates the mirror n, for the topics t and u. The copy of t in the mirror m is complete and has been promoted.
func TestPlan(t *testing.T) {
	row := func(name string, d mirroring.Definition, prepare func(*fixture), problems, warnings string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			prepare(f)
			d.Bootstrap, d.Topics = []string{"1:9092"}, cmp.Or(d.Topics, "t|u")
			resp := f.serve(mirroring.Request{Action: mirroring.Create, Name: "n", Definition: &d, Execute: true})
			if resp.Plan == nil {
				f.Fatal(resp.Error)
			}
			wantText(f.T, resp.Plan.Problems, problems)
			wantText(f.T, resp.Plan.Warnings, warnings)
			wantEqual(f.T, f.changes[len(f.changes)-1].ValidateOnly, problems != "")
		})
	}
	failback, adopts := mirroring.Definition{Failback: true}, "[1 local topics become read-only"
	sets := func(key, value string) func(*fixture) {
		return both(promoted, func(f *fixture) { f.atSource(func(t *fakeTopic) { t.configs = map[string]string{key: value} }) })
	}
	startsAt := func(start int64) func(*fixture) {
		return both(promoted, func(f *fixture) { f.atSource(func(t *fakeTopic) { t.start = start }) })
	}
	copiesACLs := func(f *fixture) { f.mirror.ACLs = true; f.store() }
	row("failback", failback, promoted, "", adopts)
	row("no failback", mirroring.Definition{}, promoted, "use --failback", "")
	row("not promoted", failback, unchanged, "belongs to mirror m", "")
	row("no topic", mirroring.Definition{Topics: "v", ReplicationFactor: 1}, copiesACLs, "", "no topic of the source matches")
	row("too few brokers", mirroring.Definition{Topics: "v", ReplicationFactor: 2}, unchanged, "has 1 running brokers", "no topic")
	row("ACLs twice", mirroring.Definition{Topics: "v", ACLs: true}, copiesACLs, "mirror m already copies all ACLs", "no topic")
	row("cycle", failback, both(promoted, sourceIsCopy(0)), "promote it there first", adopts)
	row("broker unreachable", failback, both(promoted, func(f *fixture) { f.stopSource(2) }), "cannot reach broker 2 of the source", adopts)
	row("open transaction", failback, both(openTransaction, promoted), "open transaction of producer 7", adopts)
	row("shorter retention", failback, sets("retention.ms", "1"), "the failback would delete records that this cluster keeps", adopts)
	row("deleted records wait for the delay", failback, startsAt(1), "", adopts)
	row("source has deleted records", mirroring.Definition{Failback: true, DelayMs: new(int64(0))}, startsAt(1), "deleted the offsets 0 to 0 of t-0", adopts)
	row("source has no offset in common", failback, startsAt(5), "", adopts)
	row("local retention", mirroring.Definition{Failback: true, LocalRetention: true}, startsAt(1), "", adopts)
	row("not readable", failback, both(promoted, func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.FetchResponse) {
			r.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
		})
	}), "denied", adopts)
	row("not describable", failback, both(promoted, func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.MetadataResponse) { r.Topics[0].ErrorCode = kerr.TopicAuthorizationFailed.Code })
	}), "denied", "no topic")
}

func TestAlter(t *testing.T) {
	row := func(name string, prepare func(*fixture), execute bool, want, changes string) {
		scenario(t, name, func(f *fixture) {
			f.remote.topics["u"] = &fakeTopic{id: idU, partitions: 2, start: 1, end: 4, configs: map[string]string{"retention.ms": "1", "preallocate": "true", "local.retention.ms": "1"}}
			prepare(f)
			wantText(f.T, f.serve(mirroring.Request{Action: mirroring.Alter, Definition: &f.mirror.Definition, Execute: execute}), want)
			f.wantChanges(changes)
		})
	}
	cluster := func(id string) func(*fixture) {
		return func(f *fixture) { onResponse(f.remote, func(_ int32, r *kmsg.MetadataResponse) { r.ClusterID = &id }) }
	}
	const checked = "validateOnly:true}]"
	row("dry run", unchanged, false, "topics:[{name:t,partitions:1,records:5,bytes:null,existing:true},"+
		"{name:u,partitions:2,records:6,bytes:null,skippedConfigs:[local.retention.ms]}],groups:0}", checked)
	row("executed", unchanged, true, "{plan:", "validateOnly:true},{mirror:m,created:1,alter:...sync:[{name:u")
	row("paused", paused, true, "{plan:", "topics:t|u}}]")
	row("recreated", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.id[1]++ }) }, false, "groups:0,warnings:[topic...created it again", checked)
	row("source down", sourceDown, true, "cannot reach the source at 1:9092", checked)
	row("this cluster", cluster("local"), true, "the source is this cluster", checked)
	row("another cluster", cluster("other"), true, "leads to cluster", checked)
	row("rejected", func(f *fixture) { f.result.Error = "no" }, true, "{error:no}", checked)
	row("unknown offsets", func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.ListOffsetsResponse) { r.Topics = nil })
	}, false, "records:null", checked)

	scenario(t, "same cluster ID at other addresses", func(f *fixture) {
		wantEqual(f.T, isCluster(f.img, &source.Metadata{ClusterID: "local", Brokers: map[int32]string{1: "other:9092"}}), false)
	})
}

func TestAdoption(t *testing.T) {
	scenario(t, "configs", func(f *fixture) {
		row := func(policy string, retention int64, key, value, want string) {
			f.Helper()
			own := config.Retention{"cleanup.policy": policy, "retention.ms": fmt.Sprint(retention), "retention.bytes": fmt.Sprint(2 * retention)}
			wantText(f.T, checkAdoption(f.hosted(), own, map[string]string{key: value}), want)
		}
		row("delete", 10, "cleanup.policy", "delete", "")
		row("compact,delete", 10, "cleanup.policy", "compact", "")
		row("delete", 10, "cleanup.policy", "compact,delete", "make the two equal")
		row("compact", 10, "cleanup.policy", "delete", "make the two equal")
		row("delete", 10, "retention.ms", "10", "")
		row("delete", 0, "retention.ms", "1", "")
		row("delete", 10, "retention.ms", "-1", "")
		row("compact", 10, "retention.ms", "1", "")
		row("delete", 10, "retention.ms", "9", "retention.ms=10 here, but 9")
		row("delete", 10, "retention.ms", "0", "retention.ms=10 here, but 0")
		row("delete", -1, "retention.ms", "10", "retention.ms=-1 here")
		row("delete", 10, "retention.bytes", "19", "retention.bytes=20 here")
	})
	scenario(t, "log start offset", func(f *fixture) {
		f.fetch()
		configs := map[string]string{"retention.ms": "12600000"} // the offsets 0 and 1 are older
		wantText(f.T, checkSourceStart(f.hosted(), source.Offset{Offset: 2}, configs), "")
		wantText(f.T, checkSourceStart(f.hosted(), source.Offset{Offset: 4}, configs), "deleted the offsets 2 to 3")
		wantText(f.T, checkSourceStart(f.hosted(), source.Offset{Err: errDown}, configs), "cannot read the log start offset")
	})
	scenario(t, "topics", func(f *fixture) {
		f.apply(topicRecords("u", idU, 1)...)
		promoted(f)
		adopts := func(mirror, name string, id uuid.UUID) bool {
			return wouldAdopt(f.img, mirror, &source.Topic{Name: name, ID: id})
		}
		wantText(f.T, []bool{adopts("n", "t", idT), adopts("m", "t", idT), adopts("m", "u", idU), adopts("m", "u", idT), adopts("m", "v", idT)},
			"[true,false,true,false,false]")
	})
}

func TestPlanComparesSizesWithFreeSpace(t *testing.T) {
	f := func(free int64, want string, topics ...mirroring.PlannedTopic) {
		t.Helper()
		p := planner{m: &Manager{o: Options{Config: config.Default}}, c: command{Request: mirroring.Request{Definition: &mirroring.Definition{ReplicationFactor: 3}}}}
		p.img = metadata.NewImage("c")
		p.plan = mirroring.Plan{Topics: topics, FreeBytes: &free}
		p.checkSpace()
		if got := strings.Join(p.plan.Warnings, ""); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(300, "", mirroring.PlannedTopic{Bytes: new(int64(100))}, mirroring.PlannedTopic{Bytes: new(int64(100)), Existing: true})
	f(299, "need 300 B for 3 replicas, but the brokers have only 299 B free", mirroring.PlannedTopic{Bytes: new(int64(100))}, mirroring.PlannedTopic{})
}
