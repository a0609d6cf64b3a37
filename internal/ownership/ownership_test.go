package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

var (
	ordersID  = mustUUID("z6G1uhKLwF0ZNsuyl48zMA")
	carsID    = mustUUID("9QlA8kXpQMCbgPKeNrWH4g")
	unknownID = mustUUID("TzOsImOWQvav6IHRKRsjFQ")
)

func mustUUID(text string) uuid.UUID {
	id, err := uuid.Parse(text)
	if err != nil {
		panic(err)
	}
	return id
}

// image returns the topic orders, with two partitions on this node and one on node 2, and the topic cars, with one
// partition on this node.
func image(t testing.TB) *metadata.Image {
	t.Helper()
	partition := func(id uuid.UUID, n int32, node int32) metadata.Record {
		return &metadata.PartitionRecord{TopicID: id, PartitionID: n, Replicas: []int32{node}, ISR: []int32{node}, Leader: node}
	}
	img, _, err := metadata.NewImage("c").Apply([]metadata.Record{
		&metadata.TopicRecord{Name: "orders", TopicID: ordersID}, partition(ordersID, 0, 1), partition(ordersID, 1, 1), partition(ordersID, 2, 2),
		&metadata.TopicRecord{Name: "cars", TopicID: carsID}, partition(carsID, 0, 1),
	}, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// at returns a partition directory. id is its topic id, or the error from reading it.
func at(name string, id any) logdir.FoundPartition {
	p, err := topic.ParsePartition(name)
	if err != nil {
		panic(err)
	}
	found := logdir.FoundPartition{Partition: p, Path: "d/" + name}
	switch id := id.(type) {
	case uuid.UUID:
		found.TopicID = id
	case error:
		found.IDErr = id
	}
	return found
}

// healthy returns the inputs of a directory without any problem.
func healthy(t testing.TB, partitions ...logdir.FoundPartition) *Inputs {
	return &Inputs{
		Logs: logdir.Inspection{NodeID: 1, ClusterID: "c", ClusterKnown: true, Dirs: []logdir.FoundDir{{
			Path: "d", HoldsLogs: true, HasMeta: true, Meta: checkpoint.MetaProperties{Version: 1, ClusterID: "c", NodeID: 1}, Partitions: partitions,
		}}},
		Metadata: metalog.Inspection{Dir: "d/__cluster_metadata-0", End: 10, States: []metalog.RecordedState{
			{Path: "d/__cluster_metadata-0", Detail: "LeaderChange of epoch 1", Voters: []int32{1}, Leader: 1},
			{Path: "d/__cluster_metadata-0/quorum-state", Detail: "epoch 2", Leader: -1},
		}},
		Image: image(t),
	}
}

// Each problem rejects the startup with an error that names the problem and the flag that overrides it, and that flag
// lets the startup continue.
func TestCheck(t *testing.T) {
	f := func(name string, change func(*Inputs), flag string, want ...string) {
		t.Helper()
		e := healthy(t, at("orders-0", ordersID))
		change(e)
		v := Check(*e, Permissions{})
		if flag == "" {
			if v.Err() != nil || v.TakeOver || v.AcceptLoss {
				t.Errorf("%s: %v", name, v.Err())
			}
			return
		}
		if !errors.Is(v.Err(), ErrRejected) {
			t.Fatalf("%s: got %v, want a rejection", name, v.Err())
		}
		for _, text := range append(want, flag) {
			if !strings.Contains(v.Err().Error(), text) {
				t.Errorf("%s: %q is not in: %v", name, text, v.Err())
			}
		}
		v = Check(*e, Permissions{TakeOver: flag == takeOverFlag, AcceptLoss: flag == acceptLossFlag, RenameStrays: flag == renameStraysFlag})
		if v.Err() != nil || v.TakeOver != (flag == takeOverFlag) || v.AcceptLoss != (flag == acceptLossFlag) {
			t.Errorf("%s: with %s: %+v", name, flag, v)
		}
	}
	f("healthy", func(*Inputs) {}, "")

	recorded := func(c metalog.RecordedState) func(*Inputs) {
		return func(e *Inputs) { e.Metadata.States = append(e.Metadata.States, c) }
	}
	f("one of several", recorded(metalog.RecordedState{Path: "d/q", Detail: "epoch 5", Voters: []int32{1, 2, 3}, Leader: -1}), takeOverFlag,
		"d/q: epoch 5", "the voters are 1, 2, 3, and this node (node.id=1) is only one of them")
	f("no voter", recorded(metalog.RecordedState{Path: "d/q", Detail: "epoch 5", Voters: []int32{3}, Leader: 3}), takeOverFlag, "this node (node.id=1) is not among them")
	f("led by another", recorded(metalog.RecordedState{Path: "d/q", Detail: "epoch 5", Leader: 3}), takeOverFlag, "the leader is node 3")
	f("no voters at all", recorded(metalog.RecordedState{Path: "d/q", Detail: "KRAFT_VOTERS at offset 0", Voters: []int32{}, Leader: -1}), takeOverFlag, "not among them")

	config := func(roles, voters, servers string) func(*Inputs) {
		return func(e *Inputs) {
			e.Roles, e.QuorumVoters, e.BootstrapServers = strings.Fields(roles), strings.Fields(voters), strings.Fields(servers)
		}
	}
	f("combined node, static", config("broker controller", "1@localhost:9093", ""), "")
	f("combined node, dynamic", config("broker controller", "", "localhost:9093"), "")
	f("no roles", config("", "", "localhost:9093"), "")
	f("roles alone", config("broker", "", ""), "")
	f("three voters", config("broker controller", "1@a:9093 2@b:9093 3@c:9093", ""), takeOverFlag, "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093: the quorum has several voters")
	f("another voter", config("broker", "3@c:9093", ""), takeOverFlag, "this node (node.id=1) is not a voter")
	f("no number", config("broker", "x", ""), takeOverFlag, "this node (node.id=1) is not a voter")
	f("three controllers", config("broker controller", "", "a:9093 b:9093 c:9093"), takeOverFlag, "the quorum has several controllers")
	f("broker only", config("broker", "", "c:9093"), takeOverFlag, "process.roles=broker", "c:9093")

	several := func(voters ...int32) func(*Inputs) {
		return func(e *Inputs) {
			config("broker controller", "1@a:9093 2@b:9093 3@c:9093", "")(e)
			e.Mode, e.Metadata.States = mode.Voter, []metalog.RecordedState{{Path: "d/q", Detail: "epoch 5", Voters: voters, Leader: 2}}
		}
	}
	observes := func(voters ...int32) func(*Inputs) {
		return func(e *Inputs) {
			several(voters...)(e)
			e.Mode = mode.Observer
		}
	}
	f("an observer", observes(2, 3, 4), "")
	f("one of three, new", several(), "")
	f("one of three", several(3, 1, 2), "")
	f("was the only voter", several(1), takeOverFlag, "d/q: epoch 5: the voters are 1, but controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")
	f("other voters than configured", several(1, 2, 4), takeOverFlag, "the voters are 1, 2, 4")
	f("partitions wait for the metadata of the others", func(e *Inputs) {
		several(1, 2, 3)(e)
		for i := range 20 {
			e.Logs.Dirs[0].Partitions = append(e.Logs.Dirs[0].Partitions, at(fmt.Sprintf("unknown%d-0", i), unknownID))
		}
	}, "")

	recordedEnd := metalog.RecordedEnd{Path: "d/0401.snapshot", Detail: "written when the log ended at offset 401", End: 401}
	f("truncated", func(e *Inputs) { e.Metadata.EndOffsets = []metalog.RecordedEnd{{Path: "x", End: 11}, recordedEnd} }, acceptLossFlag, "ends at offset 10, but", "d/0401.snapshot: written")
	f("torn before a recorded end", func(e *Inputs) { e.Metadata.EndOffsets, e.Metadata.Torn = []metalog.RecordedEnd{recordedEnd}, 77 }, acceptLossFlag, "followed by 77 unreadable bytes")
	f("torn", func(e *Inputs) { e.Metadata.Torn = 77 }, "")

	empty := func(change func(*Inputs)) func(*Inputs) {
		return func(e *Inputs) {
			e.Metadata = metalog.Inspection{Dir: "d/__cluster_metadata-0", Empty: true}
			e.Image = metadata.NewImage("c")
			change(e)
		}
	}
	zooKeeper := func(e *Inputs) {
		e.Logs.Dirs[0].Meta = checkpoint.MetaProperties{NodeID: 1}
		e.Checkpointed = []Checkpointed{{"d/replication-offset-checkpoint", topic.Partition{Topic: "t"}}}
	}
	f("no metadata log", empty(func(*Inputs) {}), acceptLossFlag, "d/orders-0 has a topic id", "d/__cluster_metadata-0 is missing or empty", "log.dirs")
	f("no metadata log, corrupt id", empty(func(e *Inputs) { e.Logs.Dirs[0].Partitions[0] = at("orders-0", checkpoint.ErrCorrupt) }), acceptLossFlag, "d/orders-0")
	f("no metadata log, no id", empty(func(e *Inputs) { e.Logs.Dirs[0].Partitions[0] = at("orders-0", fs.ErrNotExist) }), "")
	f("no metadata log, checkpoints", empty(func(e *Inputs) {
		zooKeeper(e)
		e.Logs.Dirs[0].Meta.Version, e.Logs.Dirs[0].Partitions = 1, nil
	}), acceptLossFlag, "d/replication-offset-checkpoint has an entry for t-0")
	f("no metadata log, but a recorded end", empty(func(e *Inputs) {
		e.Metadata.EndOffsets, e.Logs.Dirs[0].Partitions = []metalog.RecordedEnd{recordedEnd}, nil
	}), acceptLossFlag, "ends at offset 0, but")
	f("new directory", empty(func(e *Inputs) { e.Logs.Dirs[0].HasMeta, e.Logs.Dirs[0].Partitions = false, nil }), "")
	f("formatted directory", empty(func(e *Inputs) { e.Logs.Dirs[0].Partitions = nil }), "")
	f("ZooKeeper's directory", empty(zooKeeper), acceptLossFlag, "d belongs to a broker in ZooKeeper mode")
	f("two directories, one of ZooKeeper's", empty(func(e *Inputs) {
		zooKeeper(e)
		e.Logs.Dirs = append(e.Logs.Dirs, logdir.FoundDir{Path: "e", HasMeta: true, Meta: checkpoint.MetaProperties{Version: 1}})
	}), acceptLossFlag, "d/orders-0")
	f("0.8's directory", empty(func(e *Inputs) {
		zooKeeper(e)
		e.Logs.Dirs[0].HasMeta, e.Logs.Dirs[0].Partitions[0] = false, at("orders-0", fs.ErrNotExist)
	}), acceptLossFlag, "ZooKeeper mode")
	f("no meta.properties, but ids", empty(func(e *Inputs) { e.Logs.Dirs[0].HasMeta = false }), acceptLossFlag, "d/orders-0")
	f("metadata log elsewhere", empty(func(e *Inputs) { e.OtherMetadata = []string{"e/__cluster_metadata-0"} }), acceptLossFlag, "the metadata log is e/__cluster_metadata-0", "metadata.log.dir")
	f("unknown cluster id", func(e *Inputs) {
		e.Logs.ClusterKnown = false
		img, _, err := e.Image.Apply([]metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 1}}, 10, 1)
		if err != nil {
			t.Fatal(err)
		}
		e.Image = img
	}, acceptLossFlag, "no meta.properties has its id")
	f("a log that has just begun", func(e *Inputs) { e.Logs.ClusterKnown = false }, "")

	many := func(n int, id any, name string) func(*Inputs) {
		return func(e *Inputs) {
			for i := range n {
				e.Logs.Dirs[0].Partitions = append(e.Logs.Dirs[0].Partitions, at(fmt.Sprintf(name, i), id))
			}
		}
	}
	f("some unknown", many(5, unknownID, "unknown%d-0"), "")
	f("too many unknown", many(6, unknownID, "unknown%d-0"), acceptLossFlag, "6 of 7 partitions are not in the metadata", "d/unknown0-0", renameStraysFlag)
	f("too many without an id", many(6, fs.ErrNotExist, "unknown%d-0"), "")
	f("many that were skipped before", func(e *Inputs) {
		many(6, unknownID, "unknown%d-0")(e)
		for i := range e.Logs.Dirs[0].Partitions {
			e.Logs.Dirs[0].Partitions[i].Accepted = true
		}
	}, "")
	f("a fifth unknown", func(e *Inputs) {
		many(10, unknownID, "unknown%d-0")(e)
		many(40, ordersID, "orders-%d")(e)
		e.Image = imageOf(t, 40)
	}, "")
	f("some strays", many(5, carsID, "old%d-0"), "")
	f("too many strays", many(6, carsID, "old%d-0"), renameStraysFlag, "6 of 7 partition directories would be renamed to -stray", "d/old0-0", "topic cars")
	f("removed topics", func(e *Inputs) {
		many(50, unknownID, "old%d-0")(e)
		e.Removed = map[uuid.UUID]bool{unknownID: true}
	}, "")
}

// imageOf returns the topic orders with n partitions on this node.
func imageOf(t testing.TB, n int) *metadata.Image {
	t.Helper()
	records := []metadata.Record{&metadata.TopicRecord{Name: "orders", TopicID: ordersID}}
	for i := range n {
		records = append(records, &metadata.PartitionRecord{TopicID: ordersID, PartitionID: int32(i), Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
	img, _, err := metadata.NewImage("c").Apply(records, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func TestCheckWarnsOfSecondMetadataLog(t *testing.T) {
	e := healthy(t)
	e.OtherMetadata = []string{"e/__cluster_metadata-0"}
	if v := Check(*e, Permissions{}); v.Err() != nil || len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], "e/__cluster_metadata-0") {
		t.Errorf("got %+v", v)
	}
}

func TestDecide(t *testing.T) {
	names := map[logdir.Action]string{logdir.Keep: "keep", logdir.RewriteTopicID: "rewrite id", logdir.Skip: "skip", logdir.RenameToStray: "rename"}
	removed := map[uuid.UUID]bool{carsID: true}
	// f checks the decision for the first of the given directories.
	f := func(want, reason string, found ...logdir.FoundPartition) {
		t.Helper()
		e := healthy(t, found...)
		e.Removed = removed
		got := Check(*e, Permissions{})
		d := got.Decide(found[0])
		if names[d.Action] != want || !strings.Contains(d.Reason, reason) || d.Action == logdir.RewriteTopicID && d.TopicID != ordersID {
			t.Errorf("%v, id %v, %v: got %s (%s), want %s (%s)", found[0].Partition, found[0].TopicID, found[0].IDErr, names[d.Action], d.Reason, want, reason)
		}
		allowed := Check(*e, Permissions{RenameStrays: true})
		if d := allowed.Decide(found[0]); want == "skip" && d.Action != logdir.RenameToStray || want != "skip" && names[d.Action] != want {
			t.Errorf("%v: with --rename-strays: %s", found[0].Partition, names[d.Action])
		}
	}
	flipped := ordersID
	flipped[3] ^= 0x10
	garbled := flipped
	garbled[0], garbled[7], garbled[12] = 99, 99, 99

	f("keep", "", at("orders-0", ordersID))
	f("keep", "", at("orders-0", fs.ErrNotExist))   // before 2.8
	f("keep", "", at("orders-0", errors.New("io"))) // loading reports the error
	f("rewrite id", "a few characters", at("orders-0", flipped))
	f("rewrite id", "a few characters", at("orders-0", garbled))
	f("rewrite id", "is corrupt", at("orders-0", checkpoint.ErrCorrupt))
	f("skip", "another directory has", at("orders-0", flipped), at("orders-0", ordersID))
	f("skip", "another directory has", at("orders-0", checkpoint.ErrCorrupt), at("cars-0", ordersID))
	f("skip", "an earlier topic of the same name", at("orders-0", unknownID))
	f("rename", "nodes 2, not to node 1", at("orders-2", ordersID))
	f("rename", "nodes 2, not to node 1", at("orders-2", fs.ErrNotExist))
	f("skip", "does not match", at("orders-2", flipped))
	f("skip", "has only 3 partitions", at("orders-3", ordersID))
	f("skip", "has neither", at("gone-0", unknownID))
	f("skip", "has neither", at("gone-0", fs.ErrNotExist))
	f("skip", "has neither", at("gone-0", checkpoint.ErrCorrupt))
	f("rename", "was deleted", at("gone-0", carsID))
	f("rename", "was deleted", at("orders-0", carsID)) // and recreated
	removed = nil
	f("rename", "belongs to topic cars", at("gone-0", carsID))
	f("rewrite id", "belongs to topic cars", at("orders-0", carsID), at("cars-0", carsID)) // a copy of that topic's file
	f("skip", "another directory has", at("orders-0", carsID), at("cars-0", ordersID))     // the files or the directories were swapped
}

// Check was given the id from the last clean shutdown, and the file has changed since.
func TestDecideAfterIDChanged(t *testing.T) {
	remembered, changed := at("orders-0", ordersID), at("orders-0", checkpoint.ErrCorrupt)
	v := Check(*healthy(t, remembered), Permissions{})
	if d := v.Decide(changed); d.Action != logdir.RewriteTopicID || d.TopicID != ordersID {
		t.Errorf("got %+v, want the topic id rewritten", d)
	}
}

// Independently generated ids are never nearly equal, and ids that differ in one bit always are.
func TestNearlyEqual(t *testing.T) {
	for range 2000 {
		a, b := uuid.New(), uuid.New()
		if nearlyEqual(a, b) {
			t.Errorf("%v and %v", a, b)
		}
		for bit := range 128 {
			c := a
			c[bit/8] ^= 1 << (bit % 8)
			if !nearlyEqual(a, c) {
				t.Errorf("%v and %v, one bit apart", a, c)
			}
		}
	}
}

func TestUnknownTopics(t *testing.T) {
	e := healthy(t, at("orders-0", ordersID), at("gone-0", unknownID), at("old-0", fs.ErrNotExist))
	if got := UnknownTopics(e.Image, e.Logs.Dirs); len(got) != 1 || !got[unknownID] {
		t.Errorf("got %v", got)
	}
}
