package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestDiscover(t *testing.T) {
	row := func(name string, prepare func(*fixture), allConfigs bool, changes, skipped string) {
		scenario(t, name, func(f *fixture) {
			f.l.discover(f.Context(), discoverOptions{})
			prepare(f)
			d := f.l.discover(f.Context(), discoverOptions{allConfigs: allConfigs})
			f.must(d.err)
			f.wantChanges(changes)
			wantText(f.T, d.skipped, skipped)
		})
	}
	adds := func(name string, id uuid.UUID) func(*fixture) {
		return func(f *fixture) {
			f.remote.change(func() { f.remote.topics[name] = &fakeTopic{id: id, partitions: 2} })
		}
	}
	sets := func(key, value string) func(*fixture) {
		return func(f *fixture) { f.atSource(func(t *fakeTopic) { t.configs = map[string]string{key: value} }) }
	}
	configError := func(err *kerr.Error) func(*fixture) {
		return func(f *fixture) {
			onResponse(f.remote, func(_ int32, r *kmsg.DescribeConfigsResponse) {
				for i := range r.Resources {
					r.Resources[i].ErrorCode = err.Code
				}
			})
		}
	}
	after := func(d time.Duration) func(*fixture) { return func(*fixture) { time.Sleep(d) } }
	copied := func(f *fixture) { f.topic.Configs = map[string]string{"retention.ms": "7"}; f.store() }
	widens := func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions++ }) }
	retention, denied := sets("retention.ms", "7"), configError(kerr.TopicAuthorizationFailed)
	row("up to date", unchanged, true, "", "")
	row("new topic", adds("u", idU), false, "sync:[{name:u,id:[2,...],epochs:[3,3],configs:{}}]", "")
	row("topic not selected", adds("v", idU), false, "", "")
	row("conflict", adds("u", idT), false, "", "u:the local topic t has the same topic ID")
	row("rejected", both(adds("u", idU), func(f *fixture) { f.result.Rejected = map[int]string{0: "no room"} }), false, "name:u", "u:no room")
	row("recreated", recreated, true, "absences:[{topicId:[1,", "")
	row("new partition", widens, false, "epochs:[3,3]", "")
	row("new partition after promotion", both(widens, promoted), true, "", "")
	row("new config", retention, true, "configs:{retention.ms:7}", "")
	row("configs not due", both(retention, after(configInterval-1)), false, "", "")
	row("configs due", both(retention, after(configInterval)), false, "retention.ms:7", "")
	row("config for the promotion", sets("min.insync.replicas", "2"), true, "configs:{},handover:{deferred:{min.insync.replicas:2}}", "")
	row("config not copied", sets("leader.replication.throttled.replicas", "*"), true, "", "")
	row("longest value", sets("compression.type", strings.Repeat("x", mirrorstate.ConfigValueMax)), true, "compression.type:x", "")
	row("value too long", sets("compression.type", strings.Repeat("x", mirrorstate.ConfigValueMax+1)), true, "", "")
	row("override stays", both(both(retention, copied), func(f *fixture) { f.configure("retention.ms", "8") }), true, "", "")
	row("override removed", both(retention, copied), true, "retention.ms:7", "")
	row("read-only source", both(retention, sourceIsRescue), true, "", "")
	row("no copy without configs", both(adds("u", idU), denied), false, "", "u:cannot read its configs")
	row("configs stay while unreadable", both(both(copied, widens), denied), false, "epochs:[3,3],configs:{retention.ms:7}", "t:cannot read its configs")
	row("deleted meanwhile", both(adds("u", idU), configError(kerr.UnknownTopicOrPartition)), false, "", "")
	row("higher source epoch", func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.MetadataResponse) { r.Topics[0].Partitions[0].LeaderEpoch = 9000 })
	}, false, "epochs:[9000]", "")

	scenario(t, "failures are logged once", func(f *fixture) {
		adds("u", idT)(f)
		f.l.discoverIfCoordinator()
		sourceDown(f)
		began := time.Now()
		for range 3 {
			f.l.discoverIfCoordinator()
			time.Sleep(time.Second)
		}
		wantEqual(f.T, f.l.discovery.result().failingSince, began)
		wantEqual(f.T, strings.Count(f.logged.String(), "cannot look for new topics"), 1)
		wantEqual(f.T, strings.Count(f.logged.String(), "cannot mirror a topic"), 1)
		paused(f)
		f.l.discoverIfCoordinator()
		wantText(f.T, f.l.discovery.result().err, "")
	})
}

func TestSelected(t *testing.T) {
	md := &source.Metadata{Topics: map[string]*source.Topic{}}
	for _, name := range []string{"b", "a", "excluded", topic.ConsumerOffsets} {
		md.Topics[name] = &source.Topic{Name: name}
	}
	selection, _ := (&mirroring.Definition{Topics: ".*", Exclude: "excluded"}).Selection()
	wantText(t, namesOf(selected(md, selection)), "[a,b]")
}
