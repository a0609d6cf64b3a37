package extension

// What mirroring adds.
const (
	MirrorTag       = 10_800
	MirrorChangeTag = 10_801
	MirrorOffsetTag = 10_810
	MirrorFeature   = "gregor.mirror"

	MirrorBroker       = "-26483" // no request can change its configs; Kafka requires a number
	MirrorClusterKey   = "gregor.mirror.cluster"
	MirrorKey          = "gregor.mirror.name."      // followed by the mirror's name
	MirrorDrillKey     = "gregor.mirror.drill."     // followed by a hash of the mirror, the group, the topic and the first partition
	MirrorOverridesKey = "gregor.mirror.overrides." // followed by the topic ID
	MirrorTopicKey     = "gregor.mirror.topic."     // followed by the topic ID
	MirrorQuotaKey     = "gregor.mirror.quota."     // followed by a hash of the mirror and the entity
	MirrorPartitionKey = "gregor.mirror.partition." // followed by the topic ID, a dot and the partition number

	MirrorGroupConfigsKey = "gregor.mirror.group.configs." // followed by a hash of the mirror and the group
	MirrorGroupUseKey     = "gregor.mirror.group.use."     // followed by a hash of the mirror, the group and the topic
)

const inMirrorConfigs = "ConfigRecord of broker " + MirrorBroker

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: MirrorTag,
		Permission: describeCluster + " to list and describe; " + clusterAction + " between brokers; otherwise " + alterCluster,
		Codec:      "request: JSON (`mirroring.Request`); response: JSON (`mirroring.Response`)",
		Purpose:    "the commands of `gregor mirror`, and the questions that brokers ask each other for them",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: MirrorChangeTag, Permission: clusterAction,
		Codec:   "request: JSON (`mirrorstate.Change`); response: JSON (`mirrorstate.Result`)",
		Purpose: "changes a mirror, its topics or its partitions",
	},
	Entry{
		Kind: StoredTag, In: "OffsetCommitValue", Number: MirrorOffsetTag,
		Codec:   "int8: 1 if the offset follows the source's, 2 if it has stopped doing so",
		Purpose: "tells the group offsets that a mirror has copied from those that clients have committed",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorClusterKey, Codec: "JSON (`mirrorstate.Cluster`)",
		Purpose: "the producer IDs that the cluster has skipped, the highest epochs of deleted topics, and the last failover of `_schemas`",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorKey, Codec: "JSON (`mirrorstate.Mirror`); the key ends with the mirror's name",
		Purpose: "a mirror's source and selection",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorTopicKey, Codec: "JSON (`mirrorstate.Topic`); the key ends with the topic ID",
		Purpose: "makes a topic a read-only copy, and records its promotion",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorOverridesKey, Codec: "JSON (`mirrorstate.Overrides`); the key ends with the topic ID",
		Purpose: "the configs that were set on a copy, and therefore do not follow the source",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorPartitionKey, Codec: "JSON (`mirrorstate.Partition`); the key ends with the topic ID and the partition",
		Purpose: "why a mirrored partition has failed, what it has missed, and when it last had all records",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorQuotaKey, Codec: "JSON (`mirrorstate.Quota`); the key ends with a hash of the mirror and the entity",
		Purpose: "the client quotas that a mirror has set, and may therefore change or remove",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorGroupConfigsKey, Codec: "JSON (`mirrorstate.GroupConfigs`); the key ends with a hash of the mirror and the group",
		Purpose: "the group configs that a mirror has set, and those that were set locally",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorGroupUseKey, Codec: "JSON (`mirrorstate.GroupUse`); the key ends with a hash of the mirror, the group and the topic",
		Purpose: "shows which cluster has used a group last, and since when the source has lacked its offsets",
	},
	Entry{
		Kind: StoredConfig, In: inMirrorConfigs, Name: MirrorDrillKey, Codec: "JSON (`mirrorstate.SavedOffsets`); the key ends with a hash",
		Purpose: "the offsets that a group had before a drill",
	},
	Entry{
		Kind: Feature, In: "RegisterBrokerRecord", Name: MirrorFeature, Codec: "the highest supported level is 2",
		Purpose: "the broker keeps mirrored topics read-only; at level 2 it can undo a drill",
	},
)
