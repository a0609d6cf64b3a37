package extension

// ReadableSubjectsTag is the tagged field with which a broker's console applies the user's ACLs to an external schema registry.
const ReadableSubjectsTag = 10_402

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeCluster", Number: ReadableSubjectsTag, Permission: "none",
	Codec:   "request and response: JSON (a list of subjects)",
	Purpose: "which of some subjects the caller may read, for a console with an external schema registry",
})

// ReadableSubjectsBytesMax limits the value of ReadableSubjectsTag.
const ReadableSubjectsBytesMax = 1 << 20
