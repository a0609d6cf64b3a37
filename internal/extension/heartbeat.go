package extension

// What a broker tells the controller in its registration and its heartbeats.
const (
	UnwritableTag = 10_000
	ContactsTag   = 10_001
	SuspectsTag   = 10_002
	ClocksTag     = 10_004
	HeapLimitTag  = 10_005

	HeartbeatIntervalFeature = "gregor.heartbeat.interval.ms"
	HeapLimitFeature         = "gregor.heap.limit.mib"
	SettingFeaturePrefix     = "gregor.setting." // a configuration key follows
	ChosenFeaturePrefix      = "gregor.chosen."  // likewise
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: UnwritableTag, Permission: clusterAction,
		Codec:   "request: the byte 1",
		Purpose: "the broker cannot write to its disks",
	},
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: ContactsTag, Permission: clusterAction,
		Codec:   "request: pairs of a broker ID and an age in milliseconds, int32 each; the highest age means a lost connection",
		Purpose: "when the broker last heard from other brokers",
	},
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: SuspectsTag, Permission: clusterAction,
		Codec:   "pairs of a broker ID and an age in milliseconds, int32 each; response: the age of the last sign of life; request: the age of the failed attempt",
		Purpose: "the brokers that this broker should try to reach, and those that it has failed to reach",
	},
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: ClocksTag, Permission: clusterAction,
		Codec:   "pairs of a node ID (int32) and a time in Unix milliseconds (int64); request: the broker's; response: all that the controller knows",
		Purpose: "the nodes' clocks, so that one that is far ahead deletes nothing by time",
	},
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: HeapLimitTag, Permission: clusterAction,
		Codec:   "request: the heap limit in bytes (int64), or 0 for none; absent while the registration has it",
		Purpose: "the controller updates the registration after a change of the broker's memory limit",
	},
	Entry{
		Kind: Feature, In: "BrokerRegistration", Name: HeartbeatIntervalFeature,
		Codec:   "the highest level is the interval in milliseconds",
		Purpose: "allows the controller to fence a silent broker before its session expires",
	},
	Entry{
		Kind: Feature, In: "BrokerRegistration", Name: HeapLimitFeature,
		Codec:   "the highest level is the heap limit in MiB; absent without a limit, or from 32 GiB",
		Purpose: "the controller rejects new partitions, ACLs, users and configs for which the node lacks the memory; controllers register it too",
	},
	Entry{
		Kind: Feature, In: "BrokerRegistration", Name: SettingFeaturePrefix + "KEY",
		Codec:   "the highest level is the value of the key",
		Purpose: "the broker's static `min.insync.replicas`, and the replication factor and minimum ISR of each internal topic",
	},
	Entry{
		Kind: Feature, In: "BrokerRegistration", Name: ChosenFeaturePrefix + "KEY",
		Codec:   "the highest level is the value of the key; absent if the key is not set",
		Purpose: "the `min.insync.replicas` and `default.replication.factor` in the broker's file",
	},
)
