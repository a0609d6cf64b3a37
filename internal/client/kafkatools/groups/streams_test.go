package groups

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups/groupstest"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func TestStreamsGroups(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		client, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial))
		if err != nil {
			f.Fatal(err)
		}
		defer client.Close()
		if err := groupstest.Join(f.Context(), client.SeedBrokers()[0], "app", "t"); err != nil {
			f.Fatal(err)
		}
		const reset = "@ --reset-offsets --group app --execute "
		shows(f, Streams, "@ --list --state stable", "STATE app Stable")
		shows(f, Streams, "@ --describe --group app --verbose", "app t 0 - - 3 3")
		shows(f, Streams, "@ --describe --group app --members", "process-1 kgo ACTIVE: 0:[0]; 1:[0];")
		shows(f, Streams, reset+"--all-input-topics --to-latest", "is inactive, but the current state is Stable.")
		f.Fails(Streams, "@ --describe --group app --topology", "No topology description")
		f.Fails(Streams, "@ --describe --group absent", "GroupIdNotFoundException")
		if err := groupstest.Leave(f.Context(), client.SeedBrokers()[0], "app"); err != nil {
			f.Fatal(err)
		}

		// A rejected reset keeps the application's state.
		shows(f, Streams, reset+"--input-topic t --to-latest --delete-all-internal-topics", "not part of the group")
		shows(f, topics.Main, "@ --list", "app-counts-changelog app-words-repartition")
		f.Fails(Streams, reset+"--input-topic t --all-input-topics --to-latest", "can't be used with")

		f.Succeeds(Consumer, reset+"--topic t --to-offset 1")
		shows(f, Streams, reset+"--all-input-topics --shift-by 1", "app t 0 2")
		shows(f, Streams, "@ --delete-offsets --group app --all-input-topics", "t 0 Successful")
		shows(f, Streams, "@ --delete --group app --delete-all-internal-topics", "internal topics of the streams groups ('app') was successful.")
		f.Prints(topics.Main, "@ --list --exclude-internal", "shared-store\nt\n")
	})
}

func TestFormatTopology(t *testing.T) {
	source := kmsg.TopologyDescriptionNode{Name: "in", NodeType: sourceNode, SourceTopics: []string{"b", "a"}, Successors: []string{"count"}}
	processor := kmsg.TopologyDescriptionNode{Name: "count", NodeType: processorNode, Stores: []string{"s"}}
	got, err := formatTopology(&kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{
		Subtopologies: []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: []kmsg.TopologyDescriptionNode{{Name: "out", NodeType: sinkNode}}}},
		GlobalStores:  []kmsg.TopologyDescriptionGlobalStore{{Source: source, Processor: processor}},
	})
	const want = `Topologies:
   Sub-topology: 0
    Sink: out (topic: null)
      <-- none

   Sub-topology: 1 for global store (will not generate tasks)
    Source: in (topics: [a, b])
      --> count
    Processor: count (stores: [s])
      --> none
      <-- in

`
	if err != nil || got != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}
