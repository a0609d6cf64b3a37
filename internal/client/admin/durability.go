package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/durability"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// DurabilityWarnings names the settings of some topics with which one failure loses records. It is only advice, so it leaves
// out what it cannot read.
func (c *Client) DurabilityWarnings(ctx context.Context, names ...string) []string {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	m, err := topicMetadata(ctx, c.kafka, names...)
	if err != nil {
		return nil
	}
	return c.durabilityWarnings(ctx, stateOf(m))
}

// durabilityWarnings returns one warning per risk, for the topics of s. Internal topics have their own warnings.
func (c *Client) durabilityWarnings(ctx context.Context, s *clusterState) (list []string) {
	brokers := 0
	for id, n := range s.nodes() {
		if _, online := s.brokers[id]; online || n.Replicas > 0 {
			brokers++
		}
	}
	if brokers < durability.NodesMin {
		return nil
	}
	settings := c.durabilitySettings(ctx, s)
	affected := map[durability.Risk][]string{}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		for _, r := range durability.Risks(brokers, *settings[name]) {
			affected[r] = append(affected[r], name)
		}
	}
	for r, names := range affected {
		subject, argument := "topic "+names[0]+" has", names[0]
		if more := len(names) - partitionsNamedMax; more > 0 {
			names = append(names[:partitionsNamedMax], fmt.Sprintf("and %d more", more))
		}
		if len(names) > 1 {
			subject, argument = "topics "+strings.Join(names, ", ")+" have", "TOPIC..."
		}
		list = append(list, fmt.Sprintf("%s %s, so %s: run `gregor topics alter %s %s`", subject, r.Setting, r.Effect, argument, r.AlterFlags))
	}
	slices.Sort(list)
	return list
}

// durabilitySettings returns the settings of the topics of s. Configs that cannot be read stay zero.
func (c *Client) durabilitySettings(ctx context.Context, s *clusterState) map[string]*durability.Settings {
	const minISR, unclean = "min.insync.replicas", "unclean.leader.election.enable"
	settings := map[string]*durability.Settings{}
	var resources []kmsg.DescribeConfigsRequestResource
	for _, p := range s.partitions {
		if t := settings[p.Topic]; t != nil {
			t.Replicas = min(t.Replicas, len(p.Replicas))
		} else if !topic.IsBrokerState(p.Topic) {
			settings[p.Topic] = &durability.Settings{Replicas: len(p.Replicas)}
			resources = append(resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Topic, ConfigNames: []string{minISR, unclean},
			})
		}
	}
	if s.quorumErr != nil && !unauthorized(s.quorumErr) { // a connection may be blocked; see stateWithStorage
		return settings
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	for chunk := range slices.Chunk(resources, resourcesPerRequest) {
		resp, err := (&kmsg.DescribeConfigsRequest{Resources: chunk}).RequestWith(ctx, c.kafka)
		if err != nil {
			break
		}
		for _, r := range resp.Resources {
			for _, config := range r.Configs {
				switch t := settings[r.ResourceName]; {
				case t == nil || config.Value == nil:
				case config.Name == minISR:
					t.MinISR, _ = strconv.Atoi(*config.Value)
				case config.Name == unclean:
					t.Unclean = strings.EqualFold(*config.Value, "true")
				}
			}
		}
	}
	return settings
}
