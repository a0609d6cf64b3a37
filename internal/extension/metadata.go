package extension

// CleanEpochsTag is a tagged field in snapshots of the metadata log.
const CleanEpochsTag = 26482

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord", Number: CleanEpochsTag,
	Codec:   "int32",
	Purpose: "how many of the latest leader epochs began with a clean election",
})
