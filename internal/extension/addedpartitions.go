package extension

// KnownPartitionsTag is a tagged field in the records of __consumer_offsets.
const KnownPartitionsTag = 26521

var _ = declare(
	Entry{
		Kind: StoredTag, In: "PartitionRecord", Number: 26520,
		Codec:   "bool",
		Purpose: "the partition was added to an existing topic, so the groups of that topic read it from the beginning",
	},
	Entry{
		Kind: StoredTag, In: "OffsetCommitValue", Number: KnownPartitionsTag,
		Codec:   "int32, a bool that is set if the offset stands for the log start offset, and the CRC-32 of each member ID that it is stored for",
		Purpose: "how many partitions a topic with added partitions had when the group began to use it",
	},
)
