package extension

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// What nodes exchange to detect that the quorum has lost metadata, and to rebuild it.
const (
	AncestryTag         = 10_400
	NodeProblemsTag     = 10_401
	SnapshotAncestryTag = 26485

	RecoverKey     = 26500
	RecoverNodeKey = 26501
)

// A NodeProblem is a problem that a stopped node or a dedicated controller has reported to the active controller.
type NodeProblem struct {
	Node    int32  `json:"node"`
	Address string `json:"address"`
	Text    string `json:"text"`

	Detail *problem.Problem `json:"detail,omitempty"` // nil if the node's list of problems was too long for it
}

const ancestryCodec = "for each epoch: the epoch (int32), its start offset (int64) and the checksum of its first batch (uint32)"

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeQuorum", Number: NodeProblemsTag, Permission: describeCluster,
		Codec:   "partition of the response: JSON (a list of `extension.NodeProblem`)",
		Purpose: "the problems of stopped nodes and dedicated controllers, for `gregor cluster health`",
	},
	Entry{
		Kind: TaggedField, In: "Fetch", Number: AncestryTag, Permission: clusterAction,
		Codec:   "response for the metadata log, " + ancestryCodec,
		Purpose: "shows a broker whether the leader has the broker's committed metadata",
	},
	Entry{
		Kind: StoredTag, In: "SnapshotHeaderRecord", Number: SnapshotAncestryTag,
		Codec:   ancestryCodec,
		Purpose: "shows which metadata logs a snapshot continues",
	},
	Entry{
		Kind: PrivateAPI, In: "Recover", Number: RecoverKey, Permission: alterCluster,
		Codec:   "request: JSON (`recoveryplan.Request`); response: JSON (`recoveryplan.Plan`)",
		Purpose: "`gregor cluster recover`",
	},
	Entry{
		Kind: PrivateAPI, In: "RecoverNode", Number: RecoverNodeKey, Permission: clusterAction,
		Codec:   "JSON (`recoverer.Report`, `recoverer.Order`)",
		Purpose: "describes, copies or replaces one node's metadata log during a recovery; reports a node's problems to a controller",
	},
)

// Problem returns Detail, or else what Text says. The two problems that decide about holds are recognized by their first
// words.
func (p NodeProblem) Problem() problem.Problem {
	switch {
	case p.Detail != nil:
		return *p.Detail
	case strings.HasPrefix(p.Text, "stopped until a recovery"):
		return problem.VotersLostMetadata.New(p.Text, "")
	case strings.HasPrefix(p.Text, "data is set aside"):
		return problem.RecordsSetAside.New(p.Text, "")
	}
	return problem.Unclassified.New(p.Text, "")
}
