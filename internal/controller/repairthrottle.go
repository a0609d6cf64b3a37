package controller

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Self-repair throttles with Kafka's configs (KIP-73), so that Kafka's brokers obey too. It uses only the follower's
// side, which names exactly the new replica. The leader's side would also slow down the other replicas of the partition
// while they catch up.
const (
	throttledReplicasKey = "follower.replication.throttled.replicas"
	// ThrottledRateKey limits the bytes per second that a broker fetches for its throttled replicas.
	ThrottledRateKey = "follower.replication.throttled.rate"
)

// A repairThrottle is the throttle that the running moves should have.
type repairThrottle struct {
	rate    int64   // 0 for none
	ownRate []int32 // the brokers whose server.properties has a rate
}

// throttleEntry names the new replica in the topic's throttled replicas.
func (m *repairMove) throttleEntry() string { return fmt.Sprintf("%d:%d", m.Partition, m.To) }

// throttledReplicas returns the records that list the new replicas of the running moves as throttled if wanted, and no
// longer list those of the ended moves. Entries that an operator has made stay.
func (e *repairEdit) throttledReplicas(wanted bool) (records []metadata.Record) {
	lists := map[string][]string{} // of the topics that change
	set := func(m *repairMove, listed bool) {
		t, _ := m.find(e.img)
		if t == nil {
			return
		}
		list, changed := lists[t.Name]
		if !changed {
			list = splitList(e.img.TopicConfigs(t.Name)[throttledReplicasKey])
		}
		entry := m.throttleEntry()
		switch at := slices.Index(list, entry); {
		case listed && at < 0 && !slices.Contains(list, "*"):
			// "*" already throttles every replica, and cannot be combined with other entries.
			lists[t.Name] = append(list, entry)
			m.Listed = true
		case !listed && at >= 0 && m.Listed:
			// Without Listed, the entry is an operator's.
			lists[t.Name] = slices.Delete(list, at, at+1)
			m.Listed = false
		}
	}
	for _, m := range e.ended {
		set(&m.repairMove, false)
	}
	for i := range e.state.Moves {
		set(&e.state.Moves[i], wanted)
	}
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		records = append(records,
			setConfig(
				metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name},
				throttledReplicasKey,
				strings.Join(lists[name], ","),
			))
	}
	return records
}

// throttledRates returns the records that give the targets of the running moves the rate, and take it from other
// brokers. A rate that an operator has set for a broker or the cluster stays, and applies to the moves instead.
func (e *repairEdit) throttledRates(t repairThrottle) (records []metadata.Record) {
	var targets []int32
	if _, clusterWide := e.img.Configs(clusterDefaults)[ThrottledRateKey]; t.rate > 0 && !clusterWide {
		for _, m := range e.state.Moves {
			targets = append(targets, m.To)
		}
	}
	targets = exclude(targets, t.ownRate)
	rates := map[int32]int64{}
	for _, id := range union(targets, slices.Collect(maps.Keys(e.state.Rates))) {
		broker := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(id))}
		value, isSet := e.img.Configs(broker)[ThrottledRateKey]
		own, wasSet := e.state.Rates[id]
		switch {
		case isSet && (!wasSet || value != strconv.FormatInt(own, 10)):
			// Self-repair has not set this value, so it is an operator's and stays.
		case slices.Contains(targets, id):
			rates[id] = t.rate
			if !isSet || own != t.rate {
				records = append(records, setConfig(broker, ThrottledRateKey, strconv.FormatInt(t.rate, 10)))
			}
		case !isSet:
		case e.others > 0: // an operator may have set the same value for those reassignments
			rates[id] = own
		default:
			records = append(records, setConfig(broker, ThrottledRateKey, ""))
		}
	}
	e.state.Rates = rates
	return records
}
