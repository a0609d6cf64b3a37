package extension

// CleanEpochsTag is a tagged field in snapshots of the metadata log.
const CleanEpochsTag = 26482

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord", Number: CleanEpochsTag,
	Codec:   "int32",
	Purpose: "how many of the latest leader epochs began with a clean election",
})

// UsedOffsetsTag is a tagged field in the metadata log and its snapshots.
const UsedOffsetsTag = 26490

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord, PartitionChangeRecord", Number: UsedOffsetsTag,
	Codec:   "int64",
	Purpose: "the offset below which no leader appends, so that a partition reuses no offset after a loss",
})

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord", Number: 26491,
	Codec:   "int32 array",
	Purpose: "the first and last leader epoch of earlier series of clean elections",
})

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord, PartitionChangeRecord", Number: 26492,
	Codec:   "array of int32, int32, int64, int64 and tagged fields",
	Purpose: "for the latest best-log elections: the new leader epoch, the winner's last epoch and end offset, and a log start offset that it has missed",
})

var _ = declare(Entry{
	Kind: StoredTag, In: "ConfigRecord", Number: 26510,
	Codec:   "int8: 1 for a default, 2 for a request; the record need not have a value",
	Purpose: "whether the controller or an operator has chosen a replication setting",
})

var _ = declare(Entry{
	Kind: StoredTag, In: "PartitionRecord", Number: 26540,
	Codec:   "int32 array",
	Purpose: "the order of the replicas before the running reassignment, which a cancellation restores",
})
