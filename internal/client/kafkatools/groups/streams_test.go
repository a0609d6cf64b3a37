package groups

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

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
