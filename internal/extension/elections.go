package extension

// The messages of best-log elections.
const (
	LogPositionsTag   = 10_300
	ElectionStatusTag = 10_301

	LogPositionsFeature = "gregor.log.positions"
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: LogPositionsTag, Permission: clusterAction,
		Codec:   "request: binary (a list of `bestlog.Report`); response: empty",
		Purpose: "the last epoch and end offset of a broker's replicas of offline partitions",
	},
	Entry{
		Kind: TaggedField, In: "ListPartitionReassignments", Number: ElectionStatusTag, Permission: describeCluster,
		Codec:   "request: empty, or `replicas`; response: JSON (a list of `bestlog.Status`)",
		Purpose: "which brokers an election waits for, and which records each replica lacks",
	},
	Entry{
		Kind: Feature, In: "BrokerRegistration", Name: LogPositionsFeature,
		Codec:   "the highest level is 1",
		Purpose: "the broker reports its logs for best-log elections",
	},
)
