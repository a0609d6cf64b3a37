package extension

import "net/netip"

// RequesterTag is a tagged field in the CreateTopics requests of a broker.
const RequesterTag = 11_400

// A Requester is the client for which a broker creates topics automatically.
type Requester struct {
	Principal string     `json:"principal"`
	ClientID  string     `json:"clientId"`
	Address   netip.Addr `json:"address,omitzero"`
}

var _ = declare(Entry{
	Kind: TaggedField, In: "CreateTopics", Number: RequesterTag, Permission: clusterAction,
	Codec:   "request: JSON (`extension.Requester`)",
	Purpose: "names the client of an automatic creation, for the topic policy and the history",
})
