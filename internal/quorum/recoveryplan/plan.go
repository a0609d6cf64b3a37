// Package recoveryplan holds the request and the result of gregor cluster recover, and the framing of the requests that
// it causes between nodes. Package recoverer serves them.
package recoveryplan

// A Request asks a node to survey the metadata of all nodes.
type Request struct {
	Execute bool   `json:"execute"`
	From    *int32 `json:"from,omitempty"` // continue with this node's branch
}

// A Plan is the result of a survey.
type Plan struct {
	Nodes    []Node    `json:"nodes"`
	Missing  []Missing `json:"missing"`
	Branches []Branch  `json:"branches"` // more than one if nodes have committed different metadata

	// Refusal says why there is no recovery. If it is set, the fields below are not.
	Refusal string `json:"refusal,omitempty"`

	Source   int32   `json:"source"`   // the node whose metadata the cluster continues with, or -1
	Epoch    int32   `json:"epoch"`    // of the new quorum and of all partitions; 0 if the working quorum stays
	Voters   []int32 `json:"voters"`   // of the new quorum
	Static   bool    `json:"static"`   // the voters remain those of controller.quorum.voters
	Restart  []int32 `json:"restart"`  // the nodes whose metadata log is replaced
	SetAside []int32 `json:"setAside"` // those of them that have metadata which Source lacks
	Executed bool    `json:"executed"`
}

// A State is what a node is doing.
type State string

// The states of a node.
const (
	Running  State = "running"
	Starting State = "starting"
	Stopped  State = "stopped" // it has committed metadata that the quorum lacks
)

// A Node is a node that has responded.
type Node struct {
	ID         int32 `json:"id"`
	Broker     bool  `json:"broker"`
	Controller bool  `json:"controller"`
	State      State `json:"state"`
	Leader     int32 `json:"leader"` // the quorum leader that it is in contact with, or -1

	Epoch     int32 `json:"epoch"` // of the last batch in its metadata log
	EndOffset int64 `json:"endOffset"`
	Topics    int   `json:"topics"`

	StoppedReplicas  int  `json:"stoppedReplicas"` // replicas that a rollback of the metadata has stopped
	SawNewerMetadata bool `json:"dataAhead"`       // its log directories were used with metadata that its log lacks
	ShortenedTopics  int  `json:"shortenedTopics"` // topics whose retention was longer in lost metadata
}

// A Missing is a node that could not be surveyed. It may have newer metadata.
type Missing struct {
	ID      int32  `json:"id"` // -1 if only the address is known
	Address string `json:"address"`
	Error   string `json:"error"`
}

// A Branch is a metadata log that no other node's log continues.
type Branch struct {
	Node  int32    `json:"node"`
	Loses []string `json:"loses"` // what the other branches have and this one lacks
	Sets  []string `json:"sets"`  // configs that only this branch sets, except those in Loses
}
