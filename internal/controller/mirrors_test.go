package controller

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestMirrorGuards(t *testing.T) {
	q := openQuorum(t)
	c := New(Options{Quorum: q})
	defer c.Close()
	want := func(what string, err error, text string) {
		t.Helper()
		if err == nil != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Fatalf("%s: got the error %v, want %q", what, err, text)
		}
	}
	change := func(what string, change mirrorstate.Change, text string) {
		t.Helper()
		change.Mirror = "m"
		result, err := c.ChangeMirror(t.Context(), change)
		if rejection := result.Error + result.Rejected[0]; err == nil && rejection != "" {
			err = reject(InvalidRequest, "%s", rejection)
		}
		want(what, err, text)
	}
	earlier, current := registration(1), registration(1)
	current.Features = append(current.Features, mirrorstate.Announce())
	register := func(what string, r Registration, text string) {
		t.Helper()
		_, err := c.RegisterBroker(t.Context(), r)
		want(what, err, text)
	}
	create := mirrorstate.Change{Create: &mirrorstate.Mirror{Bootstrap: []string{"source:9092"}, Topics: ".*"}}
	register("earlier release", earlier, "")
	change("create beside it", create, "without mirroring")
	register("upgrade", current, "")
	change("create", create, "")
	change("repeated create", create, "")
	change("change of a former mirror", mirrorstate.Change{Created: 1, Pause: new(true)}, "does not exist")

	id := uuid.UUID{0: 7}
	change("sync", mirrorstate.Change{Sync: []mirrorstate.SourceTopic{{Name: "t", ID: id, Epochs: []int32{5}}}}, "")
	change("same ID under another name", mirrorstate.Change{Sync: []mirrorstate.SourceTopic{{Name: "u", ID: id, Epochs: []int32{5}}}}, "same topic ID")
	change("epoch near the limit", mirrorstate.Change{Sync: []mirrorstate.SourceTopic{{Name: "u", Epochs: []int32{1<<31 - 2}}}}, "too high")
	change("internal topic", mirrorstate.Change{Sync: []mirrorstate.SourceTopic{{Name: "__transaction_state", Epochs: []int32{0}}}}, "describes the source")
	register("downgrade", earlier, "promote mirror m first")
	results, err := c.AlterConfigs(t.Context(), []AlterConfig{{Resource: topicResource("t"), Changes: []ConfigChange{{Key: tieredKey, Value: new("true")}}}}, false)
	want("AlterConfigs", err, "")
	want("tiered storage", results[0], "read-only copy")
	change("deletion without delete.topic.enable", mirrorstate.Change{Delete: &mirrorstate.Deletion{Topics: true}}, "delete.topic.enable")

	report := func(epoch int32) mirrorstate.Change {
		return mirrorstate.Change{Partitions: []mirrorstate.PartitionChange{{TopicID: id, LeaderEpoch: epoch, PromotedAt: new(int64(0))}}}
	}
	change("report before the promotion", report(10_005), "state is mirroring")
	change("promote", mirrorstate.Change{Promote: &mirrorstate.Promotion{Topics: []uuid.UUID{id}}}, "")
	change("report of a former leader", report(10_005), "another leader epoch")
	change("report", report(10_006), "")
	register("downgrade after the promotion", earlier, "")
}
