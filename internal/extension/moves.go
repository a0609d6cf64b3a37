package extension

// What the controller remembers for the commands that move replicas, so that an interrupted command leaves nothing to clean up.
const (
	TemporaryTag    = 11_200
	EndThrottlesTag = 11_201
	DrainTag        = 11_202

	MovesBroker        = "-26485" // no request can change its configs; Kafka requires a number
	MovesKeyPrefix     = "gregor.moves."
	TemporaryKeyPrefix = MovesKeyPrefix + "throttle." // followed by a broker ID or topic ID, a dot and the config's key
	DrainedKeyPrefix   = MovesKeyPrefix + "drained."  // followed by the broker ID
)

// EndThrottles asks the active controller to undo temporary throttles.
type EndThrottles struct {
	// Entries has the stored text of each throttle by its key. One that a command has set again since then stays.
	Entries map[string]string `json:"entries"`
}

// A DrainChange marks brokers as drained, or ends that.
type DrainChange struct {
	Brokers []int32 `json:"brokers"`
	Drained bool    `json:"drained"`
}

// A DrainedBroker is left out when the controller or a command chooses brokers for new replicas.
type DrainedBroker struct {
	ID        int32 `json:"id"`
	Restarted bool  `json:"restarted"` // since it has been empty
}

const inMovesConfigs = "ConfigRecord of broker " + MovesBroker

var _ = declare(
	Entry{
		Kind: TaggedField, In: "IncrementalAlterConfigs", Number: TemporaryTag, Permission: "that of the request",
		Codec:   "in a resource: empty; a result without it comes from a controller that keeps the throttles",
		Purpose: "the throttles of the resource end with the running moves",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: EndThrottlesTag, Permission: clusterAction,
		Codec:   "request: JSON (`extension.EndThrottles`); response: JSON (their number)",
		Purpose: "ends the temporary throttle of a broker's moves between log directories",
	},
	Entry{
		Kind: TaggedField, In: "AlterPartitionReassignments", Number: DrainTag, Permission: alterCluster,
		Codec:   "request: JSON (`extension.DrainChange`); response: empty",
		Purpose: "marks brokers as drained, or ends that",
	},
	Entry{
		Kind: TaggedField, In: "ListPartitionReassignments", Number: DrainTag, Permission: describeCluster,
		Codec:   "request: empty; response: JSON (a list of `extension.DrainedBroker`)",
		Purpose: "lists the drained brokers",
	},
	Entry{
		Kind: StoredConfig, In: inMovesConfigs, Name: TemporaryKeyPrefix,
		Codec:   "JSON (`controller.temporaryThrottle`); the key ends with the broker ID or topic ID, and the config's key",
		Purpose: "the value that a throttle config gets back when the moves have ended",
	},
	Entry{
		Kind: StoredConfig, In: inMovesConfigs, Name: DrainedKeyPrefix, Codec: "JSON (`controller.drain`); the key ends with the broker ID",
		Purpose: "keeps new replicas off a drained broker",
	},
)
