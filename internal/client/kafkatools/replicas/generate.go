package replicas

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func (s session) generate(ctx context.Context, o *reassignOptions) error {
	ids, err := parseIDs(tool.Split(o.brokers.Value(), ","))
	if err != nil {
		return err
	}
	if repeated := duplicates(ids, tool.IntHash); len(repeated) > 0 {
		return tool.Throw(commandFailed, "Broker list contains duplicate entries: %s", tool.List(repeated))
	}
	topics, err := readTopics(s.env, o.topicsFile.Value())
	if err != nil {
		return err
	}
	current, err := s.existing(ctx, topics)
	if err != nil {
		return err
	}
	cluster, err := s.client.Cluster(ctx, false)
	if err != nil {
		return tool.Execution(err)
	}
	live := tool.NodeIDs(cluster)
	if absent := without(ids, live); len(absent) > 0 {
		s.env.Log("WARN", "ignoring brokers of --broker-list that are not running: %s", tool.Join(absent, ","))
	}
	racks, withRack := map[int32]string{}, 0
	for _, b := range cluster.Brokers {
		if slices.Contains(ids, b.NodeID) {
			racks[b.NodeID] = ""
			if b.Rack != nil && !o.ignoreRacks.Has() {
				racks[b.NodeID], withRack = *b.Rack, withRack+1
			}
		}
	}
	if withRack > 0 && withRack < len(racks) {
		return tool.Throw(operationFailed, "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment without rack information.")
	}
	proposed, err := place(current, racks)
	if err != nil {
		return err
	}
	rollback, err := s.rollback(ctx, current, live)
	if err == nil {
		s.env.Printf("Current partition replica assignment\n%s\n\nProposed partition reassignment configuration\n%s\n", rollback, planJSON(proposed, nil))
	}
	return err
}

func readTopics(env *tool.Env, path string) (topics []string, _ error) {
	d, invalid, err := readJSON(env, path)
	switch {
	case err != nil:
		return nil, err
	case invalid != nil:
		env.Log("WARN", "%s", tool.Message(invalid))
		return nil, tool.Throw(operationFailed, "The input string is not a valid JSON")
	}
	for _, o := range d.versioned("topics") {
		topics = append(topics, d.text(d.field(o, "topic")))
	}
	if repeated := duplicates(topics, tool.StringHash); len(repeated) > 0 && d.err == nil {
		return nil, tool.Throw(commandFailed, "List of topics to reassign contains duplicate entries: %s", tool.List(repeated))
	}
	return topics, d.err
}

// place spreads partitions over the brokers in racks, and keeps the replication factor of each. The brokers take turns
// as the preferred leader. A follower goes to the rack with the fewest replicas of its partition, and there to the
// broker with the fewest followers. Kafka's proposal starts at a random broker, but this one is always the same.
func place(current assignment, racks map[int32]string) (assignment, error) {
	brokers := slices.Sorted(maps.Keys(racks))
	proposed, followers := assignment{}, map[int32]int{}
	for turn, p := range sortedPartitions(current) {
		factor := len(current[p])
		if len(brokers) == 0 {
			return nil, tool.ErrorForCode(kerr.InvalidReplicationFactor.Code, new("All brokers are currently fenced, or have all their log directories cordoned."))
		}
		if factor > len(brokers) {
			return nil, tool.Throw(tool.KafkaErrors+"InvalidReplicationFactorException", "The target replication factor of %d cannot be reached because "+
				"only %d broker(s) are registered or some brokers have all their log directories cordoned.", factor, len(brokers))
		}
		leader := turn % len(brokers)
		chosen, used := []int32{brokers[leader]}, map[string]int{racks[brokers[leader]]: 1}
		others := slices.Concat(brokers[leader+1:], brokers[:leader])
		if len(others) > 0 { // each round breaks ties differently, so that a leader's partitions fail over to different brokers
			shift := turn / len(brokers) % len(others)
			others = slices.Concat(others[shift:], others[:shift])
		}
		for len(chosen) < factor {
			next := slices.MinFunc(without(others, chosen), func(a, b int32) int {
				return cmp.Or(used[racks[a]]-used[racks[b]], followers[a]-followers[b])
			})
			chosen = append(chosen, next)
			used[racks[next]]++
			followers[next]++
		}
		proposed[p] = chosen
	}
	return proposed, nil
}
