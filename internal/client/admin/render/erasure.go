package render

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ErasurePlan returns the partitions that have values of a key.
func ErasurePlan(e *records.Erasure) string {
	if len(e.Partitions) == 0 {
		return fmt.Sprintf("no leader of topic %s has a value of key %q; the other replicas are checked too\n", e.Topic, e.Key)
	}
	return fmt.Sprintf("erase key %q from topic %s, and compact these partitions on all replicas:\n", e.Key, e.Topic) +
		table("PARTITION,VALUES", e.Partitions, func(p records.ErasedPartition) []any { return []any{p.Partition, p.Values} })
}

// Erasure returns the tombstones that were written, and the confirmation or the replicas that have not given it.
func Erasure(e *records.Erasure) (text string) {
	for _, p := range e.Partitions {
		if p.Tombstone != admin.Unknown {
			text += fmt.Sprintf("wrote a tombstone for %s to %s-%d at offset %d\n", human.Count(p.Values, "value"), e.Topic, p.Partition, p.Tombstone)
		}
	}
	switch {
	case e.Confirmed:
		text += fmt.Sprintf("checked %s of topic %s: none has a value of key %q\n", human.Count(len(e.Replicas), "replica"), e.Topic, e.Key)
	case len(e.Replicas) > 0:
		text += table("PARTITION,BROKER,NOT CONFIRMED BECAUSE", e.Unconfirmed(), func(r admin.ReplicaErasure) []any {
			return []any{r.Partition, r.Broker, r.Obstacle}
		})
	}
	return text
}
