package extension

// What `gregor users add` and `gregor apply` add.
const (
	ComparePasswordTag = 11_300
	EndSessionsTag     = 11_301
)

// A PasswordComparison is the value of ComparePasswordTag in a response.
type PasswordComparison struct {
	Salt      []byte `json:"salt"`
	Matches   bool   `json:"matches"`   // the request has the StoredKey of this credential
	RolloutMs int64  `json:"rolloutMs"` // how long this broker keeps the sessions of a replaced password

	UsedByNode bool `json:"usedByNode,omitempty"` // this broker logs in to other nodes with the credential
}

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeUserScramCredentials", Number: ComparePasswordTag, Permission: alterCluster,
		Codec:   "request, in a user: a StoredKey, or empty; response, in each credential: JSON (`extension.PasswordComparison`)",
		Purpose: "lets a command find out whether a user already has a password, and whether the broker logs in with it",
	},
	Entry{
		Kind: TaggedField, In: "AlterUserScramCredentials", Number: EndSessionsTag, Permission: alterCluster,
		Codec: "request, in an upsertion or a deletion: empty; response, in the user's result: empty",
		Purpose: "removes the old credential and the user's delegation tokens together with setting the new credential; " +
			"in a deletion, removes the tokens of a name that has no credential",
	},
)
