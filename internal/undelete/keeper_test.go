package undelete

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestKeptLogsFollowMetadata(t *testing.T) {
	row := func(name string, then func(*fixture), kept, setAside int, open string) {
		scenario(t, name, func(f *fixture) {
			f.addDeleted("a")
			f.want(f.k.o.Logs.KeptLogs()[0].ClosedIn, "4")
			then(f)
			synctest.Wait()
			logs, names := f.k.o.Logs, ""
			for id, log := range logs.Logs() {
				names += fmt.Sprintf("%s=%c:%d", id.Topic, log.TopicID()[0], log.Offsets().End)
			}
			if len(logs.KeptLogs()) != kept || len(logs.SetAsideEntries()) != setAside || names != open {
				f.Errorf("got %d kept logs, %d set aside, and the open ones %q; want %d, %d and %q", len(logs.KeptLogs()), len(logs.SetAsideEntries()), names, kept, setAside, open)
			}
			f.want(f.logged.String(), "")
		})
	}
	row("another deletion", func(f *fixture) { f.addDeleted("b") }, 2, 0, "")
	row("purged", func(f *fixture) { f.apply(f.unlist("a")...) }, 0, 0, "")
	row("undeleted", func(f *fixture) { f.undeleteAs("a", "a", 1) }, 0, 0, "a=a:1")
	row("renamed", func(f *fixture) { f.undeleteAs("a", "b", 1) }, 0, 0, "b=a:1")
	row("undeleted elsewhere", func(f *fixture) { f.undeleteAs("a", "a", 2) }, 0, 1, "")
	row("the name has a log", func(f *fixture) { f.createLog("b", idOf("b")); f.undeleteAs("a", "b", 1) }, 0, 1, "b=b:1")
	row("deleted without a log", func(f *fixture) { f.apply(topicRecords("b", idOf("b"), 2)...); f.deleteTopic("b") }, 1, 0, "")
	row("deleted with another topic's log", func(f *fixture) {
		f.apply(topicRecords("b", idOf("b"), 1)...)
		f.createLog("b", idOf("c"))
		f.deleteTopic("b")
	}, 1, 0, "b=c:1")
	row("deleted without a grace period", func(f *fixture) { // the replica manager deletes that log
		f.apply(topicRecords("b", idOf("b"), 1)...)
		f.createLog("b", idOf("b"))
		f.apply(&metadata.RemoveTopicRecord{TopicID: idOf("b")})
	}, 1, 0, "b=b:1")
	row("unrelated changes do not check the kept logs", func(f *fixture) {
		f.img = metadata.NewImage("") // a check would release the log
		f.apply(topicRecords("b", idOf("b"), 2)...)
	}, 1, 0, "")
	row("released during a restart", func(f *fixture) {
		f.k, f.img = NewKeeper(f.k.o), metadata.NewImage("")
		f.apply()
	}, 0, 0, "")

	scenario(t, "partitions that the topic lacks", func(f *fixture) {
		f.apply(topicRecords("a", idOf("a"), 1)...)
		a := f.img.Topic("a")
		f.want([]bool{f.k.needsLog(a, -1), f.k.needsLog(a, 0), f.k.needsLog(a, 1)}, `\[false true false\]`)
	})
}

func TestLoadKeepsLogs(t *testing.T) {
	scenario(t, "two images", func(f *fixture) {
		unused := f.img
		f.addDeleted("a", "b")
		older := f.img
		f.apply(f.unlist("a")...)
		f.undeleteAs("b", "c", 1)
		var configs map[string]string
		config := func(of map[string]string) commitlog.Config { configs = of; return commitlog.Config{} }
		missed := func(name string, images ...*metadata.Image) string {
			o := WithDeleted(logdir.LoadOptions{}, config, images...)
			found := o.MissedDeletion(logdir.FoundPartition{Partition: topic.Partition{Topic: name}, TopicID: idOf(name)})
			if found == nil {
				return fmt.Sprint(o.KeepsDeleted(idOf(name)))
			}
			return fmt.Sprintf("%t %d %s", o.KeepsDeleted(idOf(name)), found.LeaderEpoch, configs["of"])
		}
		f.want(WithDeleted(logdir.LoadOptions{}, config, nil, unused).KeepsDeleted == nil, "true")
		f.want(missed("a", f.img), "false")
		f.want(missed("a", nil, f.img, older), "true 4 a")
		f.want(missed("b", f.img, older), "true 2147483647 ")
		f.apply(undeletestate.Record(extension.UndeleteTopicKey+idOf("d").String(), undeletestate.Topic{Name: "d", Version: 99}))
		f.want(missed("d", f.img), "true -1 ")
	})
}
