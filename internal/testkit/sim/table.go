package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// tableTopic is compacted. It has one partition, which keepTable and the transactors write to.
const (
	tableTopic      = "c"
	deleteRetention = 3 * time.Second
)

func tableConfigs() []kmsg.CreateTopicsRequestTopicConfig {
	return []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "cleanup.policy", Value: new("compact")},
		{Name: "delete.retention.ms", Value: new(fmt.Sprint(deleteRetention.Milliseconds()))},
		{Name: "segment.ms", Value: new("2000")},
		{Name: "min.cleanable.dirty.ratio", Value: new("0.001")},
	}
}

// keepTable writes keys and deletes each one a little later. Keys are never reused, so a missed tombstone shows at the
// end.
func (c *client) keepTable(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		retry(ctx, c, produceRequest(tableTopic, 0, record.BuilderOptions{}, fmt.Append(nil, "k", i), []byte("value")), 9, produceCode)
		retry(ctx, c, produceRequest(tableTopic, 0, record.BuilderOptions{}, fmt.Append(nil, "k", i-3), nil), 9, produceCode)
		time.Sleep(upTo(c.rng, 2*produceInterval))
	}
}

// compareTables checks that a read_committed consumer gets the same keys and values from each replica of the compacted
// topic. The cluster must have settled.
func (s *simulation) compareTables() {
	replicas := s.nodes[0].broker().Quorum().Image().Topic(tableTopic).Partitions[0].Replicas
	tables := make(chan map[string]string, len(replicas))
	s.running.Go(func() {
		for _, id := range replicas {
			c := s.clientOf(id)
			table := tableOf(c.readPartition(s.ctx, tableTopic, 0, 12, true))
			c.nodes[0].Close()
			tables <- table
		}
	})
	read := func() error {
		if len(tables) < len(replicas) {
			return fmt.Errorf("a replica cannot be read to its end: %s", s.nodes[replicas[len(tables)]-1].describeTable())
		}
		return nil
	}
	if !s.await("the compacted topic", serviceTimeout, read) {
		return
	}
	first := <-tables
	for _, id := range replicas[1:] {
		if other := <-tables; len(first) == 0 || !maps.Equal(first, other) {
			s.checker.violate("the tables of the compacted topic differ: node %d alone has %q, node %d alone %q", replicas[0], onlyIn(first, other), id, onlyIn(other, first))
		}
	}
}

// tableOf returns the last value of each key that is not deleted.
func tableOf(records []*kgo.Record) map[string]string {
	table := map[string]string{}
	for _, r := range records {
		table[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return table
}

// describeTable describes what could keep a read_committed consumer from reaching the end of the node's replica.
func (n *node) describeTable() string {
	log := n.broker().API().Logs.Log(topic.Partition{Topic: tableTopic})
	if log == nil {
		return fmt.Sprintf("node %d has no log", n.id)
	}
	undecided, err := log.UndecidedTxns()
	o := log.Offsets()
	return fmt.Sprintf("node %d has the last stable offset %d, high watermark %d, undecided transactions %v (%v) and corrupt ranges %v",
		n.id, o.LastStable, o.HighWatermark, undecided, err, log.Quarantine())
}

// onlyIn returns the keys of a whose value b does not have.
func onlyIn(a, b map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(key string) bool { return a[key] == b[key] })
}
