package extension

// How startups remember the users and ACLs that they have given to the cluster.
const (
	AppliedTag       = 11_302
	AppliedKeyPrefix = "gregor.applied." // a node ID or "first" follows, then a period and the number of the part
)

// An AppliedRequest is the value of AppliedTag in a request. The zero value only reads. Its items are results of
// applied.Item.
type AppliedRequest struct {
	Node  *int32   `json:"node,omitempty"`  // Items replace the list of this node; if nil, they are added to each node's list
	Items []string `json:"items,omitempty"` // never contain anything about a password
}

var _ = declare(
	Entry{
		Kind: TaggedField, In: "AlterUserScramCredentials", Number: AppliedTag, Permission: alterCluster,
		Codec:   "request: JSON (`extension.AppliedRequest`); response: the items of all nodes before the change, separated by spaces",
		Purpose: "reads and stores what `gregor serve --apply` has applied",
	},
	Entry{
		Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: AppliedKeyPrefix + "OWNER.PART",
		Codec:   "hashes of user names and ACLs, separated by spaces",
		Purpose: "what the `--apply` of a node, or `--add-scram`, has applied, so that a restart does not undo a removal",
	},
)
