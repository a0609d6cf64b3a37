package config

import (
	"fmt"
	"slices"
	"strings"
)

const (
	assignorKey, stickyAssignor = "streams.assignor.name", "sticky"

	descriptionPluginKey = "group.streams.topology.description.plugin.class"
	inMemoryDescriptions = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"
)

// StoresTopologyDescriptions reports whether the broker keeps the topology descriptions of streams groups (KIP-1331).
func (b *Broker) StoresTopologyDescriptions() bool {
	return b.String(descriptionPluginKey) == inMemoryDescriptions
}

// validateStreamsGroup enforces the rules for a streams group's overrides that keys.tsv cannot express.
func validateStreamsGroup(overrides map[string]string) error {
	const tags = "streams.rack.aware.assignment.tags"
	if name, own := overrides[assignorKey]; own && trim(name) != stickyAssignor {
		return &ValueError{Key: assignorKey, Value: name, Want: "sticky, the only task assignor"}
	}
	list := slices.Sorted(slices.Values(SplitList(overrides[tags])))
	if slices.Contains(list, "") || len(slices.Compact(list)) != len(list) {
		return &ValueError{Key: tags, Value: overrides[tags], Want: "a list of different tag keys"}
	}
	return nil
}

// checkStreamsGroups checks the broker's settings for streams groups: the defaults must be within their limits.
func (b *Broker) checkStreamsGroups() error {
	defaults := map[string]string{}
	for _, k := range Keys(ScopeGroup) {
		if strings.HasPrefix(k.Name, "streams.") && k.HasDefault {
			defaults[k.Name], _ = b.Get("group." + k.Name)
		}
	}
	if err := b.ValidateGroup(defaults); err != nil {
		return fmt.Errorf("group.%w", err)
	}
	return nil
}
