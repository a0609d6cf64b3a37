package extension

// LastEpochTag is a tagged field of the records in __transaction_state.
const LastEpochTag = 10_000

var _ = declare(Entry{
	Kind: StoredTag, In: "TransactionLogValue", Number: LastEpochTag,
	Codec:   "int16",
	Purpose: "the producer's previous epoch, so that a new coordinator recognizes a retried epoch bump",
})
