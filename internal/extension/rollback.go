package extension

// How all brokers learn that one of them has found that the metadata has gone back.
const (
	RollbackTag       = 10_003
	RollbackKeyPrefix = "gregor.outdated." // a broker ID follows
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "BrokerHeartbeat", Number: RollbackTag, Permission: clusterAction,
		Codec: "request: the topics whose settings delete more than the lost ones, separated by commas, or `*`; " +
			"an entry `!` limits the report to those topics and to the entries `!TOPIC`",
		Purpose: "the broker has noticed that the metadata has gone back",
	},
	Entry{
		Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: RollbackKeyPrefix + "ID",
		Codec:   "the broker epoch, a colon, and the topics from the heartbeat",
		Purpose: "suspends retention and compaction on all brokers, because the broker ID has noticed that the metadata has gone back",
	},
)
