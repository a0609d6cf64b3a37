package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// Health is the result of a health check.
type Health struct {
	Brokers    int       `json:"brokers"`
	Voters     int       `json:"voters"`
	Partitions int       `json:"partitions"`
	Problems   []Problem `json:"problems,omitempty"` // causes come before their effects

	// Warnings name settings that put data at risk, and groups whose offsets disagreed with the log. A user may have chosen
	// either, so they do not make the cluster unhealthy.
	Warnings []string `json:"warnings,omitempty"`

	// Advice names the topics with which one failure loses records. It is not among Warnings, because scripts act on those
	// and Kafka's defaults are enough to cause it.
	Advice []string `json:"advice,omitempty"`
}

// Healthy reports whether the check found no problem.
func (h *Health) Healthy() bool { return len(h.Problems) == 0 }

// A Problem is one reason why a cluster is unhealthy.
type Problem struct {
	Kind    ProblemKind `json:"kind"`
	Message string      `json:"message"` // what is wrong and, where known, what to do
}

// A brokerProblem is a Problem of one broker.
type brokerProblem struct {
	Problem
	broker int32
}

func problemsOf(list []brokerProblem) (problems []Problem) {
	for _, p := range list {
		problems = append(problems, p.Problem)
	}
	return problems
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
	StorageFailure        ProblemKind = "storage"
	OfflineBroker         ProblemKind = "offline-broker"
	WaitingElection       ProblemKind = "waiting-election"
	Offline               ProblemKind = "offline-partitions"
	UnavailablePartitions ProblemKind = "unavailable-partitions"
	UnderReplicated       ProblemKind = "under-replicated-partitions"
)

func problemf(kind ProblemKind, format string, args ...any) Problem {
	return Problem{kind, fmt.Sprintf(format, args...)}
}

const (
	partitionsNamedMax = 5 // per problem; the rest are only counted
	voterLagMax        = 5 * time.Second
)

// Health checks the controller quorum, the brokers, their disks and all partitions.
func (c *Client) Health(ctx context.Context) (*Health, error) {
	s, err := c.stateWithStorage(ctx)
	if err != nil {
		return nil, err
	}
	if unauthorized(s.quorumErr) {
		return nil, fmt.Errorf("cannot check the cluster without the permission Describe on the cluster: %w", s.quorumErr)
	}
	var partly []string
	if s.quorumErr == nil { // otherwise the verdict is known, and a connection may just have timed out
		if partly, err = c.visibility(ctx, len(s.partitions)); err != nil {
			return nil, err
		}
	}
	return &Health{
		Brokers: len(s.brokers), Voters: len(s.quorum.CurrentVoters), Partitions: len(s.partitions), Problems: s.problems(),
		Warnings: slices.Concat(partly, s.internalTopicWarnings(c.internalMinISRs(ctx, s)), c.protectionWarnings(ctx, s), c.elrWarnings(ctx, s), c.groupWarnings(ctx)),
		Advice:   c.durabilityWarnings(ctx, s),
	}, nil
}

func (s *clusterState) problems() []Problem {
	return slices.Concat(s.quorumProblems(), s.nodeProblems(), problemsOf(s.storageProblems), s.offlineBrokers(), s.elections,
		s.partitionProblem(Offline, "offline partitions (no leader)", func(p kadm.PartitionDetail) bool { return p.Leader < 0 }),
		s.unavailable,
		s.partitionProblem(UnderReplicated, "under-replicated partitions", func(p kadm.PartitionDetail) bool {
			return p.Leader >= 0 && len(p.ISR) < len(p.Replicas)
		}))
}

func (s *clusterState) quorumProblems() (list []Problem) {
	if unauthorized(s.quorumErr) {
		return []Problem{problemf(Unauthorized, "the quorum and the disks were not checked: that needs the permission Describe on the cluster")}
	}
	if s.quorumErr != nil {
		return []Problem{problemf(NoController, "no active controller responds (%v): without a majority of the voters, metadata cannot change "+
			"and brokers may report stale state; start the voters that are down", s.quorumErr)}
	}
	var now int64 // by the active controller's clock
	for _, v := range s.quorum.CurrentVoters {
		now = max(now, v.LastCaughtUpTimestamp)
	}
	for _, v := range s.quorum.CurrentVoters {
		if now-v.LastCaughtUpTimestamp > voterLagMax.Milliseconds() {
			list = append(list, problemf(LaggingVoter, "voter %d lags the active controller by more than %v: "+
				"start it, or check its network and its metadata disk", v.ReplicaID, voterLagMax))
		}
	}
	return list
}

func (s *clusterState) offlineBrokers() (list []Problem) {
	nodes := s.nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if _, online := s.brokers[id]; !online && nodes[id].Replicas > 0 {
			list = append(list, problemf(OfflineBroker, "broker %d is offline or fenced and has %d replicas: "+
				"start it, or check its /health endpoint if it is running", id, nodes[id].Replicas))
		}
	}
	for _, id := range s.unchecked {
		if nodes[id] == nil || nodes[id].Replicas == 0 {
			list = append(list, problemf(OfflineBroker, "broker %d is offline or fenced, and may have replicas of topics that this user may not describe: "+
				"start it, or run gregor cluster unregister if it is retired", id))
		}
	}
	return list
}

// partitionProblem returns one problem that names the affected partitions, or nil if none is affected.
func (s *clusterState) partitionProblem(kind ProblemKind, label string, affected func(kadm.PartitionDetail) bool) []Problem {
	var names []string
	for _, p := range s.partitions {
		if affected(p) {
			names = append(names, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
	}
	if len(names) == 0 {
		return nil
	}
	if more := len(names) - partitionsNamedMax; more > 0 {
		names = append(names[:partitionsNamedMax], fmt.Sprintf("and %d more", more))
	}
	return []Problem{problemf(kind, "%s: %s", label, strings.Join(names, ", "))}
}

// nodeProblems returns what stopped nodes and dedicated controllers have reported to the active controller.
func (s *clusterState) nodeProblems() (list []Problem) {
	var reported []extension.NodeProblem
	var err error
	s.quorum.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.NodeProblemsTag {
			err = json.Unmarshal(value, &reported)
		}
	})
	if err != nil {
		return []Problem{problemf(StoppedNode, "cannot decode the problems that nodes have reported (%v): check the log of each node", err)}
	}
	for _, p := range reported {
		kind := storageProblemKind(p.Text)
		if strings.HasPrefix(p.Text, extension.StoppedProblem) {
			kind = StoppedNode
		}
		list = append(list, problemf(kind, "node %d at %s: %s", p.Node, p.Address, p.Text))
	}
	return list
}

// elrWarnings returns a warning if a cluster with replicated partitions supports eligible leader replicas (ELR) but has
// not enabled them. That is the case in a cluster that has grown from a single node.
func (c *Client) elrWarnings(ctx context.Context, s *clusterState) []string {
	if !slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool { return len(p.Replicas) > 1 }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	features, _ := describeFeatures(ctx, c.kafka)
	if elr := features[elrFeature]; elr.MaxLevel == 0 || elr.Level > 0 {
		return nil
	}
	return []string{"eligible leader replicas are disabled, so acknowledged records are lost if the last in-sync replica loses power or its disk: " +
		"run `gregor configs set cluster min.insync.replicas=2`, then `gregor features upgrade " + elrFeature + "`"}
}
