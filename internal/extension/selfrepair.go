package extension

// SelfRepairTag carries the messages of self-repair. A response without it comes from a node that has no self-repair.
const SelfRepairTag = 10_100

var _ = declare(
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: SelfRepairTag, Permission: clusterAction,
		Codec:   "request: `selfrepair.Report`; response: empty",
		Purpose: "a broker's disk usage, for self-repair",
	},
	Entry{
		Kind: TaggedField, In: "ListPartitionReassignments", Number: SelfRepairTag, Permission: describeCluster,
		Codec:   "request: empty; response: JSON (`selfrepair.Status`)",
		Purpose: "the status of self-repair",
	},
	Entry{
		Kind: TaggedField, In: "AlterPartitionReassignments", Number: SelfRepairTag, Permission: alterCluster,
		Codec:   "request: `cancel` or `resume`; response: JSON (a list of `selfrepair.Cause`)",
		Purpose: "cancels or resumes self-repair",
	},
)
