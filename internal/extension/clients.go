package extension

import "time"

// The calls of gregor clients and gregor users disconnect.
const (
	ClientsTag    = 11_420
	DisconnectTag = 11_421
)

// A ClientFilter selects clients. An empty field selects all.
type ClientFilter struct {
	Principal string `json:"principal,omitempty"`
	Topic     string `json:"topic,omitempty"`
}

// A ClientList has the clients that one broker has seen.
type ClientList struct {
	Since     time.Time `json:"since"`            // the broker's startup, or the time for which it remembers clients
	Forgotten int64     `json:"forgotten"`        // clients that were dropped for lack of memory since the startup
	Denied    bool      `json:"denied,omitempty"` // topics are left out, because the caller may not describe them
	Clients   []Client  `json:"clients"`
}

// A ClientIdentity is what the connections of one client have in common.
type ClientIdentity struct {
	Principal       string `json:"principal"`
	ClientID        string `json:"clientId"`
	Address         string `json:"address"`
	Software        string `json:"software"` // empty if the client does not report it
	SoftwareVersion string `json:"softwareVersion"`
}

// A Client is the activity of the connections that have one identity.
type Client struct {
	ClientIdentity
	Connections int        `json:"connections"`
	LastSeen    time.Time  `json:"lastSeen"` // the last request
	Writes      []TopicUse `json:"writes"`
	Reads       []TopicUse `json:"reads"`
}

// A TopicUse is a client's writing or reading of one topic.
type TopicUse struct {
	Topic          string    `json:"topic"`
	BytesPerSecond float64   `json:"bytesPerSecond"` // of record batches, on average over the last minute
	LastUsed       time.Time `json:"lastUsed"`
}

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: ClientsTag, Permission: describeCluster + ", and on each listed topic",
		Codec:   "request: JSON (`extension.ClientFilter`); response: JSON (`extension.ClientList`)",
		Purpose: "lists the clients of a broker",
	},
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: DisconnectTag, Permission: alterCluster,
		Codec:   "request: JSON (a principal); response: JSON (the number of connections)",
		Purpose: "closes a user's connections to a broker",
	},
)
