package extension

// HoldsTag carries the messages of `gregor holds`.
const HoldsTag = 11_000

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeCluster", Number: HoldsTag, Permission: describeCluster + " to list; " + alterCluster + " to accept",
	Codec:   "request: JSON (`hold.Request`); response: JSON (`hold.Response`)",
	Purpose: "lists and accepts the open losses that a broker knows",
})
