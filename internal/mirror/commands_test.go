package mirror

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestCommands(t *testing.T) {
	type request = mirroring.Request
	row := func(name string, prepare func(*fixture), r request, want, changes string) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			wantText(f.T, f.serve(r), want)
			f.wantChanges(changes)
			wantEqual(f.T, strings.Contains(f.logged.String(), "deleted a mirror"), r.Action == mirroring.Delete && r.Execute)
		})
	}
	row("list", unchanged, request{Action: mirroring.List}, "{mirrors:[{name:m...remainingSeconds:null,groups:", "")
	row("copies", unchanged, request{Action: mirroring.Copies}, "{instance:{created:1},copies:{t:m}}", "")
	row("no copies", promoted, request{Action: mirroring.Copies}, "{instance:{created:1}}", "")
	row("unknown mirror", unchanged, request{Action: mirroring.Pause, Name: "n"}, "does not exist,notFound:true", "")
	row("unknown action", unchanged, request{Action: "later"}, "does not know the action", "")
	row("invalid pattern", unchanged, request{Action: mirroring.Failover, Topics: "(", Execute: true}, "error:pattern", "")
	row("no match", unchanged, request{Action: mirroring.Failover, Topics: "v", Execute: true}, "no topic of mirror m matches", "")
	row("newer metadata", unchanged, request{Local: &mirroring.Query{Offset: 99}}, "has not applied the latest metadata", "")
	row("no definition", unchanged, request{Action: mirroring.Create}, "no definition", "")
	row("pause", unchanged, request{Action: mirroring.Pause}, "", "{mirror:m,created:1,pause:true}")
	row("resume", paused, request{Action: mirroring.Resume}, "", "pause:false")
	row("resume after promotion", closed, request{Action: mirroring.Resume}, "copies nothing any more", "")
	row("delete dry run", unchanged, request{Action: mirroring.Delete, DeleteTopics: true}, "{deletion:{deleted:[t]}}", "delete:{topics:true},validateOnly:true")
	row("delete", promoted, request{Action: mirroring.Delete, Execute: true}, "{deletion:{kept:[t]}}", "delete:{}}")

	restore := func(name string, factor int16, topicName string) request {
		return request{Action: mirroring.Create, Name: name, Execute: true, Definition: &mirroring.Definition{Backup: "b1", ReplicationFactor: factor},
			Restored: []mirroring.RestoredTopic{{Name: topicName, Epochs: []int32{4}}}}
	}
	const checked = "validateOnly:true}]"
	row("restore", unchanged, restore("n", 1, "u"), "bytes:null}],groups:null}}", "create:{...created:946684800000}}]")
	row("restore with too few brokers", unchanged, restore("n", 2, "u"), "has 1 running brokers", checked)
	row("restore over a copy", unchanged, restore("n", 1, "t"), "belongs to mirror m", checked)
	row("restore over a topic", promoted, restore("n", 1, "t"), "--suffix", checked)
	row("restore of schemas", unchanged, restore("n", 1, topic.Schemas), "an internal topic", checked)
	row("restore of offsets", unchanged, restore("n", 1, topic.ConsumerOffsets), "an internal topic", checked)
	row("restore with the name of a mirror", unchanged, restore("m", 1, "u"), "mirror m already exists", "")
	row("restore resumed", restoring, restore("m", 1, "t"), "existing:true}],groups:null}}", "")
	row("restore resumed with a new topic", restoring, restore("m", 1, "u"), "{plan:", "sync:[{name:u...epochs:[4]")
	row("restore closed", both(restoring, closed), restore("m", 1, "u"), "{plan:", "")
	row("pause of a restore", restoring, request{Action: mirroring.Pause}, "restores backup", "")

	written := new(fakeTopic)
	written.write(0, nil)
	corrupt := slices.Clone(written.batches[0])
	corrupt[len(corrupt)-2]++
	batches := func(name string, records []byte) request {
		return request{Action: mirroring.Append, Batches: &mirroring.Batches{Topic: name, Records: records}}
	}
	row("append", restoring, batches("t", written.batches[0]), "{appended:{end:1}}", "")
	row("append to a mirror", unchanged, batches("t", nil), "takes no records from clients", "")
	row("append without batches", restoring, request{Action: mirroring.Append}, "no batches", "")
	row("append after promotion", both(restoring, failedOver), batches("t", nil), "is not being restored", "")
	row("append at another broker", both(restoring, func(f *fixture) { f.addU(2) }), batches("u", nil), "retry:", "")
	row("append of an invalid batch", restoring, batches("t", corrupt), "begin again", "")
}

func TestManagerFollowsMetadata(t *testing.T) {
	scenario(t, "links", func(f *fixture) {
		m := NewManager(f.l.m.o)
		defer m.Close()
		apply := func() *link {
			m.Apply(f.apply(f.records()...))
			synctest.Wait()
			_, links, _ := m.current()
			return links["m"]
		}
		f.mirror.Paused = true
		first := apply()
		wantEqual(f.T, first.view.Load().Paused, true)
		f.mirror.Closed = true
		wantEqual(f.T, apply(), first)
		wantEqual(f.T, first.view.Load().Closed, true)
		f.mirror.Topics = "t"
		altered := apply()
		wantEqual(f.T, first.ctx.Err(), context.Canceled)
		wantEqual(f.T, altered.view.Load().Topics, "t")
		f.mirror.Created++
		wantEqual(f.T, apply() == altered, false)
	})
	scenario(t, "tasks are woken", func(f *fixture) {
		<-f.l.accessSyncs
		f.store()
		wantEqual(f.T, len(f.l.discoveries)+len(f.l.accessSyncs), 0)
		paused(f)
		wantEqual(f.T, len(f.l.discoveries)+len(f.l.accessSyncs), 2)
		wantEqual(f.T, len(f.l.polls), 1)
	})
	wantEqual(t, coordinatorOf(metadata.NewImage(""), "m"), -1)
}
