package extension

// The tagged fields of the records in __transaction_state.
const (
	LastEpochTag = 10_000
	LossTag      = 10_001
)

// InquiryTag is a tagged field of a WriteTxnMarkers request without markers, and of its response.
const InquiryTag = 10_000

var _ = declare(
	Entry{
		Kind: StoredTag, In: "TransactionLogValue", Number: LastEpochTag,
		Codec:   "int16",
		Purpose: "the producer's previous epoch, so that a new coordinator recognizes a retried epoch bump",
	},
	Entry{
		Kind: StoredTag, In: "TransactionLogValue", Number: LossTag,
		Codec:   "int8: 1 for possible, 2 for likely, 3 for certain",
		Purpose: "a crash may have taken later records of the transactional ID, so its next producer needs a new producer ID",
	},
	Entry{
		Kind: TaggedField, In: "WriteTxnMarkers", Number: InquiryTag, Permission: "ClusterAction or Alter on the cluster",
		Codec:   "request: JSON (`txn.Inquiry`); response: JSON (a list of `txn.Status`)",
		Purpose: "whether a coordinator will end the transactions that a leader has found open after a restart",
	},
)
