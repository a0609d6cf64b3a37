package extension

// The history of changes; see package audit.
const (
	HistoryTag       = 11_430
	ResetTag         = 11_431
	StoredChangesTag = 26530
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: HistoryTag, Permission: describeCluster + ", and on what has changed",
		Codec:   "request: JSON (`audit.Filter`); response: JSON (`audit.History`)",
		Purpose: "lists the changes of the cluster",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: HistoryTag, Permission: clusterAction,
		Codec:   "request: JSON (a list of `audit.Entry`); response: JSON (their number)",
		Purpose: "adds changes to the history that a node has made without the controller",
	},
	Entry{
		Kind: TaggedField, In: "OffsetCommit", Number: ResetTag, Permission: "that of the request",
		Codec:   "empty",
		Purpose: "marks an operator's reset, which otherwise looks like the commit of a consumer that assigns its own partitions",
	},
	Entry{
		Kind: StoredTag, In: "NoOpRecord", Number: StoredChangesTag,
		Codec:   "bytes: JSON (`audit.Entry`)",
		Purpose: "who has made the changes in the preceding records, or a change outside the metadata; snapshots keep the latest",
	},
)
