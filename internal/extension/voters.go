package extension

// The API keys of the requests between voters. They are far above Kafka's keys.
const (
	HelloKey    = 26482
	ClusterKey  = 26483
	IdentityKey = 26484
)

var _ = declare(
	Entry{
		Kind: PrivateAPI, In: "Hello", Number: HelloKey, Permission: "a super user",
		Codec:   "request: binary (`quorum.Hello`), with JSON (`quorum.Facts`) in the client ID; response: a string with the reason for a rejection, then JSON",
		Purpose: "opens a Raft connection between two voters; the byte 0xfe after it offers the connection for requests in the other direction",
	},
	Entry{
		Kind: PrivateAPI, In: "Cluster", Number: ClusterKey, Permission: "none",
		Codec:   "request: empty; response: a string",
		Purpose: "a voter's cluster ID",
	},
	Entry{
		Kind: PrivateAPI, In: "Identity", Number: IdentityKey, Permission: "none",
		Codec:   "request: empty; response: a string, then JSON (`quorum.Facts`) if the client ID requests it",
		Purpose: "a controller's node ID, and the history of its metadata",
	},
)
