package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// streamsMembers returns a table of the members of a streams group with their tasks.
func streamsMembers(list []admin.GroupMember) string {
	return table("MEMBER,INSTANCE,CLIENT,HOST,PROCESS,ENDPOINT,ACTIVE,STANDBY", list, func(m admin.GroupMember) []any {
		s := m.Streams
		standby := tasks(s.Standby)
		if warmup := tasks(s.Warmup); warmup != "" {
			standby = strings.TrimSpace(standby + " warm-up: " + warmup)
		}
		return []any{m.ID, *cmp.Or(m.Instance, new("")), m.ClientID, strings.TrimPrefix(m.Host, "/"), s.Process, s.Endpoint, tasks(s.Active), standby}
	})
}

// tasks returns task IDs as Kafka Streams logs them, such as "0_1 0_2 1_0".
func tasks(bySubtopology map[string][]int32) string {
	var ids []string
	for _, subtopology := range slices.Sorted(maps.Keys(bySubtopology)) {
		for _, p := range bySubtopology[subtopology] {
			ids = append(ids, fmt.Sprintf("%s_%d", subtopology, p))
		}
	}
	return strings.Join(ids, " ")
}

// topology returns a table of the subtopologies and one of their topics.
func topology(t *admin.Topology) string {
	if t == nil {
		return ""
	}
	text := fmt.Sprintf("\ntopology epoch %d\n", t.Epoch)
	if len(t.Subtopologies) == 0 {
		return text + "the coordinator reports no subtopologies, because the topology is not ready\n"
	}
	text += table("SUBTOPOLOGY,READS,REPARTITIONS-TO,CHANGELOGS", t.Subtopologies, func(s admin.Subtopology) []any {
		return []any{s.ID, strings.Join(slices.Concat(s.Sources, s.RepartitionSources), " "), strings.Join(s.RepartitionSinks, " "), strings.Join(s.Changelogs, " ")}
	})
	return text + "\n" + table("TOPIC,ROLE,PARTITIONS", t.Topics, func(t admin.TopologyTopic) []any {
		if t.Partitions == 0 {
			return []any{t.Topic, t.Role, "missing"}
		}
		return []any{t.Topic, t.Role, t.Partitions}
	})
}
