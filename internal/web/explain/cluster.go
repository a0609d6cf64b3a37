package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A ClusterReport combines the reports of a topic's leaders.
type ClusterReport struct {
	Topic      string            `json:"topic"`
	Partitions []LeaderPartition `json:"partitions"`
	Brokers    []Broker          `json:"brokers"`
}

// A LeaderPartition is the state of a partition on its leader.
type LeaderPartition struct {
	Leader int32 `json:"leader"`
	Partition
}

// A Broker is the state that the partitions of one leader share.
type Broker struct {
	Broker       int32    `json:"broker"`
	Cleaner      Overview `json:"cleaner"`
	TierProblems []string `json:"tierProblems,omitempty"`
}

// Add adds the partitions that a broker leads from its report. It returns an error if the report lacks some of them.
func (c *ClusterReport) Add(broker int32, leads []int32, r *Report) error {
	missing := len(leads)
	for _, p := range r.Partitions {
		if slices.Contains(leads, p.Partition) {
			c.Partitions = append(c.Partitions, LeaderPartition{broker, p})
			missing--
		}
	}
	slices.SortFunc(c.Partitions, func(a, b LeaderPartition) int { return cmp.Compare(a.Partition.Partition, b.Partition.Partition) })
	c.Brokers = append(c.Brokers, Broker{broker, r.Cleaner, r.TierProblems})
	if missing > 0 {
		return fmt.Errorf("broker %d has no open log for %d of its partitions; run `gregor cluster health` for the cause", broker, missing)
	}
	return nil
}

// Text returns the report as text, with one section per leader.
func (c *ClusterReport) Text(now time.Time) string {
	var sections []string
	for _, b := range c.Brokers {
		r := Report{Topic: c.Topic, Cleaner: b.Cleaner, TierProblems: b.TierProblems}
		for _, p := range c.Partitions {
			if p.Leader == b.Broker {
				r.Partitions = append(r.Partitions, p.Partition)
			}
		}
		sections = append(sections, fmt.Sprintf("broker %d\n%s", b.Broker, r.Text(now)))
	}
	return strings.Join(sections, "\n")
}
