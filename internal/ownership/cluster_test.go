package ownership

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// with applies records to the image of the inputs.
func with(t *testing.T, e *Inputs, records ...metadata.Record) *Inputs {
	t.Helper()
	img, _, err := e.Image.Apply(records, 20, 1)
	if err != nil {
		t.Fatal(err)
	}
	e.Image = img
	return e
}

// returned returns the inputs of an observer that has caught up. Node 2 leads orders-3, for which this node is out of
// sync, and orders-4, for which this node is an eligible leader replica.
func returned(t *testing.T, trimmed bool, found ...logdir.FoundPartition) *Inputs {
	e := healthy(t, found...)
	e.Mode, e.CaughtUp, e.Trimmed, e.Metadata.States = mode.Observer, true, trimmed, nil
	return with(t, e,
		&metadata.PartitionRecord{TopicID: ordersID, PartitionID: 3, Replicas: []int32{1, 2}, ISR: []int32{2}, Leader: 2},
		&metadata.PartitionRecord{TopicID: ordersID, PartitionID: 4, Replicas: []int32{1, 2}, ISR: []int32{2}, EligibleLeaderReplicas: []int32{1}, Leader: 2})
}

func TestDecideInCluster(t *testing.T) {
	f := func(found logdir.FoundPartition, wholeLog, trimmedLog logdir.Action) {
		t.Helper()
		for trimmed, want := range map[bool]logdir.Action{false: wholeLog, true: trimmedLog} {
			v := Check(*returned(t, trimmed, found), Permissions{})
			if d := v.Decide(found); d.Action != want || v.Err() != nil {
				t.Errorf("%+v, trimmed %v: got %+v, %v; want action %d", found, trimmed, d, v.Err(), want)
			}
		}
	}
	flipped := ordersID
	flipped[3] ^= 0x10
	withRecords := func(name string) logdir.FoundPartition {
		found := at(name, fs.ErrNotExist)
		found.HasRecords = true
		return found
	}
	// Other replicas serve the partition.
	f(at("orders-3", ordersID), logdir.Keep, logdir.Keep)
	f(at("orders-3", fs.ErrNotExist), logdir.Keep, logdir.Keep)
	f(at("orders-3", flipped), logdir.RewriteTopicID, logdir.RewriteTopicID)
	f(at("orders-3", unknownID), logdir.RenameToStray, logdir.RenameToStray)
	f(at("orders-3", carsID), logdir.RenameToStray, logdir.RenameToStray)
	f(at("orders-3", checkpoint.ErrCorrupt), logdir.RenameToStray, logdir.RenameToStray)
	f(withRecords("orders-3"), logdir.RenameToStray, logdir.RenameToStray)
	// The cluster relies on this replica.
	for _, name := range []string{"orders-0", "orders-4"} {
		f(at(name, unknownID), logdir.Skip, logdir.RenameToStray)
		f(at(name, checkpoint.ErrCorrupt), logdir.RewriteTopicID, logdir.RewriteTopicID)
		f(withRecords(name), logdir.Keep, logdir.Keep)
	}
	// The topic is gone, or was recreated on other nodes or with fewer partitions.
	f(at("gone-0", unknownID), logdir.Skip, logdir.RenameToStray)
	f(at("orders-9", unknownID), logdir.Skip, logdir.RenameToStray)
	f(at("orders-2", unknownID), logdir.RenameToStray, logdir.RenameToStray)
}

func TestManyChangesDuringAbsence(t *testing.T) {
	var deleted, moved []logdir.FoundPartition
	var elsewhere []metadata.Record
	for i := range int32(20) {
		deleted = append(deleted, at(fmt.Sprint("gone-", i), unknownID))
		moved = append(moved, at(fmt.Sprint("cars-", i+1), carsID))
		elsewhere = append(elsewhere, &metadata.PartitionRecord{TopicID: carsID, PartitionID: i + 1, Replicas: []int32{2}, ISR: []int32{2}, Leader: 2})
	}
	onlyCopy := healthy(t, deleted...)
	onlyCopy.Trimmed = true
	for name, c := range map[string]struct {
		e        *Inputs
		rejected bool
	}{
		"deleted":                          {returned(t, true, deleted...), false},
		"moved":                            {with(t, returned(t, false, moved...), elsewhere...), false},
		"the controllers never had them":   {returned(t, false, deleted...), true},
		"the only copy does not have them": {onlyCopy, true},
		"the only copy assigns them to another node": {with(t, healthy(t, moved...), elsewhere...), true},
	} {
		if v := Check(*c.e, Permissions{}); (v.Err() != nil) != c.rejected {
			t.Errorf("%s: got %v, want rejected: %v", name, v.Err(), c.rejected)
		}
	}
}

func TestLostCopyOfMetadata(t *testing.T) {
	e := returned(t, false, at("orders-0", ordersID))
	e.CaughtUp, e.Metadata = false, metalog.Inspection{Dir: "d/__cluster_metadata-0", Empty: true}
	if v := Check(*e, Permissions{}); v.Err() != nil || len(v.Warnings) != 1 {
		t.Errorf("a broker without a vote: %v, warnings %q", v.Err(), v.Warnings)
	}
	e.Mode = mode.Voter
	if v := Check(*e, Permissions{}); v.Err() != nil || !v.Refetches {
		t.Errorf("one of several voters: %v, refetches: %t", v.Err(), v.Refetches)
	}
	if v := Check(*e, Permissions{TakeOver: true}); v.Err() == nil {
		t.Error("a voter takes over without its log")
	}
	e.Mode = mode.OnlyVoter
	if v := Check(*e, Permissions{}); v.Err() == nil {
		t.Error("the only voter starts without its log")
	}
	e.Mode, e.Metadata.EndOffsets = mode.Voter, []metalog.RecordedEnd{{End: 7}}
	if v := Check(*e, Permissions{}); v.Err() == nil {
		t.Error("a voter starts with the remains of a log")
	}
}

func TestUnsupportedFeatures(t *testing.T) {
	f := func(name string, e *Inputs, may Permissions, rejection, warning string) {
		t.Helper()
		v := Check(*e, may)
		if got := fmt.Sprint(v.Err()); (v.Err() != nil) != (rejection != "") || !strings.Contains(got, rejection) {
			t.Errorf("%s: got %s, want %q", name, got, rejection)
		}
		if got := strings.Join(v.Warnings, "\n"); (got != "") != (warning != "") || !strings.Contains(got, warning) {
			t.Errorf("%s: got the warnings %q, want %q", name, got, warning)
		}
	}
	tier := func(name, value string) metadata.Record {
		return &metadata.ConfigRecord{ResourceType: int8(metadata.ResourceTopic), ResourceName: name, Name: "remote.storage.enable", Value: &value}
	}
	both := []logdir.FoundPartition{at("orders-0", ordersID), at("cars-0", carsID)}
	single := with(t, healthy(t, both...), tier("orders", "true"), tier("cars", " TRUE"))
	f("tiered", single, Permissions{AcceptLoss: true, RenameStrays: true, TakeOver: true}, "true: cars, orders.", "")
	f("tiered, accepted", single, Permissions{LocalOnly: true}, "", "true: cars, orders.")
	configured := *single
	configured.Tiering = true
	f("tiered storage is configured", &configured, Permissions{}, "", "")
	f("switched off", with(t, healthy(t, both...), tier("orders", "false")), Permissions{}, "", "")
	f("tiered elsewhere", with(t, healthy(t, both[0]), tier("cars", "true")), Permissions{}, "", "")

	member := with(t, returned(t, false, both...), tier("cars", "true"))
	f("a whole replica", member, Permissions{}, "", "true: cars.")
	member.CaughtUp, member.StartsBelowSegments = false, append(member.StartsBelowSegments, both[1].Partition)
	f("a replica with remote records", member, Permissions{}, "true: cars.", "")
	member.StartsBelowSegments, member.RemoteIndexCache = nil, "d/remote-log-index-cache"
	f("a directory that Kafka has tiered", member, Permissions{}, "true: cars.", "")

	f("unknown feature", with(t, healthy(t), &metadata.FeatureLevelRecord{Name: "log.version", FeatureLevel: 1}), Permissions{}, "log.version at level 1", "")
	f("newer level", with(t, healthy(t), &metadata.FeatureLevelRecord{Name: metadata.TransactionVersion, FeatureLevel: 9}), Permissions{}, "level 9", "")
	f("migration", with(t, healthy(t), &metadata.ZkMigrationStateRecord{ZkMigrationState: 1}), Permissions{}, "ZooKeeper", "")
	f("finished migration", with(t, healthy(t), &metadata.ZkMigrationStateRecord{ZkMigrationState: 3}), Permissions{}, "", "")
}
