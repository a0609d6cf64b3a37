package extension

// HiddenTag makes a broker report what ACLs have removed from a listing.
const HiddenTag = 11_100

// TopicIDTag restricts the deletion of a partition's records to the topic with an ID.
const TopicIDTag = 11_101

var _ = declare(
	Entry{
		Kind: TaggedField, In: "Metadata", Number: HiddenTag, Permission: "none; the partitions need " + describeCluster,
		Codec:   "request: empty, or `partitions`; response: JSON (`visibility.Hidden`)",
		Purpose: "whether ACLs hide topics, and where their replicas are, without names",
	},
	Entry{
		Kind: TaggedField, In: "ListGroups", Number: HiddenTag, Permission: "none",
		Codec:   "request: empty; response: `true` or `false`",
		Purpose: "whether ACLs have removed groups from the response",
	},
	Entry{
		Kind: TaggedField, In: "DeleteRecords", Number: TopicIDTag, Permission: "Delete on the topic",
		Codec:   "partition of the request: the topic ID (16 bytes)",
		Purpose: "a late request fails with UNKNOWN_TOPIC_ID if the topic was recreated",
	},
)
