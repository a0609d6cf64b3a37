package admin

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A Problem is one reason why a cluster is unhealthy, or a notice.
type Problem struct {
	Code    problem.Code `json:"code"`
	Kind    ProblemKind  `json:"kind"`
	Node    *int32       `json:"node,omitempty"` // if it concerns one node
	Message string       `json:"message"`        // the cause and, for most kinds, the remedy
	Cause   string       `json:"cause"`
	Remedy  string       `json:"remedy,omitempty"` // empty only if a node has sent it as part of the cause
	Detail  string       `json:"detail,omitempty"` // the error of a failed request

	// CausedBy is set if the problem is a consequence of the nearest one before it that is none itself.
	CausedBy problem.Code `json:"causedBy,omitempty"`

	nodes []int32 // whose failures would together explain the problem
	fails bool    // the problem is a failure of its only node
}

// A ProblemKind classifies a Problem.
type ProblemKind string

// The kinds of problems, in the order in which they are reported.
const (
	Unauthorized          ProblemKind = "unauthorized" // only from DescribeCluster; Health fails instead
	NoController          ProblemKind = "no-controller"
	LaggingVoter          ProblemKind = "lagging-voter"
	StoppedNode           ProblemKind = "stopped-node"
	Unresponsive          ProblemKind = "unresponsive-broker"
	DetachedNode          ProblemKind = "detached-node" // it runs, but is not a current member of the cluster
	StorageFailure        ProblemKind = "storage"
	SecurityFailure       ProblemKind = "security"
	MirrorFailure         ProblemKind = "mirror"
	ShareGroupFailure     ProblemKind = "share-groups"
	OverdueBackup         ProblemKind = "backup"
	OfflineBroker         ProblemKind = "offline-broker"
	WaitingElection       ProblemKind = "waiting-election"
	Offline               ProblemKind = "offline-partitions"
	UnavailablePartitions ProblemKind = "unavailable-partitions"
	UnderReplicated       ProblemKind = "under-replicated-partitions"
)

// kindOf returns the ProblemKind of a problem that a command finds itself.
func kindOf(code problem.Code) ProblemKind {
	return map[problem.Code]ProblemKind{
		problem.Unauthorized: Unauthorized, problem.NoController: NoController, problem.VoterLagging: LaggingVoter,
		problem.Unclassified: StoppedNode, problem.NodeUnresponsive: Unresponsive, problem.NodeOffline: OfflineBroker,
		problem.ElectionWaiting: WaitingElection, problem.PartitionsOffline: Offline, problem.PartitionsUnavailable: UnavailablePartitions,
		problem.UnderReplicated: UnderReplicated, problem.ProbeFailed: ProbeFailed, problem.DeletedUnread: StorageFailure,
	}[code]
}

func newProblem(code problem.Code, cause, remedy string) Problem {
	return Problem{Code: code, Kind: kindOf(code), Message: cause + ": " + remedy, Cause: cause, Remedy: remedy}
}

// A brokerProblem is a Problem of one broker.
type brokerProblem struct {
	Problem
	broker   int32
	reported problem.Problem
}

func (p brokerProblem) isNotice() bool { return p.reported.Severity == problem.Notice }

// problemsOf returns the problems that have one of the kinds, without the notices.
func problemsOf(list []brokerProblem, kinds ...ProblemKind) (problems []Problem) {
	for _, p := range list {
		if !p.isNotice() && slices.Contains(kinds, p.Kind) {
			problems = append(problems, p.Problem)
		}
	}
	return problems
}

// noticesOf returns the notices and their messages.
func noticesOf(list []brokerProblem) (notices []Problem, messages []string) {
	for _, p := range list {
		if p.isNotice() {
			notices, messages = append(notices, p.Problem), append(messages, p.Message)
		}
	}
	return notices, messages
}

// reportedProblem converts a problem that a node has reported. node names the node.
func reportedProblem(id int32, node string, p problem.Problem) Problem {
	kind := StorageFailure
	switch p.Kind {
	case problem.SetAside:
		kind = SetAsideData
	case problem.Startup, problem.Membership:
		kind = DetachedNode
	case problem.Replication:
		kind = UnavailablePartitions
	case problem.Security:
		kind = SecurityFailure
	case problem.Mirror:
		kind = MirrorFailure
	case problem.ShareGroups:
		kind = ShareGroupFailure
	case problem.Backup:
		kind = OverdueBackup
	}
	if p.Code == problem.VotersLostMetadata {
		kind = StoppedNode
	}
	found := Problem{Code: p.Code, Kind: kind, Node: &id, Message: node + ": " + p.String(), Cause: node + ": " + p.Cause, Remedy: p.Remedy}
	if p.Severity == problem.Error {
		return found.failureOf(id)
	}
	return found
}
