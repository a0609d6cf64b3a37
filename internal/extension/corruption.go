package extension

// CorruptEndTag is in a partition of a Fetch response whose fetch offset is corrupt or lost.
const CorruptEndTag = 10_302

var _ = declare(Entry{
	Kind: TaggedField, In: "Fetch", Number: CorruptEndTag, Permission: "that of the fetch",
	Codec:   "response, per partition: int64",
	Purpose: "the end of the corrupt range at the fetch offset, so that a follower records the loss and a repair continues after it",
})
