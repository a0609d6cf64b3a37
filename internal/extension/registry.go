package extension

// What the schema registry adds.
const (
	RegistryTag         = 10_400
	RegistryProgressTag = 10_401
	RegistryProgressKey = "gregor.registry.progress"
	RegistryFeature     = "gregor.registry"
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: RegistryTag, Permission: "that of the registry's route; " + clusterAction + " to name another principal",
		Codec:   "request: JSON (`extension.RegistryRequest`); response: JSON (`extension.RegistryResponse`)",
		Purpose: "a request to the schema registry, from a command, the console or a broker that forwards a write",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: RegistryProgressTag, Permission: clusterAction,
		Codec:   "request and response: JSON (`extension.RegistryProgress`)",
		Purpose: "stores " + RegistryProgressKey,
	},
	Entry{
		Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: RegistryProgressKey,
		Codec:   "JSON (`extension.RegistryProgress`)",
		Purpose: "how far `_schemas` has been written, so that a loss of its records is noticed; it also makes that topic an internal one",
	},
	Entry{
		Kind: Feature, In: "RegisterBrokerRecord", Name: RegistryFeature,
		Codec:   "the highest supported level is 1, or 2 if the broker has a registry listener",
		Purpose: "the broker can validate records; with a listener on any broker, all follow `_schemas`",
	},
)

// A RegistryRequest is an HTTP request to the schema registry.
type RegistryRequest struct {
	Method string `json:"method"`
	Target string `json:"target"` // the escaped path and the query
	Body   []byte `json:"body,omitempty"`

	// A broker that forwards a write names its client.
	Principal string `json:"principal,omitempty"`
	Address   string `json:"address,omitempty"`
}

// A RegistryResponse is the response to a RegistryRequest.
type RegistryResponse struct {
	Status int    `json:"status"`
	Body   []byte `json:"body"`
	Stale  bool   `json:"stale,omitempty"` // the broker could not confirm that it has all changes
	Moved  bool   `json:"moved,omitempty"` // the request was not executed, because the broker is not the leader or has no memory for it
}

// A RegistryProgress is what the metadata log records about _schemas. Each of its fields only grows.
type RegistryProgress struct {
	Sequence int64 `json:"sequence"` // of the last acknowledged write

	// The highest schema IDs, of the default context and of all other contexts.
	HighestID      int32 `json:"highestId"`
	HighestOtherID int32 `json:"highestOtherId"`

	// RolledBackAt is the Sequence of the next write at the time when a rollback of the cluster was last noticed, or 0.
	RolledBackAt int64 `json:"rolledBackAt,omitempty"`
}

// Merge returns the higher value of each field.
func (w RegistryProgress) Merge(o RegistryProgress) RegistryProgress {
	return RegistryProgress{max(w.Sequence, o.Sequence), max(w.HighestID, o.HighestID), max(w.HighestOtherID, o.HighestOtherID), max(w.RolledBackAt, o.RolledBackAt)}
}
