package extension

// CorruptEndTag is in a partition of a Fetch response whose fetch offset is corrupt or lost.
const CorruptEndTag = 10_302

// BrokerReadTag marks the Fetch request of a broker that reads like a consumer, to repair or compare a log.
const BrokerReadTag = 10_303

// KeepsCopyTag marks the Fetch request of a consumer that must not take missing oldest segments for deleted ones, such as a mirror
// or a backup. BrokerReadTag implies it. Such a client also gets placeholders, so its ListOffsets requests have the tag too.
const KeepsCopyTag = 10_310

// MirrorClientPrefix starts the default client ID of a mirror. It implies KeepsCopyTag, and tells a mirror from a backup.
const MirrorClientPrefix = "gregor-mirror-"

var _ = declare(Entry{
	Kind: TaggedField, In: "Fetch", Number: CorruptEndTag, Permission: "that of the fetch",
	Codec:   "response, per partition: int64",
	Purpose: "the end of the corrupt range at the fetch offset, so that a follower records the loss and a repair continues after it",
}, Entry{
	Kind: TaggedField, In: "Fetch", Number: BrokerReadTag, Permission: clusterAction + ", or Read on the topic",
	Codec:   "request: empty",
	Purpose: "a broker reads committed records of another replica, to repair or compare a log",
}, Entry{
	Kind: TaggedField, In: "Fetch", Number: KeepsCopyTag, Permission: "that of the fetch",
	Codec:   "request: empty",
	Purpose: "a mirror or a backup gets the log's own start offset, so that it does not take missing oldest segments for deleted ones",
}, Entry{
	Kind: TaggedField, In: "ListOffsets", Number: KeepsCopyTag, Permission: "that of the request",
	Codec:   "request: empty",
	Purpose: "a mirror or a backup gets a latest offset that includes the placeholders for lost offsets",
})
