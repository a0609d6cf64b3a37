package extension

// The headers of the records that a checkpoint appends to __remote_log_metadata. Kafka reads only the values.
const (
	CheckpointHeader  = "gregor.checkpoint"
	LastDeletedHeader = "gregor.last.deleted"
	CoveredHeader     = "gregor.covered"
)

var _ = declare(
	Entry{
		Kind: RecordHeader, In: "RemoteLogSegmentMetadataUpdateRecord", Name: CheckpointHeader,
		Codec:   "an offset (int64)",
		Purpose: "the records of `__remote_log_metadata` before that offset are no longer needed",
	},
	Entry{
		Kind: RecordHeader, In: "RemoteLogSegmentMetadataUpdateRecord", Name: LastDeletedHeader,
		Codec:   "a RemoteLogSegmentMetadataRecord",
		Purpose: "the last remote segment that a partition has deleted",
	},
	Entry{
		Kind: RecordHeader, In: "RemoteLogSegmentMetadataRecord", Name: CoveredHeader,
		Codec:   "empty",
		Purpose: "the copy has finished, but a longer segment has the same records",
	},
)
