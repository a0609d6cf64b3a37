package problems

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// warningDivisor is the part of the heap limit from which Memory warns.
const warningDivisor = 4

// mainShareMin is the least share of new state for which State names a client.
const mainShareMin = 0.2

// HeapForReplicas returns the least heap limit with which Memory does not warn of a broker that has so many replicas.
func HeapForReplicas(replicas int) int64 {
	return warningDivisor * (controller.ReplicaBytes + controller.PartitionBytes) * int64(replicas)
}

// Memory warns if partitions take more than a quarter of the heap limit, which is 0 if there is none. That is
// before the controller rejects new partitions.
func Memory(img *metadata.Image, broker int32, heap int64) []problem.Problem {
	state := controller.StateBytes(img, broker)
	if heap == 0 || state <= heap/warningDivisor {
		return nil
	}
	replicas := human.Count(img.ReplicaCounts(broker).Replicas, "replica")
	cause := fmt.Sprintf("%s need a heap limit of %s, but this node has %s", replicas, human.Bytes(warningDivisor*state), human.Bytes(heap))
	return []problem.Problem{problem.MemoryShort.New(cause, "raise its memory limit, delete topics, or add brokers and run gregor cluster rebalance")}
}

// State warns of each kind of state that will soon be refused, and names who creates it.
func State(ledger *statebudget.Ledger) (list []problem.Problem) {
	for _, a := range ledger.Accounts() {
		if a.Kind() == statebudget.Partitions || !a.Short() { // Memory warns of partitions
			continue
		}
		atLimit := "new ones are refused at the limit"
		remedy := "make the application reuse them, delete those that are not needed, or raise the node's memory limit"
		switch a.Kind() {
		case statebudget.Segments, statebudget.RemoteSegments:
			atLimit = "logs postpone the rolls of small segments at the limit"
			remedy = "raise segment.ms and segment.bytes of the topics with most segments, lower their retention, or raise the node's memory limit"
		case statebudget.Connections:
			atLimit = "new producers and consumers are refused shortly before the limit"
			remedy = "make the application reuse or close its clients, or raise the node's memory limit"
		case statebudget.TransactionalIDs:
			remedy = "make the application reuse them, and lower transactional.id.expiration.ms or raise the node's memory limit"
		}
		cause := fmt.Sprintf("%s take %s of their %s of memory, and %s", a.Kind(), human.Bytes(a.Used()), human.Bytes(a.Limit()), atLimit)
		if by, share := a.MainCreator(); share >= mainShareMin {
			cause += fmt.Sprintf("; about %.0f%% of the new ones are from %s", 100*share, by)
		}
		list = append(list, problem.MemoryShort.New(cause, remedy))
	}
	return list
}
