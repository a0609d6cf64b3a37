package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The values of TopologyDescriptionStatus.
const (
	topologyNotRequested = iota
	topologyNotStored
	topologyError
	topologyAvailable
)

// The values of NodeType.
const (
	sourceNode = iota + 1
	processorNode
	sinkNode
)

// printTopology prints the topology description of a streams group. It returns errReported if the group has none.
func (c *command) printTopology(g *group) error {
	name := human.Printable(g.name)
	switch status := g.streams.TopologyDescriptionStatus; status {
	case topologyNotRequested:
		c.printError("No topology description is available for streams group '" + name + "' (status: NOT_REQUESTED).")
	case topologyNotStored:
		c.printError("No topology description is stored for streams group '" + name + "'.")
	case topologyError:
		c.printError("The broker failed to fetch the topology description for streams group '" + name + "'. See the broker logs for details.")
	case topologyAvailable:
		text, err := formatTopology(g.streams.TopologyDescription)
		if err == nil {
			c.env.Println(text)
		}
		return err
	default:
		return tool.Throw(illegalState, "Unknown topology description status %d", status)
	}
	return errReported
}

// formatTopology returns the text that Topology.describe has in Kafka Streams.
func formatTopology(d *kmsg.StreamsGroupDescribeResponseGroupTopologyDescription) (_ string, err error) {
	if d == nil {
		return "", tool.Throw(illegalState, "Topology description is missing despite status AVAILABLE")
	}
	var b strings.Builder
	b.WriteString("Topologies:\n")
	for _, s := range d.Subtopologies {
		err = cmp.Or(err, writeSubtopology(&b, s.SubtopologyID, s.Nodes))
	}
	for i, store := range d.GlobalStores {
		title := fmt.Sprint(len(d.Subtopologies)+i, " for global store (will not generate tasks)")
		err = cmp.Or(err, writeSubtopology(&b, title, []kmsg.TopologyDescriptionNode{store.Source, store.Processor}))
	}
	return b.String(), err
}

func writeSubtopology(b *strings.Builder, title string, nodes []kmsg.TopologyDescriptionNode) error {
	predecessors := map[string][]string{}
	for _, n := range nodes {
		for _, next := range n.Successors {
			predecessors[next] = append(predecessors[next], n.Name)
		}
	}
	sorted := func(names []string) string {
		return human.Printable(strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", "))
	}
	fmt.Fprintf(b, "   Sub-topology: %s\n", human.Printable(title))
	for _, n := range nodes {
		name := human.Printable(n.Name)
		to, from := "      --> "+cmp.Or(sorted(n.Successors), "none")+"\n", "      <-- "+cmp.Or(sorted(predecessors[n.Name]), "none")+"\n"
		switch n.NodeType {
		case sourceNode:
			fmt.Fprintf(b, "    Source: %s (topics: [%s])\n%s", name, sorted(n.SourceTopics), to)
		case processorNode:
			fmt.Fprintf(b, "    Processor: %s (stores: [%s])\n%s%s", name, sorted(n.Stores), to, from)
		case sinkNode:
			fmt.Fprintf(b, "    Sink: %s (topic: %s)\n%s", name, human.Printable(tool.OrNull(n.SinkTopic)), from)
		default:
			return tool.Throw(illegalState, "Unknown topology node type: %d", n.NodeType)
		}
	}
	b.WriteString("\n")
	return nil
}
