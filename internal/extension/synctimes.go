package extension

// SyncTimesTag is the tagged field with which a broker whose disk is slow learns whether those of its peers are too.
const SyncTimesTag = 10_604

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeCluster", Number: SyncTimesTag, Permission: clusterAction,
	Codec:   "request: empty; response: JSON (an object from directory IDs to nanoseconds)",
	Purpose: "how long the recent syncs in a broker's log directories took, for a broker whose own disk is slow",
})
