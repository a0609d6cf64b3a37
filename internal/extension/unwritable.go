package extension

// FollowerFullTag marks a partition of a Fetch request whose follower has no disk space for the next records.
const FollowerFullTag = 10_601

// StalledDirsTag lists the stalled log directories of a broker whose other directories can write.
const StalledDirsTag = 10_602

// FrozenRolesTag lists the partitions that a broker leads while it cannot apply metadata changes.
const FrozenRolesTag = 10_603

var _ = declare(Entry{
	Kind: TaggedField, In: "Fetch", Number: FollowerFullTag, Permission: clusterAction,
	Codec:   "request, for each partition: empty",
	Purpose: "the follower had no disk space for the records at the fetch offset, so the leader need not wait for it",
}, Entry{
	Kind: TaggedField, In: "BrokerHeartbeat", Number: StalledDirsTag, Permission: clusterAction,
	Codec:   "request: directory IDs, 16 bytes each",
	Purpose: "these log directories have stalled, and the broker can write to others",
}, Entry{
	Kind: TaggedField, In: "BrokerHeartbeat", Number: FrozenRolesTag, Permission: clusterAction,
	Codec:   "request, for each topic: its ID, then the count and the numbers of its partitions as unsigned varints",
	Purpose: "a stalled disk keeps the broker from applying metadata changes, and it acts as the leader of these partitions only",
})
