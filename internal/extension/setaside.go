package extension

import "time"

// SetAsideTag is the tagged field with which `gregor set-aside` lists and removes data.
const SetAsideTag = 10_200

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeLogDirs", Number: SetAsideTag, Permission: describeCluster,
		Codec:   "request: empty; response: JSON (a list of `extension.SetAsideDir`)",
		Purpose: "the data that a broker has set aside",
	},
	Entry{
		Kind: TaggedField, In: "AlterReplicaLogDirs", Number: SetAsideTag, Permission: alterCluster,
		Codec:   "request: a path; response: the error as text, or empty",
		Purpose: "removes a directory that is set aside",
	},
)

// A SetAsideDir describes a directory that is set aside. discard.Note explains the fields.
type SetAsideDir struct {
	Path        string    `json:"path"`
	Topic       string    `json:"topic"`
	Partition   int32     `json:"partition"`
	Reason      string    `json:"reason"`
	Detail      string    `json:"detail"`
	Time        time.Time `json:"time,omitzero"`
	StartOffset int64     `json:"startOffset"` // both offsets are -1 if they were not recorded
	EndOffset   int64     `json:"endOffset"`
	Size        int64     `json:"size"`
	Unserved    bool      `json:"unserved"` // it may hold committed records that the cluster lacks
}
