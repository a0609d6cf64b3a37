package admin

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// planReplicas gives every partition of the named topics, which must be sorted, the same number of replicas. It only adds or
// only removes replicas of a partition, so no leader changes and no data is copied needlessly.
func planReplicas(s *clusterState, names []string, factor int) ([]Move, error) {
	p := newPlanner(s)
	for first, next := 0, 0; first < len(p.all); first = next {
		name := p.all[first].Partition.Topic
		for next < len(p.all) && p.all[next].Partition.Topic == name {
			next++
		}
		if _, named := slices.BinarySearch(names, name); named {
			if err := p.resize(p.all[first:next], s.partitions[first:next], factor); err != nil {
				return nil, err
			}
		}
	}
	return p.moves(), nil
}

// resize changes the partitions of one topic. It spreads each partition over as many racks as possible. Among equal racks it
// balances the topic over the brokers, and then the cluster.
func (p *planner) resize(moves []Move, details []kadm.PartitionDetail, factor int) error {
	ofTopic := map[int32]int{}
	for _, m := range moves {
		for _, id := range m.To {
			ofTopic[id]++
		}
	}
	count := func(id int32, n int) { ofTopic[id], p.load[id] = ofTopic[id]+n, p.load[id]+n }
	lighter := func(a, b int32) int { return cmp.Or(ofTopic[a]-ofTopic[b], p.load[a]-p.load[b]) }
	for k := range moves {
		m, d := &moves[k], details[k]
		if len(m.To) != factor && d.Leader < 0 {
			return fmt.Errorf("%v is offline, so its replicas cannot change: run `gregor cluster health` for the cause", m.Partition)
		}
		for len(m.To) < factor {
			free := slices.DeleteFunc(slices.Clone(p.targets), func(id int32) bool { return slices.Contains(m.To, id) })
			if len(free) == 0 {
				return fmt.Errorf("%v cannot have %d replicas with %s online, not cordoned and not drained: add a broker first",
					m.Partition, factor, human.Count(len(p.targets), "broker"))
			}
			id := slices.MinFunc(free, func(a, b int32) int { return cmp.Or(p.sameRack(m, -1, a)-p.sameRack(m, -1, b), lighter(a, b)) })
			m.To = append(m.To, id)
			count(id, 1)
		}
		for len(m.To) > factor {
			id := slices.MaxFunc(m.To, func(a, b int32) int {
				return cmp.Or(dispensable(d, a)-dispensable(d, b), p.sameRack(m, -1, a)-p.sameRack(m, -1, b), lighter(a, b))
			})
			m.To = slices.DeleteFunc(m.To, func(other int32) bool { return other == id })
			count(id, -1)
		}
	}
	for changed := true; changed; { // the first choices were made without knowing the last ones
		changed = false
		for k := range moves {
			if from, to, ok := p.betterChoice(&moves[k], details[k], ofTopic); ok {
				count(from, -1)
				count(to, 1)
				changed = true
			}
		}
	}
	return nil
}

// dispensable ranks the replicas of a partition for removal: out-of-sync replicas first, and the leader last.
func dispensable(d kadm.PartitionDetail, id int32) int {
	switch {
	case id == d.Leader:
		return 0
	case slices.Contains(d.ISR, id):
		return 1
	}
	return 2
}

// betterChoice exchanges one replica that m adds or keeps for another that it could have chosen, if that evens out the topic
// without costing a rack. Repeating it terminates, because every exchange improves the balance.
func (p *planner) betterChoice(m *Move, d kadm.PartitionDetail, ofTopic map[int32]int) (from, to int32, ok bool) {
	grows, candidates := len(m.To) > len(m.From), m.From
	if grows {
		candidates = p.targets
	}
	for i, from := range m.To {
		for _, to := range candidates {
			allowed := grows && i >= len(m.From) || !grows && dispensable(d, from) == dispensable(d, to)
			if allowed && ofTopic[from]-ofTopic[to] > 1 && !slices.Contains(m.To, to) && p.sameRack(m, i, to) <= p.sameRack(m, i, from) {
				m.To[i] = to
				if !grows {
					slices.SortFunc(m.To, func(a, b int32) int { return slices.Index(m.From, a) - slices.Index(m.From, b) })
				}
				return from, to, true
			}
		}
	}
	return 0, 0, false
}
