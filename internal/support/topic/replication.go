package topic

import "slices"

// ReplicationFactor returns the number of a partition's replicas without those that a reassignment is still adding.
func ReplicationFactor(replicas, adding []int32) int {
	factor := len(replicas)
	for _, id := range adding {
		if slices.Contains(replicas, id) { // a client reads the two lists at different times
			factor--
		}
	}
	return factor
}

// UnderReplicated reports whether a partition has fewer in-sync replicas than its replication factor. As in Kafka, a replica
// that is still being added is not missing. Metrics, health checks, commands and the console all use this definition.
func UnderReplicated(replicas, adding, isr []int32) bool {
	return len(isr) < ReplicationFactor(replicas, adding)
}

// RequiredISR returns how many in-sync replicas a partition needs to accept writes with acks=all: min.insync.replicas,
// capped at the replication factor. Kafka also counts the replicas that a reassignment is adding, and so rejects the
// writes until those have caught up.
func RequiredISR(minISR int, replicas, adding []int32) int {
	return min(minISR, max(ReplicationFactor(replicas, adding), 1))
}
