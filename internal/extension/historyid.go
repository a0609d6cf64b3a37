package extension

// The history ID tells apart clusters that have the same cluster ID.
const (
	HistorySummaryTag = 10_200

	HistoryIDKey    = "gregor.history"
	HistoryIDBroker = "-26482" // no request can change its configs; Kafka requires a number
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "ApiVersions", Number: HistorySummaryTag, Permission: "none",
		Codec:   "request: empty; response: JSON (`lineage.Summary`)",
		Purpose: "the history of a node's metadata, which other nodes check on each new connection",
	},
	Entry{
		Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: HistoryIDKey,
		Codec:   "JSON (`lineage.History`)",
		Purpose: "the cluster's history ID",
	},
)
