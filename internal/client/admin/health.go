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
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Health is the result of a health check.
type Health struct {
	Brokers    int       `json:"brokers"`
	Voters     int       `json:"voters"`
	Partitions int       `json:"partitions"`
	Problems   []Problem `json:"problems,omitempty"` // causes come before their effects
	Notices    []Problem `json:"notices,omitempty"`  // their messages are among Warnings too

	// Reassignments counts the partitions that are being reassigned. It is 0 if all replicas are in sync.
	Reassignments int `json:"reassignments,omitempty"`

	// Warnings name settings that put data at risk, groups whose offsets disagreed with the log, and blocked self-repair.
	// They do not make the cluster unhealthy.
	Warnings []string `json:"warnings,omitempty"`

	// Advice names the topics with which one failure loses records. It is not among Warnings, because scripts act on those
	// and Kafka's defaults are enough to cause it.
	Advice []string `json:"advice,omitempty"`
}

// Healthy reports whether the check found no problem.
func (h *Health) Healthy() bool { return len(h.Problems) == 0 }

const (
	partitionsNamedMax = 5 // per problem; the rest are only counted
	voterLagMax        = 5 * time.Second
)

// Health checks the controller quorum, the brokers, their disks and all partitions.
func (c *Client) Health(ctx context.Context) (*Health, error) {
	h := &Health{}
	var settings, groups []string
	var groupNotices []Problem
	s, err := c.survey(ctx,
		func(ctx context.Context, c *Client, s *clusterState) { settings = c.settingWarnings(ctx, s) },
		func(ctx context.Context, c *Client, s *clusterState) { groups, groupNotices = c.groupWarnings(ctx) },
		func(ctx context.Context, c *Client, s *clusterState) { h.Advice = c.durabilityWarnings(ctx, s) })
	if err != nil {
		return nil, err
	}
	if unauthorized(s.quorumErr) {
		return nil, fmt.Errorf("cannot check the cluster without the permission Describe on the cluster: %w", s.quorumErr)
	}
	h.Brokers, h.Voters, h.Partitions, h.Problems = len(s.brokers), len(s.quorum.CurrentVoters), s.partitionCount(), s.problems()
	if s.hidden.Unknown() && len(s.partitions) == 0 {
		return nil, errBlind
	}
	h.Reassignments = len(s.running)
	notices, messages := noticesOf(s.storageProblems)
	h.Notices, h.Warnings = append(notices, groupNotices...), slices.Concat(s.hiddenWarnings(), s.emptyOfflineBrokers(), messages, settings, groups, s.blockedRepairs())
	return h, nil
}

// settingWarnings names the settings that put the data of the whole cluster at risk.
func (c *Client) settingWarnings(ctx context.Context, s *clusterState) []string {
	return slices.Concat(s.internalTopicWarnings(c.internalMinISRs(ctx, s)), c.protectionWarnings(ctx, s), c.elrWarnings(ctx, s))
}

func (s *clusterState) problems() []Problem {
	ofNodes := []ProblemKind{Unauthorized, Unresponsive, StoppedNode, StorageFailure, SetAsideData, SecurityFailure, MirrorFailure, ShareGroupFailure, OverdueBackup}
	if s.quorumErr == nil || unauthorized(s.quorumErr) || Unauthenticated(s.quorumErr) { // otherwise all brokers repeat that there is no controller
		ofNodes = append(ofNodes, DetachedNode)
	}
	offline := s.partitionProblem(problem.PartitionsOffline, "offline partitions (no leader)", "start the brokers that have their replicas",
		func(p kadm.PartitionDetail) bool { return p.Leader < 0 })
	lagging := s.partitionProblem(problem.UnderReplicated, "under-replicated partitions", "start the replicas that are down, or wait until they have caught up",
		s.running.underReplicated)
	return groupByCause(slices.Concat(s.quorumProblems(), s.nodeProblems(), problemsOf(s.storageProblems, ofNodes...), s.offlineBrokers(), s.elections,
		offline, s.unavailable, s.failingWrites(), lagging))
}

const newPasswordRemedy = "if the password has changed, use the new one"

func (s *clusterState) quorumProblems() (list []Problem) {
	if unauthorized(s.quorumErr) {
		return []Problem{newProblem(problem.Unauthorized, "the quorum and the disks were not checked", "that needs the permission Describe on the cluster")}
	}
	if Unauthenticated(s.quorumErr) { // the quorum is asked on new connections, and the earlier ones outlive a password
		p := newProblem(problem.Unauthorized, "the quorum was not checked, because the brokers reject this client's credentials", newPasswordRemedy)
		p.Detail = contactFailure(s.quorumErr)
		return []Problem{p}
	}
	if s.quorumErr != nil {
		p := newProblem(problem.NoController, "no active controller responds",
			"without a majority of the voters, metadata cannot change and brokers may report stale state; start the voters that are down, or run gregor cluster recover if their disks are lost")
		p.Detail = contactFailure(s.quorumErr)
		return []Problem{p}
	}
	var now int64 // by the active controller's clock
	for _, v := range s.quorum.CurrentVoters {
		now = max(now, v.LastCaughtUpTimestamp)
	}
	for _, v := range s.quorum.CurrentVoters {
		if now-v.LastCaughtUpTimestamp > voterLagMax.Milliseconds() {
			list = append(list, newProblem(problem.VoterLagging, fmt.Sprintf("voter %d lags the active controller by more than %v", v.ReplicaID, voterLagMax),
				s.laggingVoterRemedy(v)).failureOf(v.ReplicaID))
		}
	}
	return list
}

// laggingVoterRemedy recognizes a controller that has returned with an empty disk, because it then fetches as an observer.
func (s *clusterState) laggingVoterRemedy(voter memberState) string {
	isSuccessor := func(o memberState) bool {
		return o.ReplicaID == voter.ReplicaID && o.LastFetchTimestamp > voter.LastFetchTimestamp
	}
	if slices.ContainsFunc(s.quorum.Observers, isSuccessor) {
		return fmt.Sprintf("it runs with another metadata disk; wait a minute, because it usually regains its vote by itself; "+
			"if it does not and the old disk is lost, run gregor cluster remove-voter %[1]d and then gregor cluster add-voter %[1]d", voter.ReplicaID)
	}
	return "start it, or check its network and its metadata disk"
}

func (s *clusterState) offlineBrokers() (list []Problem) {
	nodes := s.nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if _, online := s.brokers[id]; !online && nodes[id].Replicas > 0 {
			list = append(list, newProblem(problem.NodeOffline, fmt.Sprintf("broker %d is offline or fenced and has %s", id, human.Count(nodes[id].Replicas, "replica")),
				"start it, or check its /health endpoint if it is running").failureOf(id))
		}
	}
	for _, id := range s.unchecked {
		if nodes[id] == nil || nodes[id].Replicas == 0 {
			list = append(list, newProblem(problem.NodeOffline, fmt.Sprintf("broker %d is offline or fenced, and may have replicas of topics that this user may not describe", id),
				"start it, or run gregor cluster unregister if it is retired").failureOf(id))
		}
	}
	return list
}

// emptyOfflineBrokers returns a warning for each registered broker that is offline and has no replicas. It is not a problem,
// because no partition depends on it.
func (s *clusterState) emptyOfflineBrokers() (warnings []string) {
	nodes := s.nodes()
	for _, id := range slices.Sorted(slices.Values(s.fenced)) {
		if nodes[id].Replicas == 0 && !slices.Contains(s.unchecked, id) {
			warnings = append(warnings, fmt.Sprintf("broker %d is offline or fenced, and has no replicas: start it, or run `gregor cluster unregister %[1]d` if it is retired", id))
		}
	}
	return warnings
}

// partitionProblem returns one problem that names the affected partitions, or nil if none is affected. Its
// message ends with their names.
func (s *clusterState) partitionProblem(code problem.Code, label, remedy string, affected func(kadm.PartitionDetail) bool) []Problem {
	var names []string
	var nodes []int32
	hidden := 0
	for p := range s.allPartitions {
		switch {
		case !affected(p):
			continue
		case p.Topic == "":
			hidden++
		default:
			names = append(names, partitionID(p).String())
		}
		if code == problem.PartitionsUnavailable {
			nodes = append(nodes, p.Leader)
		} else {
			nodes = append(nodes, s.lackingReplicas(p)...)
		}
	}
	if len(names)+hidden == 0 {
		return nil
	}
	if more := len(names) - partitionsNamedMax; more > 0 {
		names = append(names[:partitionsNamedMax], fmt.Sprintf("and %d more", more))
	}
	if hidden > 0 {
		names = append(names, fmt.Sprintf("%d of hidden topics", hidden))
	}
	cause := label + ": " + strings.Join(names, ", ")
	return []Problem{{Code: code, Kind: kindOf(code), Message: cause, Cause: cause, Remedy: remedy, nodes: nodes}}
}

// announced returns what stopped nodes and dedicated controllers have reported to the active controller.
func (s *clusterState) announced() (list []extension.NodeProblem, err error) {
	if value, found := extension.Find(&s.quorum.UnknownTags, extension.NodeProblemsTag); found {
		err = json.Unmarshal(value, &list)
	}
	return list, err
}

func (s *clusterState) nodeProblems() (list []Problem) {
	reported, err := s.announced()
	if err != nil {
		return []Problem{newProblem(problem.Unclassified, fmt.Sprintf("cannot decode the problems that nodes have reported (%v)", err), "check the log of each node")}
	}
	for _, p := range reported {
		list = append(list, reportedProblem(p.Node, fmt.Sprintf("node %d at %s", p.Node, p.Address), p.Problem()))
	}
	return list
}

// elrWarnings returns a warning if a cluster with replicated partitions supports eligible leader replicas (ELR) but has
// not enabled them. That is the case in a cluster that has grown from a single node under an earlier release.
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
		"run `gregor features upgrade " + elrFeature + "`"}
}
