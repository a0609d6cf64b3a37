package admin

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/problem"
)

// A Problem is one reason why a cluster is unhealthy.
type Problem struct {
	Kind    ProblemKind `json:"kind"`
	Message string      `json:"message"` // the cause and, for most kinds, the remedy
	Cause   string      `json:"cause"`
	Remedy  string      `json:"remedy,omitempty"` // empty only if a broker of an earlier release has sent it as part of the cause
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
	OfflineBroker         ProblemKind = "offline-broker"
	WaitingElection       ProblemKind = "waiting-election"
	Offline               ProblemKind = "offline-partitions"
	UnavailablePartitions ProblemKind = "unavailable-partitions"
	UnderReplicated       ProblemKind = "under-replicated-partitions"
)

func newProblem(kind ProblemKind, cause, remedy string) Problem {
	return Problem{Kind: kind, Message: cause + ": " + remedy, Cause: cause, Remedy: remedy}
}

// A brokerProblem is a Problem of one broker.
type brokerProblem struct {
	Problem
	broker int32
	notice bool // it does not make the cluster unhealthy
}

// problemsOf returns the problems that have one of the kinds, without the notices.
func problemsOf(list []brokerProblem, kinds ...ProblemKind) (problems []Problem) {
	for _, p := range list {
		if !p.notice && slices.Contains(kinds, p.Kind) {
			problems = append(problems, p.Problem)
		}
	}
	return problems
}

// noticesOf returns the messages of the notices.
func noticesOf(list []brokerProblem) (messages []string) {
	for _, p := range list {
		if p.notice {
			messages = append(messages, p.Message)
		}
	}
	return messages
}

// reportedProblem converts a problem that a node has reported. node names the node.
func reportedProblem(node string, p problem.Problem) Problem {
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
	}
	return Problem{Kind: kind, Message: node + ": " + p.String(), Cause: node + ": " + p.Cause, Remedy: p.Remedy}
}

// reportedLine converts a problem that a node has reported only as a line of text.
func reportedLine(node, line string) Problem {
	kind := StorageFailure
	if strings.HasPrefix(line, extension.SetAsideProblem) {
		kind = SetAsideData
	}
	return Problem{Kind: kind, Message: node + ": " + line, Cause: node + ": " + line}
}
