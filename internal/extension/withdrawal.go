package extension

// WithdrawalTag says why a broker assigns a replica to the directory LOST.
const WithdrawalTag = 10_600

var _ = declare(Entry{
	Kind: TaggedField, In: "AssignReplicasToDirs", Number: WithdrawalTag, Permission: clusterAction,
	Codec:   "request, for each partition: the byte 1 for a full or stalled disk, or 2 for a stalled metadata log",
	Purpose: "the replica is to leave the ISR only if `min.insync.replicas` others remain",
})
