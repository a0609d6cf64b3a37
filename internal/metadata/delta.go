package metadata

import (
	"iter"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Delta lists the differences between two images, in a deterministic order. Apply also lists a resource whose
// configuration was set to its previous value, because a file that it refers to may have changed (KAFKA-14136).
type Delta struct {
	Before, After *Image

	// DeletedTopics are the deleted topics in their last state. A topic that was deleted and recreated under the same
	// name is listed here with its old id, and in ChangedTopics with its new id. A topic whose name has changed is in
	// both lists too.
	DeletedTopics []*Topic

	// ChangedTopics are the topics that are new or have new or changed partitions.
	ChangedTopics []TopicChange

	Configs     []ConfigResource // resources whose configurations changed
	Brokers     []int32          // brokers that registered, changed or unregistered
	Features    bool
	ProducerIDs bool

	// These are the keys that were added, changed or removed; Before and After show which. A key that was added and
	// removed within one batch is in neither image.
	ClientQuotas     []QuotaKey
	ACLs             []uuid.UUID
	Scram            []ScramKey
	DelegationTokens []string

	// RemovedScram lists, in ascending order, the keys of Scram that were removed, even if After has them again. Diff
	// cannot tell a replacement from a removal and an addition, so it lists both.
	RemovedScram []ScramKey
}

// A TopicChange is a topic before and after. Old is nil for a new topic.
type TopicChange struct{ Old, New *Topic }

// A PartitionChange is a partition before and after. Old is nil for a new partition.
type PartitionChange struct{ Old, New *Partition }

// Partitions iterates over the new and changed partitions in ascending order.
func (c TopicChange) Partitions() iter.Seq2[int32, PartitionChange] {
	return func(yield func(int32, PartitionChange) bool) {
		for i, p := range c.New.Partitions {
			var old *Partition
			if c.Old != nil && i < len(c.Old.Partitions) {
				old = c.Old.Partitions[i]
			}
			if !old.equal(p) && !yield(int32(i), PartitionChange{old, p}) {
				return
			}
		}
	}
}
