package extension

// What `gregor topics undelete` adds.
const (
	UndeleteTag       = 10_900
	UndeleteChangeTag = 10_901
	UndeleteFeature   = "gregor.undelete"

	ParkedOffsetType     = 10_902
	ParkedOffsetsFeature = "gregor.undelete.offsets"

	HiddenRecordsFeature = "gregor.undelete.records"

	UndeleteBroker      = "-26484" // no request can change its configs; Kafka requires a number
	UndeleteKeyPrefix   = "gregor.undelete."
	UndeleteTopicKey    = UndeleteKeyPrefix + "topic."     // followed by the topic ID
	UndeleteDetailsKey  = UndeleteKeyPrefix + "details."   // followed by the topic ID, a dot and the number of the part
	UndeleteOutcomesKey = UndeleteKeyPrefix + "outcomes."  // followed by the topic ID
	UndeletedKey        = UndeleteKeyPrefix + "undeleted." // followed by the topic ID
	HiddenRecordsKey    = UndeleteKeyPrefix + "records."   // followed by the topic ID, a dot and the partition
)

const inUndeleteConfigs = "ConfigRecord of broker " + UndeleteBroker

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: UndeleteTag,
		Permission: "Describe on a topic to list it; Delete to purge it; Delete and Create to undelete it, and Read and Write for another name; " +
			"AlterConfigs to undelete its records; " +
			clusterAction + " between brokers",
		Codec:   "request: JSON (`undeletion.Request`); response: JSON (`undeletion.Response`)",
		Purpose: "lists, undeletes and purges deleted topics, and the records that changed settings have deleted",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: UndeleteChangeTag, Permission: clusterAction,
		Codec:   "request: JSON (`undeletestate.Change`); response: JSON (`undeletestate.Result`)",
		Purpose: "changes the list of deleted topics and records",
	},
	Entry{
		Kind: StoredConfig, In: inUndeleteConfigs, Name: UndeleteTopicKey, Codec: "JSON (`undeletestate.Topic`); the key ends with the topic ID",
		Purpose: "makes the brokers keep the data of a deleted topic",
	},
	Entry{
		Kind: StoredConfig, In: inUndeleteConfigs, Name: UndeleteDetailsKey,
		Codec:   "a part of JSON (`undeletestate.Details`); the key ends with the topic ID and the number of the part",
		Purpose: "the configs and the partitions of a deleted topic",
	},
	Entry{
		Kind: StoredConfig, In: inUndeleteConfigs, Name: UndeleteOutcomesKey, Codec: "JSON (`undeletestate.Outcomes`); the key ends with the topic ID",
		Purpose: "the outcomes of the transactions whose markers a deleted topic has missed",
	},
	Entry{
		Kind: StoredConfig, In: inUndeleteConfigs, Name: UndeletedKey, Codec: "JSON (`undeletestate.Undeleted`); the key ends with the topic ID",
		Purpose: "makes the brokers use the kept logs of an undeleted topic, and lists its former names",
	},
	Entry{
		Kind: StoredConfig, In: inUndeleteConfigs, Name: HiddenRecordsKey,
		Codec:   "JSON (`undeletestate.Hidden`); the key ends with the topic ID and the partition",
		Purpose: "the log start offset for clients, while the brokers keep the records that changed settings have deleted",
	},
	Entry{
		Kind: Feature, In: "RegisterBrokerRecord", Name: HiddenRecordsFeature, Codec: "level 1",
		Purpose: "the broker keeps the records that changed settings have deleted, and hides them from clients",
	},
	Entry{
		Kind: Feature, In: "RegisterBrokerRecord", Name: UndeleteFeature,
		Codec:   "the highest supported level is the grace period: seconds up to 20,000, and above that 20,000 plus hours",
		Purpose: "the broker keeps the logs of deleted topics",
	},
	Entry{
		Kind: Feature, In: "RegisterBrokerRecord", Name: ParkedOffsetsFeature, Codec: "level 1",
		Purpose: "the broker reads record type 10902, which release 0.6 writes only if all brokers do",
	},
	Entry{
		Kind: RecordType, In: "`__consumer_offsets`", Number: ParkedOffsetType,
		Codec:   "as OffsetCommitKey and OffsetCommitValue, with the topic name `deleted:ID`",
		Purpose: "a group's offset in a deleted topic, for an undelete",
	},
)
